//! The hybrid logical clock: increasing timestamps that stay close to the wall clock.

use crate::{ClockError, STAMP_WALL_MS_MAX, Stamp, Time};

/// How far ahead of the wall clock a timestamp may be issued or observed: one minute.
pub const DRIFT_MS_MAX: u64 = 60_000;
/// How far a remote timestamp may be ahead of the wall clock and still take effect, in ms. This leaves one second of
/// headroom for local timestamps, so no process can exhaust the timestamps of another.
pub const HOLD_MS_MAX: u64 = DRIFT_MS_MAX - 1_000;

/// How far a remote timestamp may be ahead of the local wall clock and still be applied immediately, in milliseconds:
/// 4,460 years. The limit is relative, because with a fixed limit a single event could exhaust all timestamps.
pub const STAMP_AHEAD_MS_MAX: u64 = 1 << 47;
/// How far the wall clock may be ahead of [`HybridClock::known_ms`] and still be trusted: 40 years. Clocks without a
/// battery can jump to 2080 or 2099.
pub const CLOCK_JUMP_MS_MAX: u64 = 14_610 * 24 * 60 * 60 * 1_000;
/// The latest wall-clock time that leaves room for [`STAMP_AHEAD_MS_MAX`] in a timestamp: in the year 4199.
pub const WALL_MS_MAX: u64 = 1 << 46;
/// Times before 2020 come from clocks that were never set, and are not a reference for other clocks.
const SET_WALL_MS_MIN: u64 = 1_577_836_800_000;
/// The difference between two wall clocks above which a warning is warranted: one minute.
pub const CLOCKS_APART_MS_MAX: u64 = 60_000;

/// A hybrid logical clock. Its timestamps increase, stay close to the wall clock, and exceed every timestamp that it
/// has observed.
///
/// Each call costs O(1) and allocates nothing. To stay monotone across restarts, persist [`HybridClock::last`] and
/// start again with [`HybridClock::resume`].
#[derive(Clone, Debug, Default)]
pub struct HybridClock {
    last: Stamp,
    /// The earliest recorded wall-clock reading from 2020 or later, in ms since 1970. `None` if there is no such
    /// reading.
    reading_ms: Option<u64>,
}

impl HybridClock {
    /// Creates a clock that has issued no timestamp yet.
    #[must_use]
    pub const fn new() -> Self {
        Self::resume(Stamp::ZERO)
    }

    /// Creates a clock whose next timestamp is greater than `last`.
    #[must_use]
    pub const fn resume(last: Stamp) -> Self {
        Self {
            last,
            reading_ms: None,
        }
    }

    /// Returns the greatest timestamp issued or observed.
    #[must_use]
    pub const fn last(&self) -> Stamp {
        self.last
    }

    /// Records a reading of the local or a remote wall clock. The reading is used only until there is a timestamp from
    /// 2020 or later.
    pub fn note_reading(&mut self, wall_ms: u64) {
        if (SET_WALL_MS_MIN..=WALL_MS_MAX).contains(&wall_ms) {
            self.reading_ms = Some(self.reading_ms.map_or(wall_ms, |own| own.min(wall_ms)));
        }
    }

    /// Returns the reference time for validating the wall clock, in ms since 1970: the greatest timestamp, or else the
    /// earliest noted reading. `None`: neither is from 2020 or later.
    #[must_use]
    pub fn known_ms(&self) -> Option<u64> {
        let last_ms = Some(self.last.wall_ms()).filter(|last_ms| *last_ms >= SET_WALL_MS_MIN);
        last_ms.or(self.reading_ms)
    }

    /// Whether the wall clock is at most [`CLOCK_JUMP_MS_MAX`] ahead of [`known_ms`](Self::known_ms), and not beyond
    /// [`WALL_MS_MAX`].
    #[must_use]
    pub fn believes(&self, now: Time) -> bool {
        let is_near = |known_ms: u64| now.wall_ms.saturating_sub(known_ms) <= CLOCK_JUMP_MS_MAX;
        now.wall_ms <= WALL_MS_MAX && self.known_ms().is_none_or(is_near)
    }

    /// Returns a timestamp greater than every timestamp issued or observed so far, even if the wall clock is behind.
    /// The result is the wall-clock time if that time is later than those timestamps and is [trusted](Self::believes).
    pub fn next(&mut self, now: Time) -> Stamp {
        let wall_ms = match self.believes(now) {
            true => Some(now.wall_ms),
            false => self.known_ms(),
        };
        let from_wall = wall_ms.and_then(|wall_ms| Stamp::new(wall_ms, 0));
        // Replicas never apply a timestamp near the maximum value, so a next timestamp always exists.
        let above = self.last.next().unwrap_or(self.last);
        self.last = above.max(from_wall.unwrap_or_default());
        self.last
    }

    /// Returns a timestamp greater than every timestamp issued or observed so far.
    ///
    /// # Errors
    ///
    /// [`Ahead`](crate::ClockErrorKind::Ahead) if the new timestamp would be more than [`DRIFT_MS_MAX`] ahead of `now`,
    /// because the wall clock was set back. The clock is unchanged; [`ClockError::until_ms`] says when to try again.
    pub fn now(&mut self, now: Time) -> Result<Stamp, ClockError> {
        let from_wall = Stamp::new(now.wall_ms.min(STAMP_WALL_MS_MAX), 0).unwrap_or_default();
        let stamp = if from_wall > self.last {
            from_wall
        } else {
            self.last.next().ok_or(ClockError::ahead(self.last, now))?
        };
        if is_ahead(stamp, now) {
            return Err(ClockError::ahead(stamp, now));
        }
        self.last = stamp;
        Ok(stamp)
    }

    /// Observes a timestamp of another clock, so that the next local timestamp is greater.
    ///
    /// # Errors
    ///
    /// [`FromTheFuture`](crate::ClockErrorKind::FromTheFuture) if `stamp` is more than [`DRIFT_MS_MAX`] ahead of `now`.
    /// The clock is unchanged, so that one wrong clock cannot skew other clocks.
    pub fn observe(&mut self, stamp: Stamp, now: Time) -> Result<(), ClockError> {
        if is_ahead(stamp, now) {
            return Err(ClockError::from_the_future(stamp, now));
        }
        self.last = self.last.max(stamp);
        Ok(())
    }

    /// Observes a timestamp that is already part of the store, because it was logged before a restart or has been
    /// applied by the reducer.
    ///
    /// The timestamp may be in the future if the wall clock has been set back. [`HybridClock::now`] then fails until
    /// the wall clock has nearly caught up, so new timestamps are never below stored ones.
    pub fn raise(&mut self, stamp: Stamp) {
        self.last = self.last.max(stamp);
    }
}

fn is_ahead(stamp: Stamp, now: Time) -> bool {
    stamp.wall_ms() > now.wall_ms.saturating_add(DRIFT_MS_MAX)
}
