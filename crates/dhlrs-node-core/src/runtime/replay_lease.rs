//! Decides how long the node keeps the indexes and trees of replays.

use std::time::Duration;

use tokio::time::Instant;

/// The time after a replay at which the node frees the indexes and trees of all replays.
const REPLAY_CACHE_TIME: Duration = Duration::from_mins(10);

/// Each of the two caches may take a quarter of the spare memory. They must go before the stores need that half.
#[derive(Debug)]
pub(crate) struct ReplayLease {
    ends: Instant,
    /// The spare memory at the first replay. `None`: the node has no limit.
    spare_bytes: Option<u64>,
}

impl ReplayLease {
    pub(crate) fn new(now: Instant, spare_bytes: Option<u64>) -> Self {
        let ends = now + REPLAY_CACHE_TIME;
        Self { ends, spare_bytes }
    }

    pub(crate) fn has_ended(&mut self, now: Instant, spare_bytes: Option<u64>) -> bool {
        // A later replay may have found more room than the first.
        self.spare_bytes = self.spare_bytes.max(spare_bytes);
        let is_needed = spare_bytes
            .zip(self.spare_bytes)
            .is_some_and(|(left, most)| left < most / 2);
        now >= self.ends || is_needed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_ends_after_ten_minutes_or_when_the_stores_need_its_memory() {
        let start = Instant::now();
        let mut unlimited = ReplayLease::new(start, None);
        assert!(!unlimited.has_ended(start + Duration::from_mins(9), None));
        assert!(unlimited.has_ended(start + Duration::from_mins(10), None));
        let mut limited = ReplayLease::new(start, Some(100));
        let ended = [50, 200, 100, 99].map(|spare| limited.has_ended(start, Some(spare)));
        assert_eq!(ended, [false, false, false, true]);
    }
}
