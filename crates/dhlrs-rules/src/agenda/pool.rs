//! The matches of one rule, indexed by their facts.

use std::hash::BuildHasher;

use dhlrs_bag::Text;
use foldhash::fast::FixedState;
use hashbrown::HashTable;
use triomphe::Arc;

use crate::{Key, network::Slot};

/// A pool of matches that all have the same number of facts. Each match keeps its index until it is removed.
#[derive(Debug, Default)]
pub(super) struct Pool {
    /// How many facts (table slots) a match has.
    width: usize,
    /// How many timestamps a match has.
    depth: usize,
    slots: Vec<Slot>,
    stamps: Vec<u64>,
    standings: Vec<Standing>,
    free: Vec<u32>,
    by_slots: HashTable<u32>,
}

/// The state of a match.
#[derive(Clone, Debug, Default)]
pub(super) enum Standing {
    /// An unused index.
    #[default]
    Gone,
    /// The match may react, and has no reaction state. Its key is computed on demand.
    Plain {
        /// The earliest time at which the match may react.
        from: i64,
        /// The chain of rules that caused the match. `None`: no rule caused it.
        causes: Option<Arc<Vec<Text>>>,
    },
    /// The match belongs to the group of matches that share a key.
    Keyed {
        key: Key,
        /// The match's index within its group.
        at: u32,
        /// The number of failed attempts of the match's call.
        tries: u32,
    },
}

fn hash(slots: &[Slot]) -> u64 {
    FixedState::with_seed(0).hash_one(slots)
}

impl Pool {
    /// Creates an empty pool for matches with `width` facts and `depth` timestamps.
    pub(super) fn new(width: usize, depth: usize) -> Self {
        Self {
            width,
            depth,
            ..Self::default()
        }
    }

    pub(super) fn has_size(&self, width: usize, depth: usize) -> bool {
        (self.width, self.depth) == (width, depth)
    }

    pub(super) fn slots(&self, index: u32) -> &[Slot] {
        let start = index as usize * self.width;
        &self.slots[start..start + self.width]
    }

    /// Returns the change stamps of a match's facts, newest first.
    pub(super) fn stamps(&self, index: u32) -> &[u64] {
        let start = index as usize * self.depth;
        &self.stamps[start..start + self.depth]
    }

    pub(super) fn standing(&self, index: u32) -> &Standing {
        &self.standings[index as usize]
    }

    pub(super) fn standing_mut(&mut self, index: u32) -> &mut Standing {
        &mut self.standings[index as usize]
    }

    /// Adds a match whose facts changed at `stamps`, in any order.
    pub(super) fn add(
        &mut self,
        slots: &[Slot],
        stamps: impl Iterator<Item = u64>,
        standing: Standing,
    ) -> u32 {
        let index = match self.free.pop() {
            Some(index) => index,
            None => {
                self.slots.resize(self.slots.len() + self.width, 0);
                self.stamps.resize(self.stamps.len() + self.depth, 0);
                self.standings.push(Standing::Gone);
                (self.standings.len() - 1) as u32
            }
        };
        let start = index as usize * self.width;
        self.slots[start..start + self.width].copy_from_slice(slots);
        let start = index as usize * self.depth;
        let own = &mut self.stamps[start..start + self.depth];
        own.iter_mut()
            .zip(stamps)
            .for_each(|(own, stamp)| *own = stamp);
        own.sort_unstable_by(|a, b| b.cmp(a));
        self.standings[index as usize] = standing;
        let (all, width) = (&self.slots, self.width);
        let hasher = |index: &u32| hash(&all[*index as usize * width..][..width]);
        self.by_slots.insert_unique(hash(slots), index, hasher);
        index
    }

    pub(super) fn find(&self, slots: &[Slot]) -> Option<u32> {
        let is_same = |index: &u32| self.slots(*index) == slots;
        self.by_slots.find(hash(slots), is_same).copied()
    }

    pub(super) fn remove(&mut self, index: u32) {
        let hash = hash(self.slots(index));
        if let Ok(entry) = self.by_slots.find_entry(hash, |other| *other == index) {
            entry.remove();
            self.standings[index as usize] = Standing::Gone;
            self.free.push(index);
        }
    }

    /// All matches, with their states.
    pub(super) fn all(&self) -> impl Iterator<Item = (u32, &Standing)> {
        let all = (0..).zip(&self.standings);
        all.filter(|(_, standing)| !matches!(standing, Standing::Gone))
    }
}
