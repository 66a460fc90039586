//! The default retention: which periods of the recent history a node deletes.

use std::time::Instant;

use dhlrs_node_core::internal::ms;
use dhlrs_storage::{Period, recent_reserve_bytes};

/// The time for which the history is kept: 7 days.
const RECENT_MS: u64 = 7 * 24 * 3_600_000;
/// The maximum size of the recent history of all stores of a node, beyond each store's oldest checkpoint.
const RECENT_BYTES_MAX: u64 = 256 << 20;
/// A file from before 2020 was written under a clock that was not set, so its age is unknown.
const SET_WALL_MS_MIN: u64 = 1_577_836_800_000;

/// The time by which a store's history ages. It begins at the store's last checkpoint, and runs with the process, so that
/// a wall clock that jumps ahead deletes nothing.
pub(super) struct StoreClock {
    start_ms: u64,
    started: Instant,
}

impl StoreClock {
    pub(super) const fn new(start_ms: u64, started: Instant) -> Self {
        Self { start_ms, started }
    }

    pub(super) fn now_ms(&mut self, wall_ms: u64, now: Instant) -> u64 {
        if self.start_ms < SET_WALL_MS_MIN {
            *self = Self::new(wall_ms, now);
        }
        wall_ms.min(self.start_ms.saturating_add(ms(now - self.started)))
    }
}

/// The recent history of one store.
pub(super) struct Kept {
    /// The oldest first.
    pub(super) periods: Vec<Period>,
    /// The time of the store's [clock](StoreClock).
    pub(super) now_ms: u64,
    /// The size of the store's newest checkpoint.
    pub(super) checkpoint_bytes: u64,
    pub(super) is_strong: bool,
}

/// Returns for each store how many of its oldest periods must go. `free_bytes` is the free space on the disk, if known.
pub(super) fn expired_periods(stores: &[Kept], free_bytes: Option<u64>) -> Vec<usize> {
    let mut counts = Vec::from_iter(stores.iter().map(Kept::old_periods));
    let reserve_bytes = recent_reserve_bytes(checkpoint_bytes(stores));
    let lacking_bytes = free_bytes.map_or(0, |free| reserve_bytes.saturating_sub(free));
    loop {
        let parts =
            || (stores.iter().zip(&counts)).map(|(own, count)| own.periods.split_at(*count));
        let freed_bytes: u64 = parts().map(|(gone, _)| bytes(gone)).sum();
        let size = if freed_bytes < lacking_bytes {
            bytes
        } else if parts().map(|(_, left)| capped_bytes(left)).sum::<u64>() > RECENT_BYTES_MAX {
            capped_bytes
        } else {
            return counts;
        };
        // The largest history shrinks, so that a busy store does not erase the history of a quiet one.
        let left = parts().map(|(_, left)| left).enumerate();
        let largest = left
            .filter(|(_, left)| !left.is_empty())
            .max_by_key(|(_, left)| size(left));
        match largest {
            Some((at, _)) => counts[at] += 1,
            None => return counts,
        }
    }
}

impl Kept {
    /// Returns the number of leading periods that have ended more than [`RECENT_MS`] ago.
    fn old_periods(&self) -> usize {
        let ends = self.periods.iter().map(|period| period.end_ms).enumerate();
        ends.filter_map(|(at, ms)| Some((at, ms.filter(|ms| *ms >= SET_WALL_MS_MIN)?)))
            .take_while(|(_, end_ms)| end_ms.saturating_add(RECENT_MS) < self.now_ms)
            .last()
            .map_or(0, |(at, _)| at + 1)
    }
}

/// Returns the size of one checkpoint of each store. A member reserves the size of its largest shard for each shard.
fn checkpoint_bytes(stores: &[Kept]) -> u64 {
    let strong = stores.iter().filter(|own| own.is_strong);
    let largest = strong.map(|own| own.checkpoint_bytes).max().unwrap_or(0);
    let size = |own: &Kept| {
        if own.is_strong {
            largest
        } else {
            own.checkpoint_bytes
        }
    };
    stores.iter().map(size).sum()
}

fn bytes(periods: &[Period]) -> u64 {
    periods
        .iter()
        .map(|own| own.checkpoint_bytes + own.log_bytes)
        .sum()
}

fn capped_bytes(periods: &[Period]) -> u64 {
    bytes(periods) - periods.first().map_or(0, |base| base.checkpoint_bytes)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const MIB: u64 = 1 << 20;
    const DAY_MS: u64 = 86_400_000;
    const NOW_MS: u64 = 20_000 * DAY_MS;

    /// Each period is the MiB of its log, and the days since its end.
    fn store(checkpoint_mib: u64, periods: &[(u64, u64)]) -> Kept {
        let period = |(log_mib, days): &(u64, u64)| {
            let mut period = Period::default();
            period.checkpoint_bytes = checkpoint_mib * MIB;
            period.log_bytes = log_mib * MIB;
            period.end_ms = Some(NOW_MS - days * DAY_MS);
            period
        };
        Kept {
            periods: periods.iter().map(period).collect(),
            now_ms: NOW_MS,
            checkpoint_bytes: checkpoint_mib * MIB,
            is_strong: false,
        }
    }

    #[test]
    fn a_period_goes_a_week_after_its_end_unless_the_clock_was_wrong() {
        let expired = |periods| expired_periods(&[store(1, periods)], None);
        assert_eq!(expired(&[(1, 30), (1, 8), (1, 6), (1, 0)]), [2]);
        assert_eq!(expired(&[(1, 20_000), (1, 1)]), [0]);
        assert_eq!(expired(&[(1, 20_000), (1, 9), (1, 1)]), [2]);
        assert_eq!(expired(&[(1, 2), (1, 400), (1, 1)]), [0]);
    }

    #[test]
    fn the_cap_is_shared_spares_the_base_and_takes_from_the_largest_history() {
        assert_eq!(expired_periods(&[store(900, &[(256, 0)])], None), [0]);
        assert_eq!(
            expired_periods(&[store(100, &[(90, 0), (90, 0)])], None),
            [1]
        );
        let stores = [store(0, &[(10, 5), (10, 4)]), store(0, &[(64, 0); 5])];
        assert_eq!(expired_periods(&stores, None), [0, 2]);
    }

    #[test]
    fn the_history_gives_way_on_a_full_disk() {
        let expired = |free_mib| expired_periods(&[store(10, &[(50, 0); 3])], Some(free_mib * MIB));
        assert_eq!([286, 285, 200, 0].map(expired), [[0], [1], [2], [3]]);
    }

    #[test]
    fn a_wall_clock_that_is_ahead_does_not_age_the_history() {
        let started = Instant::now();
        let mut clock = StoreClock::new(NOW_MS, started);
        let later = started + Duration::from_secs(5);
        assert_eq!(clock.now_ms(NOW_MS + 365 * DAY_MS, later), NOW_MS + 5_000);
        assert_eq!(clock.now_ms(NOW_MS - DAY_MS, later), NOW_MS - DAY_MS);
    }
}
