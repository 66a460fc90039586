//! The reasons for which a name, a binding, an add or a set is refused.

use core::fmt;

/// A name, a binding, an add or a set was refused. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyError {
    kind: PolicyErrorKind,
    message: String,
}

/// The kind of a [`PolicyError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PolicyErrorKind {
    /// The text is no name of a policy, or the name is taken.
    BadName,
    /// The pattern cannot be bound.
    BadPattern,
    /// The amount or the present value is neither an int nor a decimal.
    NotNumber,
    /// The sum does not fit its type.
    Overflow,
    /// The bag node has a policy, so it is no counter.
    HasPolicy,
    /// The counter has too many shares for a `set`. Remove it first.
    TooManyShares,
}

impl PolicyError {
    pub(crate) fn new(kind: PolicyErrorKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { kind, message }
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> PolicyErrorKind {
        self.kind
    }
}

impl fmt::Display for PolicyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl core::error::Error for PolicyError {}
