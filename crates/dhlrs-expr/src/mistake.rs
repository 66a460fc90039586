//! An error in rule source or in a formula, with its position and a suggested fix.

use std::fmt;

use crate::tokens::{LINE_ENDS, last_line};

/// An error or a warning at one position in the rule source.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Mistake {
    kind: MistakeKind,
    line: u32,
    column: u32,
    message: Box<str>,
}

/// The kind of a [`Mistake`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum MistakeKind {
    /// The text does not follow the grammar.
    Syntax,
    /// A name is undefined or already in use.
    Name,
    /// A value has a type that is not allowed in its context, or that can never pass the test.
    Type,
    /// The construct is valid, but not allowed in this context.
    Place,
    /// Types depend on each other in a way that has no defined result.
    Cycle,
    /// The rule source exceeds a limit.
    Limit,
    /// The text is valid, but probably wrong.
    Warning,
}

impl Mistake {
    /// Creates a mistake at the byte offset `at` of `text`.
    #[doc(hidden)]
    pub fn new(kind: MistakeKind, text: &str, at: usize, message: impl fmt::Display) -> Self {
        let before = text.get(..at).unwrap_or(text);
        let line_start = before.rfind(LINE_ENDS).map_or(0, |newline| newline + 1);
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        Self {
            kind,
            line: last_line(before),
            column: count(before[line_start..].chars().count() + 1),
            message: message.to_string().into(),
        }
    }

    /// The kind of the error.
    pub const fn kind(&self) -> MistakeKind {
        self.kind
    }

    /// The line, counted from 1.
    pub const fn line(&self) -> u32 {
        self.line
    }

    /// Returns the column, in characters counted from 1.
    pub const fn column(&self) -> u32 {
        self.column
    }

    /// Returns a description of the mistake, with a suggested fix.
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.line, self.column, self.message)
    }
}
