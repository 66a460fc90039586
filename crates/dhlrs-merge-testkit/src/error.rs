//! The failure of a merge test.

use std::fmt;

use crate::History;

/// A history that fails a test, up to the step at which it fails.
pub struct Counterexample<E> {
    pub(crate) kind: CounterexampleKind,
    pub(crate) message: String,
    pub(crate) history: History<E>,
}

/// How a history fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CounterexampleKind {
    /// The test cannot run, for example because a policy is invalid. The history is empty.
    Setup,
    /// The invariant does not hold at a replica.
    Invariant,
    /// A replica's document no longer has its type.
    Unreadable,
    /// An edit has failed.
    Refused,
    /// An edit or the invariant has panicked.
    Panicked,
    /// Replicas with the same edits have different trees. A custom policy that is not pure causes this.
    Diverged,
}

impl<E> Counterexample<E> {
    pub(crate) fn new(kind: CounterexampleKind, message: impl ToString) -> Self {
        Self {
            kind,
            message: message.to_string(),
            history: History { steps: Vec::new() },
        }
    }

    /// How the history fails.
    #[must_use]
    pub const fn kind(&self) -> CounterexampleKind {
        self.kind
    }

    /// The failing history.
    #[must_use]
    pub const fn history(&self) -> &History<E> {
        &self.history
    }
}

impl<E: fmt::Debug> fmt::Display for Counterexample<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if self.history.steps.is_empty() {
            return Ok(());
        }
        write!(f, "\nafter this history:{:?}", self.history)
    }
}

/// Prints the message, because `unwrap` and a failed test show this form.
impl<E: fmt::Debug> fmt::Debug for Counterexample<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl<E: fmt::Debug> std::error::Error for Counterexample<E> {}
