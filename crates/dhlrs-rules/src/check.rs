//! Converts a syntax tree into types and rules, or reports its errors.

mod actions;
mod conditions;
mod cycles;
mod facts;
mod joins;
mod moments;
mod names;
mod per;
mod writes;

pub(crate) use moments::has_now;

use std::{collections::BTreeMap, fmt};

pub(crate) use cycles::strong_parts;

use dhlrs_bag::Text;
use dhlrs_expr::{Checked, ExpressionChecker, Word, list_names};
use dhlrs_path::check_label;

use crate::{
    FactType, MISTAKES_MAX, Mistake, MistakeKind, RULES_MAX, Rules, RulesError, TEXT_BYTES_MAX,
    parser::parse, rules::Rule, syntax::RuleTree,
};

/// Where the facts of a rule set come from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Use {
    /// Facts are read from the stores of a process.
    Store,
    /// Facts are inserted by a program.
    Alone,
}

pub(crate) fn rules(file: &str, text: &str, how: Use) -> Result<Rules, RulesError> {
    // Some editors start a file with a byte order mark.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let file = Text::new(file);
    let refused = |mut mistakes: Vec<Mistake>| {
        mistakes.sort_by_key(|mistake| (mistake.line(), mistake.column()));
        mistakes.truncate(MISTAKES_MAX);
        RulesError::new(file.clone(), mistakes)
    };
    if text.len() > TEXT_BYTES_MAX {
        let bytes = text.len();
        let message = format_args!(
            "the text has {bytes} bytes, limit {TEXT_BYTES_MAX}; spread it over several rule stores"
        );
        return Err(refused(vec![Mistake::new(
            MistakeKind::Limit,
            "",
            0,
            message,
        )]));
    }
    let tree = parse(text).map_err(refused)?;
    let mut checker = Checker::new(text, how);
    for fact in &tree.facts {
        checker.fact(fact);
        // Limit the number of errors, because finding each error's line number requires a search.
        if checker.mistakes.len() >= MISTAKES_MAX {
            break;
        }
    }
    // If a type is missing, valid rules would produce spurious errors.
    if !checker.mistakes.is_empty() {
        return Err(refused(checker.mistakes));
    }
    if let Some(rule) = tree.rules.get(RULES_MAX) {
        let message = format_args!(
            "the text has at least {} rules, limit {RULES_MAX}; spread the rules over several rule stores",
            RULES_MAX + 1
        );
        let mistake = checker.mistake(MistakeKind::Limit, rule.name.at, message);
        return Err(refused(vec![mistake]));
    }
    let first_clock = checker.add_clock();
    checker.find_emitted(&tree.rules);
    if let Some(at) = first_clock {
        checker.refuse_emitted_clock(at);
    }
    let mut names = BTreeMap::new();
    let mut rules: Vec<Rule> = Vec::new();
    for rule in &tree.rules {
        checker.rule_name(&rule.name, &mut names);
        rules.extend(checker.rule(rule));
        if checker.mistakes.len() >= MISTAKES_MAX {
            break;
        }
    }
    // Look for cycles only if all rules are valid: an invalid rule is omitted, but may be part of a cycle.
    if checker.mistakes.is_empty() {
        checker.cycles(&rules);
        writes::check(&mut checker, &mut rules);
    }
    if !checker.mistakes.is_empty() {
        return Err(refused(checker.mistakes));
    }
    // The rows of a `from` are computed, so no fact arrives in their tables.
    let mut lookups = checker.expressions.lookups;
    lookups.retain(|(table, _), _| *table < checker.types.len());
    let is_own = |fact: &usize| {
        how == Use::Store
            && !checker.types[*fact].key.is_empty()
            && !checker.emitted.contains_key(fact)
    };
    Ok(Rules {
        own: (0..checker.types.len()).filter(is_own).collect(),
        file,
        is_alone: how == Use::Alone,
        text: Text::new(text),
        types: checker.types,
        rules,
        warnings: checker.expressions.warnings,
        calls: checker.expressions.calls,
        unknown_zones: checker.expressions.unknown_zones,
        refusals: checker.refusals,
        former_names: BTreeMap::new(),
        clock: checker.clock,
        lookups,
    })
}

struct Checker<'a> {
    text: &'a str,
    how: Use,
    expressions: ExpressionChecker<'a>,
    types: Vec<FactType>,
    by_name: BTreeMap<Text, usize>,
    /// Types that rules emit, each with the fields that its first `emit` sets.
    emitted: BTreeMap<usize, Vec<Text>>,
    mistakes: Vec<Mistake>,
    refusals: Vec<Mistake>,
    clock: Option<usize>,
}

impl<'a> Checker<'a> {
    fn new(text: &'a str, how: Use) -> Self {
        Self {
            text,
            how,
            expressions: ExpressionChecker::new(text),
            types: Vec::new(),
            by_name: BTreeMap::new(),
            emitted: BTreeMap::new(),
            mistakes: Vec::new(),
            refusals: Vec::new(),
            clock: None,
        }
    }

    fn mistake(&self, kind: MistakeKind, at: usize, message: impl fmt::Display) -> Mistake {
        Mistake::new(kind, self.text, at, message)
    }

    fn wrong<T>(&self, kind: MistakeKind, at: usize, message: impl fmt::Display) -> Checked<T> {
        Err(self.mistake(kind, at, message))
    }

    /// Records a mistake that earlier releases accepted, so that a saved text may contain it.
    fn refuse_if_new(&mut self, kind: MistakeKind, at: usize, message: impl fmt::Display) {
        if self.refusals.len() < MISTAKES_MAX {
            self.refusals.push(self.mistake(kind, at, message));
        }
    }

    fn type_named(&self, name: &Word) -> Checked<usize> {
        if let Some(index) = self.by_name.get(&*name.text) {
            return Ok(*index);
        }
        let text = &name.text;
        let known = list_names(self.types.iter().map(|fact| fact.name.as_str()));
        let message = match self.types.is_empty() {
            true => format!("there is no type \"{text}\"; add a line `fact {text}(…)`"),
            false => format!(
                "there is no type \"{text}\"; use one of {known}, or add a line `fact {text}(…)`"
            ),
        };
        self.wrong(MistakeKind::Name, name.at, message)
    }

    fn rule_name(&mut self, name: &Word, names: &mut BTreeMap<Box<str>, usize>) {
        let mistake = if let Err(cause) = check_label(&name.text) {
            let message = format_args!("a rule's name must be a valid label: {cause}");
            self.mistake(MistakeKind::Name, name.at, message)
        } else if names.insert(name.text.clone(), name.at).is_some() {
            let message = format_args!("two rules are named \"{}\"; rename one", name.text);
            self.mistake(MistakeKind::Name, name.at, message)
        } else {
            return;
        };
        self.mistakes.push(mistake);
    }

    fn rule(&mut self, tree: &RuleTree) -> Option<Rule> {
        match conditions::rule(self, tree) {
            Ok(rule) => Some(rule),
            Err(mistake) => {
                self.mistakes.push(mistake);
                None
            }
        }
    }
}
