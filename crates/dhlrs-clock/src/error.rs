//! Errors of the clock, and of parsing timestamps.

use core::fmt;

use crate::{DRIFT_MS_MAX, Stamp, Time};

/// Why a clock operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClockErrorKind {
    /// The local clock would run too far ahead of the wall clock. Wait, or correct the wall clock.
    Ahead,
    /// The timestamp of another process is too far ahead of the wall clock.
    FromTheFuture,
}

/// A timestamp would lie too far ahead of the wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ClockError {
    kind: ClockErrorKind,
    stamp: Stamp,
    now_ms: u64,
}

impl ClockError {
    pub(crate) const fn ahead(stamp: Stamp, now: Time) -> Self {
        Self {
            kind: ClockErrorKind::Ahead,
            stamp,
            now_ms: now.wall_ms,
        }
    }

    pub(crate) const fn from_the_future(stamp: Stamp, now: Time) -> Self {
        Self {
            kind: ClockErrorKind::FromTheFuture,
            stamp,
            now_ms: now.wall_ms,
        }
    }

    /// The kind of the error.
    #[must_use]
    pub const fn kind(&self) -> ClockErrorKind {
        self.kind
    }

    /// The wall-clock time, in milliseconds, from which the timestamp is acceptable.
    #[must_use]
    pub const fn until_ms(&self) -> u64 {
        self.stamp.wall_ms().saturating_sub(DRIFT_MS_MAX)
    }
}

impl fmt::Display for ClockError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.kind {
            ClockErrorKind::Ahead => "local clock too far ahead of the wall clock",
            ClockErrorKind::FromTheFuture => "timestamp from the future",
        };
        let ahead_ms = self.stamp.wall_ms().saturating_sub(self.now_ms);
        write!(f, "{what}: {ahead_ms} ms ahead, limit {DRIFT_MS_MAX} ms")
    }
}

/// The string is not a valid timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid timestamp: expected WALL_MS.COUNTER, such as 1700000000000.0")]
pub struct ParseStampError;
