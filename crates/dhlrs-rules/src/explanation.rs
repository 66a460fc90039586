//! Explanations of why a conclusion exists, or why a rule does not match.

use dhlrs_bag::{Text, Value};

use crate::Fields;

/// The maximum number of reasons of one explanation.
pub const REASONS_MAX: usize = 100;

/// Why a conclusion exists, or why a match has a reaction record.
#[derive(Clone, PartialEq, Debug)]
pub struct Reason {
    /// The path of the conclusion or record.
    pub path: Text,
    /// The name of the rule.
    pub rule: Text,
    /// The line of the rule in the source, counted from 1.
    pub line: u32,
    /// The facts that satisfy the rule's conditions, followed by up to 20 facts behind each aggregate.
    /// A fact that is itself a conclusion has its own `Reason`.
    pub facts: Vec<Witness>,
}

/// A fact as an explanation shows it.
#[derive(Clone, PartialEq, Debug)]
pub struct Witness {
    /// The fact's type. Empty for a row produced by `from`.
    pub fact: Text,
    /// The store that contains the fact's bag node. `None` for a conclusion, a row produced by `from`, or a fact
    /// inserted by a program.
    pub store: Option<Text>,
    /// The path of the fact's bag node, or the fact's id. Empty for a row produced by `from`.
    pub path: Text,
    /// The fact's fields.
    pub fields: Fields,
}

/// An explanation of which conditions of a rule the facts satisfy, and where matching stops.
#[derive(Clone, PartialEq, Debug)]
pub struct WhyNot {
    /// The matches that remain after each condition.
    pub conditions: Vec<Passed>,
    /// The obstacle at the first condition that nothing passes. `None`: the rule has matches.
    pub obstacle: Option<Obstacle>,
}

/// The matches that remain after a condition. Tests in an `if` are treated as part of the preceding pattern.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Passed {
    /// The line of the condition, counted from 1.
    pub line: u32,
    /// The number of fact combinations that satisfy this condition and all earlier conditions.
    pub matches: u64,
}

/// Why nothing passes a condition.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum Obstacle {
    /// There is no fact of the type, or none with the wanted fields.
    NoFact {
        /// The name of the fact type.
        fact: Text,
    },
    /// Facts exist, but fail the condition's tests.
    Nearest {
        /// The fact that fails the fewest tests. `None` if the tests concern facts of other conditions.
        witness: Option<Witness>,
        /// The tests that failed.
        failed: Vec<FailedTest>,
    },
    /// A `not` condition fails because a matching fact exists.
    InTheWay {
        /// The fact.
        witness: Witness,
    },
}

/// A test that fails, and the values that it has compared.
#[derive(Clone, PartialEq, Debug)]
pub struct FailedTest {
    /// The source of the test, such as `level < 2`.
    pub test: Text,
    /// The values of both sides, or of the test if it is not a comparison.
    pub values: Vec<Value>,
}
