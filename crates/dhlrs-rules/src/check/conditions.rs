//! Checks the conditions of a rule, and the options after its name.

use std::collections::BTreeSet;

use dhlrs_bag::Text;
use dhlrs_expr::{Expression, SyntaxNode, Word};

use super::{
    Checked, Checker, actions, joins,
    moments::{self, Reach},
    names::{Names, field_of},
};
use crate::{
    CONDITIONS_MAX, FieldKind, MistakeKind,
    rules::{Condition, Drops, Holds, MatchedFact, Reducer, Rule, Select, Take, Test, Then},
    syntax::{ConditionKind, ConditionTree, Delay, PatternTree, RuleTree, TakeTree},
};

pub(super) fn rule(checker: &mut Checker<'_>, tree: &RuleTree) -> Checked<Rule> {
    if let Some(condition) = tree.conditions.get(CONDITIONS_MAX) {
        let message = format_args!(
            "the rule has at least {} conditions, limit {CONDITIONS_MAX}; move some to another rule that emits a \
             helper type, and match that type here",
            CONDITIONS_MAX + 1
        );
        return checker.wrong(MistakeKind::Limit, condition.at, message);
    }
    let mut rule = Rule {
        name: Text::new(&tree.name.text),
        at: tree.name.at,
        actions_at: tree.actions.first().map_or(tree.end, |first| first.at),
        end: tree.end,
        salience: tree.salience.map_or(0, |(_, salience)| salience),
        per: None,
        per_fields: Vec::new(),
        per_names: BTreeSet::new(),
        after_ns: 0,
        after: None,
        again: tree.again.is_some(),
        drops: Drops::Harmless,
        places: Vec::new(),
        conditions: Vec::new(),
        then: Then::Emit(Vec::new()),
    };
    if !matches!(
        tree.conditions.first().map(|first| &first.what),
        Some(ConditionKind::Some(_))
    ) {
        let (name, holds) = (None, Holds::Start);
        rule.places.push(MatchedFact { name, holds });
    }
    for condition in &tree.conditions {
        checker.condition(condition, &mut rule)?;
    }
    if let Some(items) = &tree.per {
        checker.per(items, &mut rule)?;
    }
    match &tree.after {
        Some(Delay::Fixed(delay)) => rule.after_ns = delay.ns,
        Some(Delay::Field(node)) => rule.after = Some(checker.delay(node, &rule)?),
        None => {}
    }
    rule.then = actions::then(checker, tree, &rule)?;
    joins::warn(checker, &rule);
    checker.require_per(&rule);
    Ok(rule)
}

impl Checker<'_> {
    fn delay(&mut self, node: &SyntaxNode, rule: &Rule) -> Checked<Expression> {
        let (delay, kind) = self.expression(node, &names(rule, None))?;
        if kind.meets(FieldKind::Number) || kind == FieldKind::Text {
            return Ok(delay);
        }
        let message = format_args!(
            "`after` needs seconds or a text like \"5m\", but this value is of type {}",
            kind.name()
        );
        self.wrong(MistakeKind::Type, node.at, message)
    }

    fn condition(&mut self, tree: &ConditionTree, rule: &mut Rule) -> Checked<()> {
        if let Some(name) = &tree.name
            && rule
                .places
                .iter()
                .any(|place| place.name.as_deref() == Some(&*name.text))
        {
            let message = format_args!(
                "`{}` is already bound to a fact; choose another name",
                name.text
            );
            return self.wrong(MistakeKind::Name, name.at, message);
        }
        let (what, holds) = match &tree.what {
            ConditionKind::Some(pattern) => {
                let select = self.select(pattern, rule, Reach::Match)?;
                let holds = Holds::Fact(select.fact);
                (Test::Some(select), Some(holds))
            }
            ConditionKind::Not(pattern) | ConditionKind::Exists(pattern) => {
                let select = self.select(pattern, rule, Reach::Own)?;
                let exists = matches!(tree.what, ConditionKind::Exists(_));
                (Test::Lone { select, exists }, None)
            }
            ConditionKind::If(node) => {
                let names = names(rule, None);
                let test = self.test(node, &names)?;
                (
                    Test::If(self.parts(test, node, &names, Reach::Match)?),
                    None,
                )
            }
            ConditionKind::From { pattern, by, takes } => {
                let holds = Holds::Group(rule.conditions.len());
                (self.from(pattern, by, takes, rule)?, Some(holds))
            }
        };
        let at = tree.at;
        rule.conditions.push(Condition { at, what });
        if let Some(holds) = holds {
            let name = tree.name.as_ref().map(|name| Text::new(&name.text));
            rule.places.push(MatchedFact { name, holds });
        }
        Ok(())
    }

    fn select(&mut self, pattern: &PatternTree, rule: &Rule, reach: Reach) -> Checked<Select> {
        let fact = self.type_named(&pattern.name)?;
        let names = names(rule, Some(fact));
        let mut tests = Vec::new();
        for node in &pattern.tests {
            let test = self.test(node, &names)?;
            tests.extend(self.parts(test, node, &names, reach)?);
        }
        Ok(Select { fact, tests })
    }

    // Splits a conjunction into separate tests, because each test may depend on the time differently.
    fn parts(
        &self,
        test: Expression,
        node: &SyntaxNode,
        names: &Names<'_>,
        reach: Reach,
    ) -> Checked<Vec<Expression>> {
        let parts = match test {
            Expression::All(parts) => parts,
            test => vec![test],
        };
        for part in &parts {
            if let Err(message) = moments::check(part, names.places.len(), reach) {
                return self.wrong(MistakeKind::Place, node.at, message);
            }
        }
        Ok(parts)
    }

    fn from(
        &mut self,
        pattern: &PatternTree,
        by: &[Word],
        takes: &[TakeTree],
        rule: &Rule,
    ) -> Checked<Test> {
        let select = self.select(pattern, rule, Reach::Own)?;
        let fact = select.fact;
        let mut fields: Vec<(Text, FieldKind)> = Vec::new();
        let mut indices = Vec::new();
        for name in by {
            let index = field_of(self.text, &self.types[fact], &name.text, name.at)?;
            self.new_field(name, &fields)?;
            fields.push((Text::new(&name.text), self.types[fact].fields[index].kind));
            indices.push(index);
        }
        let mut results = Vec::new();
        for take in takes {
            self.new_field(&take.name, &fields)?;
            let (result, kind) = self.take(take, fact, rule)?;
            fields.push((Text::new(&take.name.text), kind));
            results.push(result);
        }
        Ok(Test::From {
            select,
            by: indices,
            takes: results,
            fields,
        })
    }

    fn new_field(&self, name: &Word, fields: &[(Text, FieldKind)]) -> Checked<()> {
        if fields.len() == crate::FIELDS_MAX {
            let message = format_args!("limit {} fields", crate::FIELDS_MAX);
            return self.wrong(MistakeKind::Limit, name.at, message);
        }
        match fields.iter().any(|(known, _)| **known == *name.text) {
            true => {
                let message = format_args!("\"{}\" appears twice; choose another name", name.text);
                self.wrong(MistakeKind::Name, name.at, message)
            }
            false => Ok(()),
        }
    }

    fn take(&mut self, take: &TakeTree, fact: usize, rule: &Rule) -> Checked<(Take, FieldKind)> {
        let name = &take.reducer;
        let reducer = match &*name.text {
            "sum" => Reducer::Sum,
            "count" => Reducer::Count,
            "min" => Reducer::Min,
            "max" => Reducer::Max,
            "avg" => Reducer::Avg,
            "list" => Reducer::List,
            other => {
                let message = format_args!(
                    "`take` does not support \"{other}\"; expected one of sum, count, min, max, avg, list"
                );
                return self.wrong(MistakeKind::Name, name.at, message);
            }
        };
        let argument = match take.arguments.as_slice() {
            [] if reducer == Reducer::Count => None,
            [argument] => Some(argument),
            _ => {
                let message = format_args!(
                    "{} requires exactly one value, as in `{0}(amount)`",
                    name.text
                );
                return self.wrong(MistakeKind::Type, name.at, message);
            }
        };
        let mut of = None;
        let mut kind = FieldKind::Any;
        if let Some(argument) = argument {
            let names = names(rule, Some(fact));
            let (value, value_kind) = self.expression(argument, &names)?;
            if let Err(message) = moments::check_value(&value, names.places.len()) {
                return self.wrong(MistakeKind::Place, argument.at, message);
            }
            let is_sum = matches!(reducer, Reducer::Sum | Reducer::Avg);
            if is_sum && !value_kind.meets(FieldKind::Number) {
                let message = format_args!(
                    "{} needs numbers, but this value is of type {}",
                    name.text,
                    value_kind.name()
                );
                return self.wrong(MistakeKind::Type, argument.at, message);
            }
            of = Some(value);
            kind = value_kind;
        }
        let kind = match reducer {
            Reducer::Sum | Reducer::Avg => FieldKind::Number,
            Reducer::Count => FieldKind::Int,
            Reducer::Min | Reducer::Max => kind,
            Reducer::List => FieldKind::List,
        };
        Ok((Take { reducer, of }, kind))
    }
}

pub(super) fn names(rule: &Rule, own: Option<usize>) -> Names<'_> {
    Names {
        places: &rule.places,
        conditions: &rule.conditions,
        own,
        answer: false,
    }
}
