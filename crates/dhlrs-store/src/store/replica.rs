//! The calls that only concern a replica.

use dhlrs_store_replica::{OldReplica, ReplicaView};
use dhlrs_wire::FeedsStatus;

use crate::kinds::Kind;
use crate::store::Store;

impl Store {
    /// Returns the store's feeds, grants, drafts and peers.
    #[must_use]
    pub fn replica(&self) -> ReplicaView<'_> {
        self.kind.view(&self.state, &self.serving.neighbours)
    }

    /// Returns a hash of a replica's visible tree, and of the events that the replica has applied. Replicas with the
    /// same events have the same hash. `None`: the store is not replicated. `O(feeds)`, and some microseconds for each
    /// bag node that has changed since the last call.
    pub fn state_hash(&mut self) -> Option<[u8; 32]> {
        match &mut self.kind {
            Kind::Replicated(replicated) => Some(replicated.replica.state_hash()),
            _ => None,
        }
    }

    /// Returns the status of a replica without rows, and with zeros for the state hash. `None`: the store is not an
    /// open replica.
    pub fn replica_totals(&mut self) -> Option<FeedsStatus> {
        match &mut self.kind {
            Kind::Replicated(own) if self.state.is_open() => {
                Some(own.totals(&self.state, &self.serving.neighbours))
            }
            _ => None,
        }
    }

    /// Passes an open replica its old replicas, oldest first. The comparison starts as soon as the replica has caught
    /// up with a peer.
    pub fn rejoin_from(&mut self, old_replicas: Vec<OldReplica>) {
        if let Kind::Replicated(replicated) = &mut self.kind {
            replicated.rejoin_from(old_replicas);
        }
    }
}
