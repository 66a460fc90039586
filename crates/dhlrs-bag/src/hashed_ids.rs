//! The slots of ids that are found by a hash.
//!
//! New ids fall on random places of an index, so thousands of them after a snapshot would copy most
//! of it, piece by piece. Here they gather in a small index, and join a flat table together.

use hashbrown::HashTable;
use triomphe::Arc;

use crate::index::{Entry, Index, spread};

/// The flat table is copied when the changes since the last copy are one part in so many of it.
const CHANGED_SHARE: usize = 8;
/// Fewer changes than these never cause a copy of the flat table.
const CHANGES_MIN: usize = 4096;

/// Changes cost amortised O(1), look-ups O(1).
#[derive(Clone)]
pub(crate) struct HashedIds {
    settled: Arc<HashTable<Entry>>,
    /// Entries that came while a snapshot shared `settled`.
    added: Index,
    /// Entries of `settled` that are gone. They mislead no search: their slots have other ids now.
    removed: Index,
    /// The number of entries in `added` and `removed`.
    changes: usize,
}

impl HashedIds {
    pub(crate) fn new() -> Self {
        Self {
            settled: Arc::default(),
            added: Index::new(),
            removed: Index::new(),
            changes: 0,
        }
    }

    /// The slot under `hash` that `is` the one.
    pub(crate) fn find(&self, hash: u32, mut is: impl FnMut(u32) -> bool) -> Option<u32> {
        let is_it = |entry: &Entry| entry.hash == hash && is(entry.slot);
        match self.settled.find(spread(hash), is_it) {
            Some(entry) => Some(entry.slot),
            None => self.added.find(hash, is),
        }
    }

    /// Adds a slot that is not in it yet.
    pub(crate) fn insert(&mut self, hash: u32, slot: u32) {
        if let Some(settled) = Arc::get_mut(&mut self.settled) {
            return Entry { hash, slot }.add_to(settled);
        }
        self.added.insert(hash, slot);
        self.note_change();
    }

    /// Removes a slot that is in it.
    pub(crate) fn remove(&mut self, hash: u32, slot: u32) {
        if self.added.find(hash, |own| own == slot).is_some() {
            self.added.remove(hash, slot);
            self.changes -= 1;
        } else if let Some(settled) = Arc::get_mut(&mut self.settled) {
            Entry { hash, slot }.take_from(settled);
        } else {
            self.removed.insert(hash, slot);
            self.note_change();
        }
    }

    fn note_change(&mut self) {
        self.changes += 1;
        if self.changes < CHANGES_MIN.max(self.settled.len() / CHANGED_SHARE) {
            return;
        }
        let settled = Arc::make_mut(&mut self.settled);
        self.removed.each(&mut |entry| entry.take_from(settled));
        self.added.each(&mut |entry| entry.add_to(settled));
        settled.shrink_to(2 * settled.len(), |entry| spread(entry.hash));
        (self.added, self.removed, self.changes) = (Index::new(), Index::new(), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_snapshot_finds_its_own_ids_and_gone_ones_take_no_room() {
        const SLOTS: usize = 20_000;
        // The hash of the id in each slot. Ids come back, and many slots share one hash.
        let mut slots: Vec<Option<u32>> = vec![None; SLOTS];
        let (mut ids, mut snapshots) = (HashedIds::new(), Vec::new());
        let mut random = 7_u64;
        for step in 0..200_000 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            let slot = (random >> 40) as u32 % SLOTS as u32;
            match slots[slot as usize].take() {
                Some(hash) => ids.remove(hash, slot),
                None => {
                    let hash = (slot / 3 + (random >> 63) as u32).wrapping_mul(0x9E37_79B9);
                    ids.insert(hash, slot);
                    slots[slot as usize] = Some(hash);
                }
            }
            if step % 3_000 == 0 {
                snapshots.push((ids.clone(), slots.clone()));
            }
        }
        for (ids, slots) in snapshots {
            for (hash, slot) in slots.iter().zip(0..) {
                let found = hash.and_then(|hash| ids.find(hash, |own| own == slot));
                assert_eq!(found, hash.map(|_| slot));
            }
            assert!(ids.settled.len() <= slots.iter().flatten().count() + CHANGES_MIN);
        }
    }
}
