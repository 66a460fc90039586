//! A checked rule text.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Text;

use crate::{
    FactType, FieldKind, Functions, MISTAKES_MAX, Mistake, RulesError,
    check::{self, Use},
    expression::Expression,
    syntax::Comparison,
    tokens::{last_line, tokens},
};

/// Types and rules of a text that is free of mistakes.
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
    /// Facts come from a program.
    pub(crate) is_alone: bool,
    pub(crate) text: Text,
    pub(crate) types: Vec<FactType>,
    pub(crate) rules: Vec<Rule>,
    pub(crate) warnings: Vec<Mistake>,
    // Functions that are not built in, each with the byte of its first call.
    pub(crate) calls: BTreeMap<Text, usize>,
    /// Literal time zones that are unknown. They are among the warnings too.
    pub(crate) unknown_zones: Vec<Mistake>,
    /// The built-in type `Clock`. `None`: the text does not use it.
    pub(crate) clock: Option<usize>,
    /// Fields without a type that must equal a constant, or a field of another fact that has a type. The key is the
    /// type of facts and the field, the value the kind of the other side.
    pub(crate) lookups: BTreeMap<(usize, usize), FieldKind>,
}

#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub(crate) name: Text,
    /// The bytes of its text, from its name on.
    pub(crate) at: usize,
    pub(crate) end: usize,
    pub(crate) salience: i64,
    /// The places whose identities make the key; `None`: all.
    pub(crate) per: Option<Vec<u32>>,
    pub(crate) after_ns: i64,
    /// The warning that a changing value starts `after` again. `None`: no value does.
    pub(crate) restart_warning: Option<Text>,
    pub(crate) again: bool,
    pub(crate) places: Vec<Place>,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) then: Then,
}

/// One fact of a match.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    /// The variable; `None` if the text names none.
    pub(crate) name: Option<Text>,
    pub(crate) holds: Holds,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Holds {
    /// Nothing: the start of a rule whose first condition gives no fact.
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

/// Tests of a pattern see its fact at the first place that is still free.
#[derive(Clone, Debug)]
pub(crate) enum Test {
    /// Adds a fact to the match.
    Some(Select),
    /// Holds if some fact fits (`exists`), or if none does.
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
        /// The fields of a row: those of `by`, then the results.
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
    /// `None` in `count()`.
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

/// Values for all fields of a type. Those that the text does not name are `None`.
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
    /// Reads and checks the text of a rule store.
    ///
    /// # Errors
    ///
    /// Every mistake with its line, its column and a remedy; at most
    /// [`MISTAKES_MAX`](crate::MISTAKES_MAX) of them.
    pub fn parse(text: &str) -> Result<Self, RulesError> {
        Self::parse_file("rules", text)
    }

    /// Like [`parse`](Self::parse); messages name this file.
    ///
    /// # Errors
    ///
    /// As for [`parse`](Self::parse).
    pub fn parse_file(file: &str, text: &str) -> Result<Self, RulesError> {
        check::rules(file, text, Use::Store)
    }

    /// Reads a text that is used without a tree: the program inserts facts, and `put`, `set` and
    /// `remove` change them. Types with `at` have no meaning there and are refused.
    ///
    /// # Errors
    ///
    /// As for [`parse`](Self::parse).
    pub fn parse_alone(file: &str, text: &str) -> Result<Self, RulesError> {
        check::rules(file, text, Use::Alone)
    }

    /// Places of the text that are valid, but probably wrong.
    pub fn warnings(&self) -> &[Mistake] {
        &self.warnings
    }

    /// The rules whose `after` starts again whenever a value changes, each with the text of its warning.
    #[doc(hidden)]
    pub fn restart_warnings(&self) -> impl Iterator<Item = (&str, &str)> {
        self.rules
            .iter()
            .filter_map(|rule| Some((rule.name.as_str(), rule.restart_warning.as_deref()?)))
    }

    /// The types, in the order of the text.
    pub fn types(&self) -> &[FactType] {
        &self.types
    }

    /// The type of that name.
    pub fn fact_type(&self, name: &str) -> Option<&FactType> {
        self.types.iter().find(|fact| fact.name == name)
    }

    /// The names of the rules, in the order of the text.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.rules.iter().map(|rule| rule.name.as_str())
    }

    /// The functions that `call` actions name, each once, by name.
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
        let mut stores = BTreeSet::new();
        for rule in &self.rules {
            let Then::React(actions) = &rule.then else {
                continue;
            };
            let facts = actions.writes.iter().filter_map(|action| match action {
                Action::Put(row) => Some(row.fact),
                Action::Set { place, .. } | Action::Remove { place } => {
                    match rule.places[*place as usize].holds {
                        Holds::Fact(fact) => Some(fact),
                        _ => None,
                    }
                }
            });
            stores.extend(facts.filter_map(|fact| Some(self.types[fact].source()?.store())));
        }
        stores
    }

    /// The text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The line of the rule of that name, counted from 1.
    pub(crate) fn line(&self, at: usize) -> u32 {
        last_line(self.text.get(..at).unwrap_or_default())
    }

    /// The names of the rules that come, change and go if `next` replaces this text. Layout and comments do not count.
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

    /// Refuses a text that names an unknown time zone. [`parse`](Self::parse) only warns of it, because texts that are stored
    /// may have one, and their other rules must run.
    ///
    /// # Errors
    ///
    /// Names each such zone, with its place.
    pub fn check_zones(&self) -> Result<(), RulesError> {
        match self.unknown_zones.is_empty() {
            true => Ok(()),
            false => Err(RulesError::new(
                self.file.clone(),
                self.unknown_zones.clone(),
            )),
        }
    }

    /// Refuses a text that calls a function which `functions` lacks.
    ///
    /// # Errors
    ///
    /// Names each of them, with its place.
    pub fn check_functions(&self, functions: &Functions) -> Result<(), RulesError> {
        let unknown = self.calls.iter().filter(|(name, _)| !functions.has(name));
        let mut unknown: Vec<(usize, &Text)> = unknown.map(|(name, at)| (*at, name)).collect();
        unknown.sort_unstable();
        let mistakes: Vec<Mistake> = unknown
            .into_iter()
            .take(MISTAKES_MAX)
            .map(|(at, name)| check::unknown_function(&self.text, at, name, functions))
            .collect();
        match mistakes.is_empty() {
            true => Ok(()),
            false => Err(RulesError::new(self.file.clone(), mistakes)),
        }
    }
}

impl Actions {
    /// The values that the reaction writes, passes or logs. Without `per`, their fields belong to the key of a match.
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

impl Comparison {
    /// The comparison with its sides exchanged.
    pub(crate) const fn mirrored(self) -> Self {
        match self {
            Self::Less => Self::Greater,
            Self::AtMost => Self::AtLeast,
            Self::Greater => Self::Less,
            Self::AtLeast => Self::AtMost,
            other => other,
        }
    }
}
