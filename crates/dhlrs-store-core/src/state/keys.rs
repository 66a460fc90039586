//! The idempotency keys of recent writes. They identify retries that arrive without a session.
//!
//! Only the times in the records decide which keys are dropped. So the table is the same after a restart, and at each member.

use std::collections::BTreeMap;
use std::collections::btree_map::Range;
use std::sync::Arc;

use dhlrs_wire::KeySeries;

use crate::durable::session::{KeyedWrite, StoredKey};

/// The time in ms for which a key is kept, while there is room.
const KEY_MS_MAX: u64 = 3_600_000;
/// The time in ms for which a key is always kept.
const KEY_MS_MIN: u64 = 60_000;
/// The maximum number of keys per store.
const KEYS_MAX: usize = 1 << 18;
/// The keys that are kept of one series: the newest, which a change of leader may roll back, and the one before it.
const SERIES_KEYS_MAX: usize = 2;

/// The rank of a key in the order of insertion.
type Rank = u64;

#[derive(Clone, Debug, Default)]
pub struct Keys {
    /// Each key has the sequence number of the commit group in which this process validated the write, or 0.
    by_age: BTreeMap<Rank, (u64, Arc<StoredKey>)>,
    by_key: BTreeMap<u128, Rank>,
    by_series: BTreeMap<(u128, u64), Rank>,
}

impl Keys {
    pub fn get(&self, key: &[u8; 16]) -> Option<&KeyedWrite> {
        let (_, stored) = self
            .by_age
            .get(self.by_key.get(&u128::from_le_bytes(*key))?)?;
        Some(&stored.write)
    }

    /// Whether the series has a key with this number or a higher one.
    pub fn has_passed(&self, series: KeySeries) -> bool {
        self.keys_of(series)
            .any(|((_, number), _)| *number >= series.number)
    }

    /// Whether adding a key would evict another caller's key that is younger than `KEY_MS_MIN`.
    pub fn is_full(&self, wall_ms: u64, series: Option<KeySeries>) -> bool {
        self.by_age.len() >= KEYS_MAX
            && self.superseded_by(series).is_none()
            && self
                .oldest()
                .is_some_and(|(_, oldest_ms)| oldest_ms.abs_diff(wall_ms) < KEY_MS_MIN)
    }

    pub fn insert(&mut self, key: StoredKey, commit_group: u64) {
        if let Some(rank) = self.superseded_by(key.series) {
            self.forget(rank);
        }
        // Evicting two keys per insertion still drains the table, and a clock jump evicts only the oldest keys.
        for _ in 0..2 {
            if let Some((rank, oldest_ms)) = self.oldest()
                && (self.by_age.len() >= KEYS_MAX
                    || key.write.wall_ms.saturating_sub(oldest_ms) > KEY_MS_MAX)
            {
                self.forget(rank);
            }
        }
        self.restore(key, commit_group);
    }

    /// Adds a key without evicting other keys.
    pub fn restore(&mut self, key: StoredKey, commit_group: u64) {
        let rank = self.by_age.last_key_value().map_or(0, |(last, _)| last + 1);
        self.by_key.insert(u128::from_le_bytes(key.write.key), rank);
        self.by_series
            .extend(key.series.map(|series| (ordered(series), rank)));
        self.by_age.insert(rank, (commit_group, Arc::new(key)));
    }

    /// Forgets the keys of this commit group and of later groups.
    pub fn take_back(&mut self, commit_group: u64) {
        while let Some((&rank, (validated, _))) = self.by_age.last_key_value()
            && *validated >= commit_group
        {
            self.forget(rank);
        }
    }

    /// Returns the keys of the commit groups before `commit_group`, for a checkpoint.
    pub fn before(&self, commit_group: u64) -> Vec<Arc<StoredKey>> {
        self.by_age
            .values()
            .filter(|(validated, _)| *validated < commit_group)
            .map(|(_, key)| Arc::clone(key))
            .collect()
    }

    /// Returns the oldest key, and its wall time in ms.
    fn oldest(&self) -> Option<(Rank, u64)> {
        let (rank, (_, key)) = self.by_age.first_key_value()?;
        Some((*rank, key.write.wall_ms))
    }

    fn superseded_by(&self, series: Option<KeySeries>) -> Option<Rank> {
        Some(*self.keys_of(series?).nth_back(SERIES_KEYS_MAX - 1)?.1)
    }

    fn keys_of(&self, series: KeySeries) -> Range<'_, (u128, u64), Rank> {
        let (id, _) = ordered(series);
        self.by_series.range((id, 0)..=(id, u64::MAX))
    }

    fn forget(&mut self, rank: Rank) {
        if let Some((_, key)) = self.by_age.remove(&rank) {
            self.by_key.remove(&u128::from_le_bytes(key.write.key));
            if let Some(series) = key.series {
                self.by_series.remove(&ordered(series));
            }
        }
    }
}

/// Integers compare faster than arrays.
const fn ordered(series: KeySeries) -> (u128, u64) {
    (u128::from_le_bytes(series.id), series.number)
}

#[cfg(test)]
pub(crate) mod tests {
    use dhlrs_wire::{Incarnation, Revision};

    use super::*;

    pub(crate) fn write(number: u128, wall_ms: u64) -> StoredKey {
        let revision = Revision {
            incarnation: Incarnation(1),
            number: 1,
        };
        KeyedWrite {
            key: number.to_be_bytes(),
            request: [0; 16],
            wall_ms,
            revision,
            receipt: "".into(),
        }
        .into()
    }

    pub(crate) fn in_series(number: u64) -> StoredKey {
        StoredKey {
            series: Some(KeySeries {
                id: [1; 16],
                number,
            }),
            ..write(u128::MAX - u128::from(number), 0)
        }
    }

    #[test]
    fn a_series_goes_on_in_a_full_table_and_evicts_no_other_key() {
        let mut keys = Keys::default();
        (2..KEYS_MAX as u128).for_each(|number| keys.insert(write(number, 0), 0));
        for number in 0..100 {
            assert!(!keys.is_full(0, in_series(number).series));
            keys.insert(in_series(number), 0);
        }
        assert!(keys.is_full(0, None));
        assert!(keys.get(&write(2, 0).write.key).is_some());
    }

    #[test]
    fn a_rollback_frees_only_the_last_number_of_a_series() {
        let mut keys = Keys::default();
        (1..=5).for_each(|number| keys.insert(in_series(number), number));
        keys.take_back(5);
        assert_eq!(
            [1, 4, 5].map(|number| keys.has_passed(in_series(number).series.unwrap())),
            [true, true, false]
        );
        assert!(keys.get(&in_series(4).write.key).is_some());
    }

    #[test]
    fn a_key_stays_for_an_hour_unless_its_commit_group_is_taken_back() {
        let mut keys = Keys::default();
        for (number, wall_ms) in [(1, 0), (2, 1), (3, 3_600_001)] {
            keys.insert(write(number, wall_ms), number as u64);
        }
        keys.take_back(3);
        assert_eq!(
            [1, 2, 3].map(|number| keys.get(&write(number, 0).write.key).is_some()),
            [false, true, false]
        );
    }

    #[test]
    fn a_full_table_has_room_after_a_minute() {
        let mut keys = Keys::default();
        (0..=KEYS_MAX as u128).for_each(|number| keys.insert(write(number, 0), 0));
        assert!(keys.is_full(59_999, None) && !keys.is_full(60_000, None));
        assert_eq!(keys.by_key.len(), KEYS_MAX);
    }
}
