//! Positions in a log.

use std::fmt;

/// The position of a log: the number of its last batch, counted from 1; 0 is before the first.
///
/// After [`Log::reopen`](crate::Log::reopen) discards a batch, its number is reused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogPosition(pub(crate) u64);

impl LogPosition {
    /// The position before the first batch.
    pub const START: Self = Self(0);

    /// Returns the position after this many batches.
    pub const fn new(batches: u64) -> Self {
        Self(batches)
    }

    /// Returns the number of batches at or before this position.
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
