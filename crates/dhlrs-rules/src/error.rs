//! Errors in rule source, each with its position and a suggested fix.

use std::fmt;

use dhlrs_bag::Text;

use crate::tokens::{LINE_ENDS, last_line};

/// The errors in a rule set. Prints one line for each mistake: `FILE:LINE:COLUMN: MESSAGE`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub struct RulesError {
    file: Text,
    // Invariant: not empty, and in source order.
    mistakes: Vec<Mistake>,
}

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
    Circle,
    /// The rule source exceeds one of this crate's limits.
    Limit,
    /// The text is valid, but probably wrong.
    Warning,
}

impl RulesError {
    pub(crate) fn new(file: Text, mistakes: Vec<Mistake>) -> Self {
        debug_assert!(!mistakes.is_empty());
        Self { file, mistakes }
    }

    /// Returns the mistakes in source order, at most [`MISTAKES_MAX`](crate::MISTAKES_MAX).
    pub fn mistakes(&self) -> &[Mistake] {
        &self.mistakes
    }

    /// The kind of the first mistake.
    pub fn kind(&self) -> MistakeKind {
        self.mistakes
            .first()
            .map_or(MistakeKind::Syntax, |mistake| mistake.kind)
    }
}

impl Mistake {
    pub(crate) fn new(
        kind: MistakeKind,
        text: &str,
        at: usize,
        message: impl fmt::Display,
    ) -> Self {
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

impl fmt::Display for RulesError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, mistake) in self.mistakes.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            write!(f, "{}:{mistake}", self.file)?;
        }
        Ok(())
    }
}
