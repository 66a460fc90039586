//! An index from the ids of new bag nodes to their storage slots.
//!
//! Applying events takes several passes over the new bag nodes, in creation order or in reverse. The next id is
//! therefore nearly always adjacent to the last one, and is found without a cache miss.

use std::hash::{BuildHasher, BuildHasherDefault};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use dhlrs_bag::NodeId;
use dhlrs_feed::IdHasher;
use hashbrown::HashTable;

/// A map from ids to storage slots. Each operation costs O(1).
#[derive(Debug, Default)]
pub(crate) struct Young {
    /// The entries, in insertion order until the first removal.
    entries: Vec<(NodeId, u32)>,
    /// The positions in `entries`, keyed by the hash of the entry's id.
    index: HashTable<u32>,
    /// The two most recently found positions, the latest first. Two are needed because a pass alternates between a
    /// child and its bag. They affect only lookup speed.
    recent: [AtomicU32; 2],
}

pub(crate) fn hash(id: &NodeId) -> u64 {
    BuildHasherDefault::<IdHasher>::default().hash_one(id)
}

fn hash_at(entries: &[(NodeId, u32)], at: u32) -> u64 {
    entries.get(at as usize).map_or(0, |(id, _)| hash(id))
}

impl Young {
    pub(crate) const fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn entries(&self) -> &[(NodeId, u32)] {
        &self.entries
    }

    #[inline(always)]
    pub(crate) fn get(&self, id: &NodeId) -> Option<u32> {
        let [latest, _] = &self.recent;
        let last = latest.load(Relaxed);
        match self.slot_at(last, id) {
            Some((_, slot)) => Some(slot),
            None if self.entries.is_empty() => None,
            None => self.search(id, last),
        }
    }

    /// Looks up the storage slot of `id`. `last` is the most recently found position, which is known not to hold `id`.
    fn search(&self, id: &NodeId, last: u32) -> Option<u32> {
        let beside = |at: u32| {
            let previous = || self.slot_at(at.wrapping_sub(1), id);
            self.slot_at(at.wrapping_add(1), id).or_else(previous)
        };
        let [latest, earlier] = &self.recent;
        let (at, slot) = beside(last).or_else(|| {
            let other = earlier.load(Relaxed);
            let found = self.slot_at(other, id).or_else(|| beside(other));
            let found = found.or_else(|| self.look_up(id))?;
            earlier.store(last, Relaxed);
            Some(found)
        })?;
        latest.store(at, Relaxed);
        Some(slot)
    }

    #[inline(never)]
    fn look_up(&self, id: &NodeId) -> Option<(u32, u32)> {
        let is_it = |at: &u32| self.slot_at(*at, id).is_some();
        self.slot_at(*self.index.find(hash(id), is_it)?, id)
    }

    /// If entry `at` belongs to `id`, returns `at` and the bag node's storage slot.
    #[inline(always)]
    fn slot_at(&self, at: u32, id: &NodeId) -> Option<(u32, u32)> {
        let (entry_id, slot) = self.entries.get(at as usize)?;
        (entry_id == id).then_some((at, *slot))
    }

    pub(crate) fn reserve(&mut self, more: usize) {
        self.entries.reserve(more);
        self.index.reserve(more, |at| hash_at(&self.entries, *at));
    }

    /// Adds an id that is not there yet.
    pub(crate) fn insert(&mut self, id: NodeId, slot: u32) {
        // The cast is safe: each entry has a storage slot, and slot indexes fit in a `u32`.
        let at = self.entries.len() as u32;
        self.entries.push((id, slot));
        (self.index).insert_unique(hash(&id), at, |at| hash_at(&self.entries, *at));
        let [latest, earlier] = self.recent.each_mut().map(AtomicU32::get_mut);
        *earlier = std::mem::replace(latest, at);
    }

    /// Removes an id and returns its storage slot, or `None` if the id is not in the map.
    pub(crate) fn remove(&mut self, id: &NodeId) -> Option<u32> {
        let is_it =
            |at: &u32| (self.entries.get(*at as usize)).is_some_and(|(entry_id, _)| entry_id == id);
        let (at, _) = self.index.find_entry(hash(id), is_it).ok()?.remove();
        let (_, slot) = self.entries.swap_remove(at as usize);
        if let Some((moved, _)) = self.entries.get(at as usize) {
            let was_last = |index: &u32| *index as usize == self.entries.len();
            *self.index.find_mut(hash(moved), was_last)? = at;
        }
        Some(slot)
    }
}

impl Clone for Young {
    fn clone(&self) -> Self {
        Self {
            entries: self.entries.clone(),
            index: self.index.clone(),
            recent: Default::default(),
        }
    }
}
