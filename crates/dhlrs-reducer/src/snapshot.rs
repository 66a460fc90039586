//! Copies of a reducer for long reads in other threads. They share their memory with the original.

use crate::Reducer;
use crate::log::tail::Branch;
use crate::tree::world::World;

#[doc(hidden)]
impl Reducer {
    /// Returns the number of known bag nodes and stored events. The cost of a read is at most proportional to this
    /// number. O(feeds).
    #[must_use]
    pub fn size(&self) -> u64 {
        self.head.tree.nodes.len() as u64 + self.tail.values().map(Branch::len).sum::<u64>()
    }

    /// Returns a copy with the events, their validation results and the checkpoints, but without
    /// the current tree. Costs one pointer per block of events and per page of the compacted snapshot.
    #[must_use]
    pub fn snapshot_of_history(&self) -> Self {
        let mut copy = Self::of(self.is_rooted, World::new(), self.base_control.clone());
        copy.base = self.base.clone();
        copy.base_before.clone_from(&self.base_before);
        copy.control = self.control.clone();
        copy.retains_all = self.retains_all;
        copy.tail = self.tail.clone();
        copy.head.feeds = self.head.feeds.clone();
        copy.head.tree.moves = self.head.tree.moves.clone();
        copy.merged.policies = self.policies().clone();
        copy
    }

    /// Like [`Reducer::snapshot_of_history`], and with the causal history, which [`Reducer::branch_at`] needs.
    #[must_use]
    pub fn snapshot_of_past(&self) -> Self {
        let mut copy = self.snapshot_of_history();
        copy.head.causality = self.head.causality.clone();
        copy
    }

    /// Returns a copy with the current tree, but without events. Costs a pointer for each page of bag nodes.
    #[must_use]
    pub fn snapshot_of_tree(&self) -> Self {
        let mut copy = Self::of(self.is_rooted, World::new(), self.control.clone());
        copy.head = self.head.clone();
        copy.merged = self.merged.clone();
        copy
    }

    /// Makes this copy unpack events privately. Otherwise the unpacked events would stay in the original reducer's
    /// memory after the copy is dropped. O(blocks).
    #[must_use]
    pub fn detached(mut self) -> Self {
        self.tail.values_mut().for_each(Branch::detach);
        self
    }
}
