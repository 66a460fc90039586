//! Errors for invalid policy names and bindings, and for refused adds and sets.

use dhlrs_bag::Value;

/// A name, a binding, an add or a set was refused. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct PolicyError {
    kind: PolicyErrorKind,
    message: String,
    operand: Option<Value>,
}

/// The kind of a [`PolicyError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PolicyErrorKind {
    /// The policy name is invalid or already taken.
    BadName,
    /// A policy cannot be bound to this pattern.
    BadPattern,
    /// The amount or the current value is neither an int nor a decimal.
    NotNumber,
    /// The sum does not fit its type.
    Overflow,
    /// The bag node has a policy, so it is not a counter.
    HasPolicy,
    /// The counter has too many shares for a `set`. Remove the counter first.
    TooManyShares,
    /// The policy cannot merge a value of this type.
    WrongType,
    /// The policy `first` keeps another value.
    Taken,
    /// The text is too long for the policy `text`.
    TooLarge,
}

impl PolicyError {
    pub(crate) fn new(kind: PolicyErrorKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self {
            kind,
            message,
            operand: None,
        }
    }

    pub(crate) fn not_number(operand: &Value, message: String) -> Self {
        Self {
            kind: PolicyErrorKind::NotNumber,
            message,
            operand: Some(operand.clone()),
        }
    }

    /// The value or the amount of an add that is no int and no decimal. `None`: the error has another cause.
    #[must_use]
    pub const fn operand(&self) -> Option<&Value> {
        self.operand.as_ref()
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> PolicyErrorKind {
        self.kind
    }
}
