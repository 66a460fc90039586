//! A checked rule text.

mod renames;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Text;
use dhlrs_expr::{Expression, FirstCall, last_line, tokens, unknown_function};

use crate::{
    FactType, FieldKind, Functions, MISTAKES_MAX, Mistake, RulesError,
    check::{self, Use},
};

/// A validated rule set: its fact types and rules.
///
/// ```
/// use dhlrs_rules::Rules;
///
/// let text = r#"
/// fact Well(level: number) at "field/wells.{well}"
/// fact Dry(well) key well
/// rule "dry" when w: Well(levle < 2) then emit Dry(well: w.well)
/// "#;
/// let error = Rules::parse_file("wells.rules", text).unwrap_err();
/// assert_eq!(
///     error.to_string(),
///     r#"wells.rules:4:25: Well has no field "levle"; it has level, well"#
/// );
/// ```
#[derive(Clone, Debug)]
pub struct Rules {
    pub(crate) file: Text,
    /// Whether facts are inserted by a program rather than read from stores.
    pub(crate) is_alone: bool,
    pub(crate) text: Text,
    pub(crate) types: Vec<FactType>,
    pub(crate) rules: Vec<Rule>,
    pub(crate) warnings: Vec<Mistake>,
    /// The functions that the program must supply.
    pub(crate) calls: BTreeMap<Text, FirstCall>,
    /// The types of own facts.
    pub(crate) own: BTreeSet<usize>,
    /// Literal time zones that are unknown. They are among the warnings too.
    pub(crate) unknown_zones: Vec<Mistake>,
    /// The mistakes that only a saved text may contain.
    pub(crate) refusals: Vec<Mistake>,
    /// The former names of each renamed rule, newest first.
    pub(crate) former_names: BTreeMap<Text, Vec<Text>>,
    /// The built-in type `Clock`. `None`: the text does not use it.
    pub(crate) clock: Option<usize>,
    /// Untyped fields that a rule tests for equality with a constant, or with a typed field of another fact. Maps the
    /// fact type and field to the kind of the other operand.
    pub(crate) lookups: BTreeMap<(usize, usize), FieldKind>,
}

#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub(crate) name: Text,
    /// The byte offset in the source at which the rule's name begins.
    pub(crate) at: usize,
    /// The byte offset in the source at which the first action begins.
    pub(crate) actions_at: usize,
    pub(crate) end: usize,
    pub(crate) salience: i64,
    /// The positions of the facts whose identities form the match key. `None`: all facts.
    pub(crate) per: Option<Vec<u32>>,
    /// The fields that `per` names.
    pub(crate) per_fields: Vec<Expression>,
    /// The variables and fields that `per` names, as in the source.
    pub(crate) per_names: BTreeSet<(Box<str>, Option<Box<str>>)>,
    pub(crate) after_ns: i64,
    /// The delay that a match takes from its facts, instead of `after_ns`.
    pub(crate) after: Option<Expression>,
    pub(crate) again: bool,
    pub(crate) places: Vec<MatchedFact>,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) then: Then,
    pub(crate) drops: Drops,
}

/// The consequence if a match ends before its write to a source store has run.
#[derive(Clone, Debug, Default)]
pub(crate) enum Drops {
    /// The change that has ended the match would have overwritten the write.
    #[default]
    Harmless,
    /// The write is lost, unless the same facts match again with the same values of these path steps.
    Replaceable(Vec<Expression>),
    /// The write is lost, because later writes build on it.
    Lost,
}

/// One fact of a match.
#[derive(Clone, Debug)]
pub(crate) struct MatchedFact {
    /// The variable bound to the fact, if the rule declares one.
    pub(crate) name: Option<Text>,
    pub(crate) holds: Holds,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Holds {
    /// A placeholder at the start of a rule whose first condition binds no fact.
    Start,
    /// A fact of this type.
    Fact(usize),
    /// A row of the `from` condition with this number.
    Group(usize),
}

#[derive(Clone, Debug)]
pub(crate) struct Condition {
    pub(crate) at: usize,
    pub(crate) what: Test,
}

/// The kind of a condition. In a pattern's tests, the candidate fact has the position after the facts matched so far.
#[derive(Clone, Debug)]
pub(crate) enum Test {
    /// Adds a fact to the match.
    Some(Select),
    /// Holds if some fact matches (for `exists`), or if no fact matches (for `not`).
    Lone {
        select: Select,
        exists: bool,
    },
    If(Vec<Expression>),
    /// Adds a row for each group.
    From {
        select: Select,
        by: Vec<usize>,
        takes: Vec<Take>,
        /// The fields of a row: the `by` fields, then the aggregates.
        fields: Vec<(Text, FieldKind)>,
    },
}

/// Facts of a type that pass all tests.
#[derive(Clone, Debug)]
pub(crate) struct Select {
    pub(crate) fact: usize,
    pub(crate) tests: Vec<Expression>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Take {
    pub(crate) reducer: Reducer,
    /// The argument of the aggregate. `None` for `count()`.
    pub(crate) of: Option<Expression>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Reducer {
    Sum,
    Count,
    Min,
    Max,
    Avg,
    List,
}

#[derive(Clone, Debug)]
pub(crate) enum Then {
    Emit(Vec<Row>),
    React(Actions),
}

/// Values for all fields of a type. Fields that the rule does not set are `None`.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) fact: usize,
    pub(crate) values: Vec<Option<Expression>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Actions {
    pub(crate) writes: Vec<Action>,
    pub(crate) call: Option<Call>,
    pub(crate) logs: Vec<Expression>,
}

#[derive(Clone, Debug)]
pub(crate) enum Action {
    Put(Row),
    Set {
        place: u32,
        field: usize,
        value: Expression,
    },
    Remove {
        place: u32,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) function: Text,
    pub(crate) arguments: Vec<(Text, Expression)>,
    pub(crate) into: Option<Row>,
}

impl Rules {
    /// Parses and validates the source of a rule store.
    ///
    /// # Errors
    ///
    /// Lists each mistake with its line, its column and a suggested fix, up to [`MISTAKES_MAX`](crate::MISTAKES_MAX)
    /// mistakes.
    pub fn parse(text: &str) -> Result<Self, RulesError> {
        Self::parse_file("rules", text)
    }

    /// Like [`parse`](Self::parse), but uses `file` as the file name in messages.
    ///
    /// # Errors
    ///
    /// As for [`parse`](Self::parse).
    pub fn parse_file(file: &str, text: &str) -> Result<Self, RulesError> {
        Self::parse_saved(file, text)?.without_refusals()
    }

    /// Like [`parse_file`](Self::parse_file), for a text that an earlier release may have saved. Such a text must keep
    /// running. [`check_new`](Self::check_new) returns the mistakes that this function accepts.
    #[doc(hidden)]
    pub fn parse_saved(file: &str, text: &str) -> Result<Self, RulesError> {
        check::rules(file, text, Use::Store)
    }

    /// Parses rules for use without a store: the program inserts facts, and `put`, `set` and `remove` change them.
    /// Types with `at` are refused, because they need a store.
    ///
    /// # Errors
    ///
    /// As for [`parse`](Self::parse).
    pub fn parse_alone(file: &str, text: &str) -> Result<Self, RulesError> {
        check::rules(file, text, Use::Alone)?.without_refusals()
    }

    fn without_refusals(self) -> Result<Self, RulesError> {
        self.refuse(self.refusals.clone()).map(|()| self)
    }

    /// Returns an error with these mistakes, if there are any.
    fn refuse(&self, mut mistakes: Vec<Mistake>) -> Result<(), RulesError> {
        if mistakes.is_empty() {
            return Ok(());
        }
        mistakes.sort_by_key(|mistake| (mistake.line(), mistake.column()));
        mistakes.truncate(MISTAKES_MAX);
        Err(RulesError::new(self.file.clone(), mistakes))
    }

    /// Warnings about source that is valid, but probably wrong.
    pub fn warnings(&self) -> &[Mistake] {
        &self.warnings
    }

    /// Returns the fact types, in source order.
    pub fn types(&self) -> &[FactType] {
        &self.types
    }

    /// Returns the types of *own facts*: types with a key that are neither read from a store nor emitted.
    ///
    /// Reactions write own facts within a [step](crate::Reasoner::step), which reports them like conclusions. The caller
    /// stores them together with the step's records. After a restart, it passes them to the first step, with their paths as ids.
    pub fn own_types(&self) -> impl Iterator<Item = &FactType> {
        self.own.iter().map(|fact| &self.types[*fact])
    }

    /// Whether a rule writes one of the [own types](Self::own_types).
    #[doc(hidden)]
    #[must_use]
    pub fn writes_own_facts(&self) -> bool {
        self.rules
            .iter()
            .flat_map(Rule::written)
            .any(|fact| self.own.contains(&fact))
    }

    /// Whether a condition uses `now`.
    #[doc(hidden)]
    #[must_use]
    pub fn tests_time(&self) -> bool {
        let conditions = self.rules.iter().flat_map(|rule| &rule.conditions);
        let mut tests = conditions.flat_map(|condition| match &condition.what {
            Test::Some(select) | Test::Lone { select, .. } | Test::From { select, .. } => {
                &select.tests
            }
            Test::If(tests) => tests,
        });
        tests.any(|test| test.any(&|part| *part == Expression::Now))
    }

    /// Returns the fact type called `name`, if any.
    pub fn fact_type(&self, name: &str) -> Option<&FactType> {
        self.types.iter().find(|fact| fact.name == name)
    }

    /// Returns the names of the rules, in source order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.rules.iter().map(|rule| rule.name.as_str())
    }

    /// Returns the names of the functions that `call` actions use, sorted and deduplicated.
    pub fn called(&self) -> BTreeSet<&str> {
        let calls = self.rules.iter().filter_map(|rule| match &rule.then {
            Then::React(actions) => actions.call.as_ref(),
            Then::Emit(_) => None,
        });
        calls.map(|call| call.function.as_str()).collect()
    }

    /// Whether the answer of some call becomes a conclusion.
    pub fn concludes_from_answers(&self) -> bool {
        self.rules.iter().any(|rule| match &rule.then {
            Then::React(actions) => actions
                .call
                .as_ref()
                .is_some_and(|call| call.into.is_some()),
            Then::Emit(_) => false,
        })
    }

    /// The stores that `put`, `set` and `remove` actions write to.
    pub fn written(&self) -> BTreeSet<&dhlrs_path::StoreName> {
        let facts = self.rules.iter().flat_map(Rule::written);
        facts
            .filter_map(|fact| Some(self.types[fact].source()?.store()))
            .collect()
    }

    /// Returns the source text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the line number, counted from 1, of byte offset `at` in the source.
    pub(crate) fn line(&self, at: usize) -> u32 {
        last_line(self.text.get(..at).unwrap_or_default())
    }

    /// Returns the names of the rules that would be added, changed and removed if `next` replaced this rule set. Layout
    /// and comments are ignored.
    #[doc(hidden)]
    pub fn differences<'a>(&'a self, next: &'a Self) -> [Vec<&'a str>; 3] {
        let words = |rules: &'a Self| -> BTreeMap<&str, Vec<&str>> {
            let all = rules.rules.iter().map(|rule| {
                let text = rules.text.get(rule.at..rule.end).unwrap_or_default();
                let words = tokens(text, false).unwrap_or_default().into_iter();
                let words = words.map(|word| &text[word.start..word.end]);
                (rule.name.as_str(), words.collect())
            });
            all.collect()
        };
        let (old, new) = (words(self), words(next));
        let (kept, come): (Vec<&str>, _) = next.names().partition(|name| old.contains_key(name));
        let change = kept
            .into_iter()
            .filter(|name| old.get(name) != new.get(name));
        let go = self.names().filter(|name| !new.contains_key(name));
        [come, change.collect(), go.collect()]
    }

    /// Rejects rules that use an unknown time zone. [`parse`](Self::parse) only warns, because a stored rule set may
    /// contain an unknown zone, and its other rules must still run.
    ///
    /// # Errors
    ///
    /// Lists each unknown zone, with its position.
    pub fn check_zones(&self) -> Result<(), RulesError> {
        self.refuse(self.unknown_zones.clone())
    }

    /// Refuses a rule set that may run only if its store has saved it before.
    #[doc(hidden)]
    pub fn check_new(&self) -> Result<(), RulesError> {
        self.refuse([&self.unknown_zones[..], &self.refusals[..]].concat())
    }

    /// Refuses a rule set that calls a function which `functions` lacks.
    ///
    /// # Errors
    ///
    /// Lists each missing function, with its position.
    pub fn check_functions(&self, functions: &Functions) -> Result<(), RulesError> {
        let unknown = self.calls.iter().filter(|(name, _)| !functions.has(name));
        let mut unknown: Vec<_> = unknown.map(|(name, at)| (*at, name)).collect();
        unknown.sort_unstable();
        let mistakes: Vec<Mistake> = unknown
            .into_iter()
            .take(MISTAKES_MAX)
            .map(|(at, name)| unknown_function(&self.text, at, name, functions))
            .collect();
        self.refuse(mistakes)
    }
}

impl Rule {
    /// Returns the type that each `put`, `set` and `remove` writes.
    pub(crate) fn written(&self) -> impl Iterator<Item = usize> {
        let writes = match &self.then {
            Then::React(actions) => actions.writes.as_slice(),
            Then::Emit(_) => &[],
        };
        writes.iter().filter_map(|action| match action {
            Action::Put(row) => Some(row.fact),
            Action::Set { place, .. } | Action::Remove { place } => {
                match self.places[*place as usize].holds {
                    Holds::Fact(fact) => Some(fact),
                    _ => None,
                }
            }
        })
    }

    /// Whether the rule writes a type whose absence it tests.
    pub(crate) fn fills_absence(&self) -> bool {
        self.conditions
            .iter()
            .any(|condition| match &condition.what {
                Test::Lone {
                    select,
                    exists: false,
                } => self.written().any(|fact| fact == select.fact),
                _ => false,
            })
    }

    /// Whether the rule has `after`.
    pub(crate) const fn waits(&self) -> bool {
        self.after_ns > 0 || self.after.is_some()
    }
}

impl Actions {
    /// The values that the reaction writes, passes or logs. Without `per`, the fields that these values use are part of
    /// the key of a match.
    pub(crate) fn values(&self) -> Vec<&Expression> {
        let mut values = Vec::from_iter(&self.logs);
        for write in &self.writes {
            match write {
                Action::Put(row) => values.extend(row.values.iter().flatten()),
                Action::Set { value, .. } => values.push(value),
                Action::Remove { .. } => {}
            }
        }
        if let Some(call) = &self.call {
            values.extend(call.arguments.iter().map(|(_, value)| value));
            values.extend(call.into.iter().flat_map(|row| row.values.iter().flatten()));
        }
        values
    }
}
