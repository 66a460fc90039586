//! Errors for subscriptions, lists of kinds, and positions in the replay window.

use std::fmt;

use crate::kinds::Kinds;
use crate::triggers::SUBSCRIPTIONS_MAX;

/// The error returned when a subscription cannot be created.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct SubscribeError {
    kind: SubscribeErrorKind,
}

/// Why the subscription was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum SubscribeErrorKind {
    /// The limit of [`SUBSCRIPTIONS_MAX`] subscriptions has been reached.
    TooMany,
    /// The key is in use.
    KeyInUse,
    /// A number in the pattern is a position in a list.
    Position,
}

impl SubscribeError {
    pub(crate) const fn new(kind: SubscribeErrorKind) -> Self {
        Self { kind }
    }

    /// Returns the kind of the error.
    pub const fn kind(&self) -> SubscribeErrorKind {
        self.kind
    }
}

impl fmt::Display for SubscribeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            SubscribeErrorKind::TooMany => {
                write!(
                    f,
                    "too many subscriptions: limit {SUBSCRIPTIONS_MAX} per store"
                )
            }
            SubscribeErrorKind::KeyInUse => f.write_str("the key of the subscription is in use"),
            SubscribeErrorKind::Position => f.write_str(
"a number in the pattern is a position in a list, which a trigger cannot follow: write `*` or the item's label",
),
        }
    }
}

/// The string is not a valid list of kinds.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown kind of change (at byte {at}); known: {}", Kinds::ALL)]
pub struct KindsError {
    at: usize,
}

impl KindsError {
    pub(crate) const fn new(at: usize) -> Self {
        Self { at }
    }

    /// Returns the byte offset of the first unknown word.
    pub const fn at(&self) -> usize {
        self.at
    }
}

/// An error from pushing to or reading from a replay window.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct WindowError {
    kind: WindowErrorKind,
}

/// The kind of a [`WindowError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum WindowErrorKind {
    /// The requested start revision is no longer retained. Start at `oldest` or later, and re-read the tree.
    Compacted {
        /// The oldest revision that is kept.
        oldest: u64,
    },
    /// The requested start revision is later than the store's next revision, so it must come from a different history.
    Beyond {
        /// The next revision.
        next: u64,
    },
    /// The pushed changes are older than the changes already in the window.
    OutOfOrder {
        /// The next revision.
        next: u64,
        /// The revision that was pushed.
        found: u64,
    },
}

impl WindowError {
    pub(crate) const fn new(kind: WindowErrorKind) -> Self {
        Self { kind }
    }

    /// The kind of the error.
    pub const fn kind(&self) -> WindowErrorKind {
        self.kind
    }
}

impl fmt::Display for WindowError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            WindowErrorKind::Compacted { oldest } => {
                write!(f, "compacted: the oldest revision that is kept is {oldest}")
            }
            WindowErrorKind::Beyond { next } => {
                write!(
                    f,
                    "the revision is in the future: the next revision is {next}"
                )
            }
            WindowErrorKind::OutOfOrder { next, found } => {
                write!(
                    f,
                    "revision {found} arrived too late: the next revision is {next}"
                )
            }
        }
    }
}
