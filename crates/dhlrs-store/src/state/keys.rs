//! The idempotency keys of recent writes. They identify retries that arrive without a session.
//!
//! Only the times in the records decide which keys are dropped. So the table is the same after a restart, and at each member.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::durable::session::KeyedWrite;

/// The time in ms for which a key is kept, while there is room.
const KEY_MS_MAX: u64 = 3_600_000;
/// The time in ms for which a key is always kept.
const KEY_MS_MIN: u64 = 60_000;
/// The maximum number of keys per store.
const KEYS_MAX: usize = 1 << 18;

#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    by_key: BTreeMap<[u8; 16], Arc<KeyedWrite>>,
    /// The keys, oldest first. Each key has the sequence number of the commit group in which this process validated the
    /// write, or 0.
    by_age: VecDeque<(u64, Arc<KeyedWrite>)>,
}

impl Keys {
    pub(crate) fn get(&self, key: &[u8; 16]) -> Option<&KeyedWrite> {
        self.by_key.get(key).map(Arc::as_ref)
    }

    /// Whether the store has never recorded a key. The newest key is never evicted.
    pub(crate) fn is_empty(&self) -> bool {
        self.by_age.is_empty()
    }

    /// Whether adding a key would evict a key that is younger than `KEY_MS_MIN`.
    pub(crate) fn is_full(&self, wall_ms: u64) -> bool {
        let is_young =
            |(_, oldest): &(u64, Arc<KeyedWrite>)| oldest.wall_ms.abs_diff(wall_ms) < KEY_MS_MIN;
        self.by_age.len() >= KEYS_MAX && self.by_age.front().is_some_and(is_young)
    }

    pub(crate) fn insert(&mut self, write: KeyedWrite, ticket: u64) {
        // Evicting two keys per insertion still drains the table, and a clock jump evicts only the oldest keys.
        for _ in 0..2 {
            let is_full = self.by_age.len() >= KEYS_MAX;
            let oldest = self.by_age.pop_front_if(|(_, old)| {
                is_full || write.wall_ms.saturating_sub(old.wall_ms) > KEY_MS_MAX
            });
            self.forget(oldest);
        }
        self.restore(write, ticket);
    }

    /// Adds a key without evicting other keys.
    pub(crate) fn restore(&mut self, write: KeyedWrite, ticket: u64) {
        let write = Arc::new(write);
        self.by_key.insert(write.key, Arc::clone(&write));
        self.by_age.push_back((ticket, write));
    }

    /// Forgets the keys of this commit group and of later groups.
    pub(crate) fn take_back(&mut self, ticket: u64) {
        while let newest @ Some(_) = self.by_age.pop_back_if(|(judged, _)| *judged >= ticket) {
            self.forget(newest);
        }
    }

    /// Returns the keys of the commit groups before `ticket`, for a checkpoint.
    pub(crate) fn before(&self, ticket: u64) -> Vec<Arc<KeyedWrite>> {
        self.by_age
            .iter()
            .filter(|(judged, _)| *judged < ticket)
            .map(|(_, write)| Arc::clone(write))
            .collect()
    }

    fn forget(&mut self, entry: Option<(u64, Arc<KeyedWrite>)>) {
        if let Some((_, write)) = entry {
            self.by_key.remove(&write.key);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use dhlrs_wire::{Incarnation, Revision};

    use super::*;

    pub(crate) fn write(number: u128, wall_ms: u64) -> KeyedWrite {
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
    }

    #[test]
    fn a_key_stays_for_an_hour_unless_its_ticket_is_taken_back() {
        let mut keys = Keys::default();
        for (number, wall_ms) in [(1, 0), (2, 1), (3, 3_600_001)] {
            keys.insert(write(number, wall_ms), number as u64);
        }
        keys.take_back(3);
        assert_eq!(
            [1, 2, 3].map(|number| keys.get(&write(number, 0).key).is_some()),
            [false, true, false]
        );
    }

    #[test]
    fn a_full_table_has_room_after_a_minute() {
        let mut keys = Keys::default();
        (0..=KEYS_MAX as u128).for_each(|number| keys.insert(write(number, 0), 0));
        assert!(keys.is_full(59_999) && !keys.is_full(60_000));
        assert_eq!(keys.by_key.len(), KEYS_MAX);
    }
}
