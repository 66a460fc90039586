//! The durations of the longest turns (iterations) of the driver's loop.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

/// How many seconds a turn is remembered. Scrapes at this interval miss no turn.
const KEPT_S: usize = 60;

#[derive(Debug)]
pub(crate) struct TurnTimes {
    /// A ring buffer with the duration of the longest turn that has ended in each second, in µs.
    longest_us: [AtomicU64; KEPT_S + 1],
    /// The ring index of the current second.
    present: AtomicUsize,
}

impl TurnTimes {
    pub(crate) fn new() -> Self {
        Self {
            longest_us: std::array::from_fn(|_| AtomicU64::new(0)),
            present: AtomicUsize::new(0),
        }
    }

    pub(crate) fn note(&self, turn: Duration) {
        let us = u64::try_from(turn.as_micros()).unwrap_or(u64::MAX);
        self.longest_us[self.present.load(Relaxed)].fetch_max(us, Relaxed);
    }

    pub(crate) fn begin_second(&self) {
        let next = (self.present.load(Relaxed) + 1) % self.longest_us.len();
        self.longest_us[next].store(0, Relaxed);
        self.present.store(next, Relaxed);
    }

    pub(crate) fn longest(&self) -> Duration {
        let all = self.longest_us.iter().map(|us| us.load(Relaxed));
        Duration::from_micros(all.max().unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_turn_counts_for_a_minute() {
        let times = TurnTimes::new();
        times.note(Duration::from_millis(70));
        (0..KEPT_S).for_each(|_| times.begin_second());
        times.note(Duration::from_millis(3));
        assert_eq!(times.longest().as_millis(), 70);
        times.begin_second();
        assert_eq!(times.longest().as_millis(), 3);
    }
}
