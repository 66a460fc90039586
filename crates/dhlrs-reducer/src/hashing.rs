//! The computation of the state hash in another thread, while the reducer continues.

use crate::tree::state_hash::Sum;
use crate::{Reducer, StateHash};

/// The hashes of a reducer's bag nodes, lent to another thread for updating.
#[doc(hidden)]
#[derive(Debug)]
pub struct LentHashes(Sum);

#[doc(hidden)]
impl Reducer {
    /// The number of bag nodes that [`Reducer::state_hash`] would have to hash.
    #[must_use]
    pub fn unhashed_nodes(&self) -> usize {
        self.sum.stale_len().unwrap_or(self.head.tree.nodes.len())
    }

    /// Returns a function that computes the current [`Reducer::state_hash`]. Pass the hashes that the function returns
    /// to [`Reducer::return_hashes`] before the next call.
    pub fn lend_hashes(
        &mut self,
    ) -> impl FnOnce() -> (StateHash, LentHashes) + Send + Sync + use<> {
        let mut copy = self.snapshot_of_tree();
        copy.sum = self.sum.lend();
        move || (copy.state_hash(), LentHashes(copy.sum))
    }

    /// Restores the lent hashes, so that the next state hash only has to process the changes made in the meantime.
    pub fn return_hashes(&mut self, hashes: LentHashes) {
        self.sum.take_back(hashes.0);
    }
}
