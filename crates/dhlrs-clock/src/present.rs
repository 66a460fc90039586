//! Estimates the current time from several wall clocks. Stores no longer use this module; it is kept for existing
//! programs.

#![expect(deprecated, reason = "its parts use each other")]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{DRIFT_MS_MAX, HybridClock, Stamp, Time};

/// The maximum number of remote clocks for which a [`Present`] keeps a reading.
pub const CLOCK_READINGS_MAX: usize = 1_024;

/// The number of clocks, including the local clock, that a [`Present`] needs before it trusts their median.
pub const CLOCK_READINGS_MIN: usize = 3;

/// The current time for one store: the local wall clock, corrected by the clocks of other processes.
///
/// The estimate is the greatest of three values: the local wall clock, the wall time of the newest control record, and
/// the median of at least three clocks, including the local clock. So a device with a dead clock catches up with its
/// peers, and one wrong clock cannot skew other clocks. Time adopted from peers advances with the monotonic clock, and
/// never decreases. In a store without a root key, remote clocks only cause warnings.
///
/// `K` identifies the owner of a clock. Each call costs O(readings), with at most [`CLOCK_READINGS_MAX`] readings.
#[deprecated = "stores no longer correct clocks: they only warn when clocks differ"]
#[derive(Clone, Debug)]
pub struct Present<K> {
    is_rooted: bool,
    /// Each remote clock's offset from the local monotonic clock. The greatest offset is kept, because it comes from
    /// the least delayed reading.
    readings: BTreeMap<K, i64>,
    /// The time reported by other processes, as an offset from the monotonic clock.
    given: Option<i64>,
}

/// The state of a [`Present`] and a [`HybridClock`] that survives a restart.
///
/// Each timestamp is persisted in its event before the event is acknowledged or sent. A checkpoint therefore stores
/// this state, and [`HybridClock::raise`] replays the timestamps of later events in the log. A timestamp that is in
/// neither the checkpoint nor the log has never left the process.
#[deprecated = "stores no longer correct clocks: they only warn when clocks differ"]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedClock {
    /// The greatest timestamp issued or applied by the reducer.
    pub last: Stamp,
    /// The time adopted from other clocks, in ms; 0 if no time was adopted.
    pub given_ms: u64,
}

/// The local wall clock is far from the clocks of other processes.
#[deprecated = "stores no longer correct clocks: they only warn when clocks differ"]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockWarning {
    /// How far the median clock is ahead of the local clock, in milliseconds; negative if it is behind.
    pub ahead_ms: i64,
}

impl<K: Ord> Present<K> {
    /// Creates the time estimate for a store that has seen no other clock yet.
    #[must_use]
    pub const fn new(is_rooted: bool) -> Self {
        Self {
            is_rooted,
            readings: BTreeMap::new(),
            given: None,
        }
    }

    /// Restores the time estimate after a restart.
    #[must_use]
    pub fn resume(is_rooted: bool, saved: SavedClock, now: Time) -> Self {
        let mut present = Self::new(is_rooted);
        if is_rooted && saved.given_ms > 0 {
            present.given = Some(ahead(saved.given_ms, now));
        }
        present
    }

    /// Records the wall-clock time of a control record signed by the root key.
    pub fn show_control(&mut self, wall_ms: u64, now: Time) {
        if self.is_rooted {
            self.given = self.given.max(Some(ahead(wall_ms, now)));
        }
    }

    /// Records a reading of an admitted author's clock. The reading was either signed as part of a run of events, or
    /// sent on the author's own link.
    ///
    /// A delayed reading is ignored if a fresher reading of the same clock is known. Clocks beyond the first
    /// [`CLOCK_READINGS_MAX`] are ignored.
    pub fn show(&mut self, of: K, wall_ms: u64, now: Time) {
        let reading = ahead(wall_ms, now);
        if let Some(known) = self.readings.get_mut(&of) {
            *known = reading.max(*known);
        } else if self.readings.len() < CLOCK_READINGS_MAX {
            self.readings.insert(of, reading);
        }
        if self.is_rooted {
            self.given = self.given.max(self.median(now));
        }
    }

    /// Returns the estimated current time, in milliseconds since 1970.
    #[must_use]
    pub fn now_ms(&self, now: Time) -> u64 {
        self.given_ms(now).max(now.wall_ms)
    }

    /// Returns the estimated current time as a [`Time`], for [`HybridClock::now`] and the reducer.
    #[must_use]
    pub fn time(&self, now: Time) -> Time {
        Time {
            wall_ms: self.now_ms(now),
            ..now
        }
    }

    /// Returns the time adopted from other clocks, in ms, or 0 if no time was adopted. Persist this value across
    /// restarts.
    #[must_use]
    pub fn given_ms(&self, now: Time) -> u64 {
        self.given.map_or(0, |given| wall(given, now))
    }

    /// Returns the state of this estimate and of `clock`, for a checkpoint.
    #[must_use]
    pub fn save(&self, clock: &HybridClock, now: Time) -> SavedClock {
        SavedClock {
            last: clock.last(),
            given_ms: self.given_ms(now),
        }
    }

    /// Returns a warning if the local wall clock is farther than [`DRIFT_MS_MAX`] from the median of three or more
    /// clocks.
    #[must_use]
    pub fn warning(&self, now: Time) -> Option<ClockWarning> {
        let median = self.median(now)?;
        let ahead_ms = median.saturating_sub(ahead(now.wall_ms, now));
        (ahead_ms.unsigned_abs() > DRIFT_MS_MAX).then_some(ClockWarning { ahead_ms })
    }

    /// Returns the lower median, so that fast clocks affect the result only if they are the majority.
    fn median(&self, now: Time) -> Option<i64> {
        let own = ahead(now.wall_ms, now);
        let mut readings: Vec<_> = self.readings.values().copied().chain([own]).collect();
        if readings.len() < CLOCK_READINGS_MIN {
            return None;
        }
        readings.sort_unstable();
        readings.get((readings.len() - 1) / 2).copied()
    }
}

fn ahead(wall_ms: u64, now: Time) -> i64 {
    let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
    signed(wall_ms).saturating_sub(signed(now.monotonic_ms))
}

fn wall(ahead: i64, now: Time) -> u64 {
    let monotonic = i64::try_from(now.monotonic_ms).unwrap_or(i64::MAX);
    u64::try_from(monotonic.saturating_add(ahead)).unwrap_or(0)
}
