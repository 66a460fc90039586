//! One reading of the clocks of a process, as a value.

/// A reading of a process's wall clock and monotonic clock.
///
/// The wall clock provides the date, and may jump. The monotonic clock measures elapsed time from an arbitrary origin.
/// Deadlines and delays use only `monotonic_ms`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time {
    /// Milliseconds since 1970-01-01T00:00:00Z.
    pub wall_ms: u64,
    /// Milliseconds since an arbitrary origin in this process. Never decreases.
    pub monotonic_ms: u64,
}

impl Time {
    /// Returns this time with both clocks advanced by `delay_ms`. Saturates on overflow.
    #[must_use]
    pub const fn plus_ms(self, delay_ms: u64) -> Self {
        Self {
            wall_ms: self.wall_ms.saturating_add(delay_ms),
            monotonic_ms: self.monotonic_ms.saturating_add(delay_ms),
        }
    }

    /// Returns the monotonic milliseconds elapsed since `earlier`; 0 if `earlier` is in the future.
    #[must_use]
    pub const fn since_ms(self, earlier: Self) -> u64 {
        self.monotonic_ms.saturating_sub(earlier.monotonic_ms)
    }

    /// Returns whether this time is at or after `deadline` on the monotonic clock.
    #[must_use]
    pub const fn has_reached(self, deadline: Self) -> bool {
        self.monotonic_ms >= deadline.monotonic_ms
    }
}
