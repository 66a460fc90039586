//! The wall clock of another member, as this process knows it.

use dhlrs_clock::Time;
use dhlrs_path::NodeName;

/// The clock skew in ms that is reported as a problem. A reading may be some seconds old when it is received.
const SKEW_MS_MAX: u64 = 10_000;
/// The minimum interval in ms between two comparisons, and therefore between two clock readings sent to one member.
const COMPARISON_INTERVAL_MS: u64 = 1_000;

#[derive(Debug)]
pub(super) struct MemberClock {
    /// The member's wall-clock reading, and the local monotonic time at which the reading was received.
    reading: Time,
    /// Monotonic time in ms of the next comparison.
    next_comparison_ms: u64,
    /// The number of consecutive comparisons that have found a skew.
    skewed_comparisons: u64,
}

impl MemberClock {
    pub(super) const fn new(now: Time, ahead_ms: i64) -> Self {
        let wall_ms = now.wall_ms.saturating_add_signed(ahead_ms);
        Self {
            reading: Time { wall_ms, ..now },
            next_comparison_ms: 0,
            skewed_comparisons: 0,
        }
    }

    pub(super) const fn note_reading(&mut self, now: Time, wall_ms: u64) {
        self.reading = Time { wall_ms, ..now };
    }

    /// Whether a comparison is due. If so, the next one is scheduled.
    pub(super) const fn begin_comparison(&mut self, now: Time) -> bool {
        let is_due = self.next_comparison_ms <= now.monotonic_ms;
        if is_due {
            self.next_comparison_ms = now.monotonic_ms + COMPARISON_INTERVAL_MS;
        }
        is_due
    }

    /// Returns a description of the skew, or `None` if the clocks agree.
    pub(super) fn skew(&self, now: Time, member: &NodeName) -> Option<String> {
        let age_ms = now.monotonic_ms.saturating_sub(self.reading.monotonic_ms);
        let theirs_ms = self.reading.wall_ms.saturating_add(age_ms);
        let apart_ms = theirs_ms.abs_diff(now.wall_ms);
        let seconds = apart_ms.saturating_add(500) / 1_000;
        let side = if theirs_ms > now.wall_ms {
            "ahead of"
        } else {
            "behind"
        };
        (apart_ms > SKEW_MS_MAX).then(|| {
            format!("the clock of the member {member} is {seconds} s {side} this member's clock")
        })
    }

    /// Like [`skew`](Self::skew), but reports each period of skew only once. Two comparisons are required, because a
    /// process that was paused receives stale readings first.
    pub(super) fn new_skew(&mut self, now: Time, member: &NodeName) -> Option<String> {
        let skew = self.skew(now, member);
        self.skewed_comparisons = skew.as_ref().map_or(0, |_| self.skewed_comparisons + 1);
        skew.filter(|_| self.skewed_comparisons == 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_late_reading_causes_no_warning() {
        let member = "host/1".parse().unwrap();
        let now = Time {
            wall_ms: 90_000,
            monotonic_ms: 0,
        };
        let mut clock = MemberClock::new(now, 0);
        let warns = [20_000, 0, 20_000, 20_000, 20_000].map(|behind_ms| {
            clock.note_reading(now, now.wall_ms - behind_ms);
            clock.new_skew(now, &member).is_some()
        });
        assert_eq!(warns, [false, false, false, true, false]);
    }
}
