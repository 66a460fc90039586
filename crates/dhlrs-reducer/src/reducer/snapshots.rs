//! The reducer's interface for copies: images, earlier states, and snapshots for long reads in other threads. A copy
//! shares its memory with the original.

use dhlrs_clock::Stamp;

use crate::log::tail::Branch;
use crate::tree::state_hash::Sum;
use crate::tree::world::World;
use crate::{ConflictIndex, Reducer, ReducerImage, StateHash};

/// The hashes of a reducer's bag nodes, lent to another thread for updating.
#[doc(hidden)]
#[derive(Debug)]
pub struct LentHashes(Sum);

impl Reducer {
    /// Captures the whole state of the reducer. [`ReducerReader`](crate::ReducerReader) can restore an equal reducer.
    ///
    /// Copies neither bag nodes nor events: the image and the reducer share them, copy-on-write per page. Costs O(bag
    /// nodes / 21 + stored events / 64), plus a copy of the Removes, Moves and dependencies that are remembered.
    /// Encoding comes later, and packs only the events that no earlier image has packed.
    #[must_use]
    pub fn image(&self) -> ReducerImage {
        ReducerImage::of(self)
    }

    /// Returns the reducer as of `stamp`, built from the locally applied events with timestamps up to `stamp`. Forks
    /// and feed closures that became known later still apply.
    ///
    /// Returns `None` if an event later than `stamp` has been compacted, because the required history is gone. Costs a
    /// copy of the compacted snapshot, plus applying all stored events up to `stamp`.
    #[must_use]
    pub fn at(&self, stamp: Stamp) -> Option<Self> {
        let base = &self.compactor.base;
        if base.greatest > stamp {
            return None;
        }
        let mut past = Self::of(self.log.is_rooted, base.clone(), self.log.control.clone());
        past.compactor.retains_all = self.compactor.retains_all;
        past.set_policies(self.policies().clone());
        (past.compactor.base_control).clone_from(&self.compactor.base_control);
        past.log.tail = self.history().replay_upto(stamp, &mut past.head);
        past.scheduler.released = past.head.reduced();
        past.derived.settle(&mut past.head);
        Some(past)
    }
}

#[doc(hidden)]
impl Reducer {
    /// Returns the number of known bag nodes and stored events. The cost of a read is at most proportional to this
    /// number. O(feeds).
    #[must_use]
    pub fn size(&self) -> u64 {
        self.head.tree.nodes.len() as u64 + self.log.tail.values().map(Branch::len).sum::<u64>()
    }

    /// Returns a copy with the events, their validation results and the checkpoints, but without
    /// the current tree. Costs one pointer per block of events and per page of the compacted snapshot.
    #[must_use]
    pub fn snapshot_of_history(&self) -> Self {
        let Self { log, compactor, .. } = self;
        let mut copy = Self::of(log.is_rooted, World::new(), compactor.base_control.clone());
        copy.compactor.base = compactor.base.clone();
        copy.compactor.base_before = compactor.base_before.clone();
        copy.compactor.retains_all = compactor.retains_all;
        copy.log.control = log.control.clone();
        copy.log.tail = log.tail.clone();
        copy.head.feeds = self.head.feeds.clone();
        copy.head.tree.moves = self.head.tree.moves.clone();
        copy.derived.merged.policies = self.policies().clone();
        copy
    }

    /// Like [`Reducer::snapshot_of_history`], and with the causal history, which `EventHistory::branch_at` needs.
    #[must_use]
    pub fn snapshot_of_past(&self) -> Self {
        let mut copy = self.snapshot_of_history();
        copy.head.causality = self.head.causality.clone();
        copy
    }

    /// Returns a copy of the reducer without its trees, for the logs of [`Reducer::history`].
    #[must_use]
    pub fn snapshot_of_events(&self) -> Self {
        let mut copy = self.snapshot_of_history().detached();
        copy.compactor.base = World::new();
        copy.compactor.base_before = None;
        copy
    }

    /// Returns a copy with the current tree, but without events. Costs a pointer for each page of bag nodes.
    #[must_use]
    pub fn snapshot_of_tree(&self) -> Self {
        let mut copy = Self::of(self.log.is_rooted, World::new(), self.log.control.clone());
        copy.head = self.head.clone();
        copy.derived.merged = self.derived.merged.clone();
        copy
    }

    /// Makes this copy unpack events privately. Otherwise the unpacked events would stay in the original reducer's
    /// memory after the copy is dropped. O(blocks).
    #[must_use]
    pub fn detached(mut self) -> Self {
        self.log.tail.values_mut().for_each(Branch::detach);
        self
    }

    /// The number of bag nodes that [`Reducer::state_hash`] would have to hash.
    #[must_use]
    pub fn unhashed_nodes(&self) -> usize {
        let stale = self.derived.sum.stale_len();
        stale.unwrap_or(self.head.tree.nodes.len())
    }

    /// Returns a function that computes the current [`Reducer::state_hash`]. Pass the hashes that the function returns
    /// to [`Reducer::return_hashes`] before the next call.
    pub fn lend_hashes(
        &mut self,
    ) -> impl FnOnce() -> (StateHash, LentHashes) + Send + Sync + use<> {
        let mut copy = self.snapshot_of_tree();
        copy.derived.sum = self.derived.sum.lend();
        move || (copy.state_hash(), LentHashes(copy.derived.sum))
    }

    /// Restores the lent hashes, so that the next state hash only has to process the changes made in the meantime.
    pub fn return_hashes(&mut self, hashes: LentHashes) {
        self.derived.sum.take_back(hashes.0);
    }

    /// Returns a copy with the current tree and with the index, for another thread. Pass the copy's
    /// [`Reducer::into_conflict_index`] to [`Reducer::return_conflict_index`] before the next call.
    #[must_use]
    pub fn lend_conflict_index(&mut self) -> Self {
        let mut copy = self.snapshot_of_tree();
        copy.derived.conflicts = self.derived.conflicts.lend();
        copy
    }

    #[must_use]
    pub fn into_conflict_index(self) -> ConflictIndex {
        self.derived.conflicts
    }

    /// Takes back a lent index, unless the tree was rebuilt in the meantime.
    pub fn return_conflict_index(&mut self, index: ConflictIndex) {
        let nodes = self.head.tree.nodes.len();
        self.derived.conflicts.take_back(index, nodes);
    }
}
