//! One strong store of a cluster, with the Raft member that drives it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_bag::Snapshot;
use dhlrs_node::{DEFAULT_TIMEOUT_MS, StoreHandle};
use dhlrs_path::Path;
use dhlrs_raft::Member;
use dhlrs_wire::{Revision, View};
use tokio::time::timeout;

use crate::error::{ClusterError, ClusterErrorKind};

/// The default timeout of a call.
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_millis(DEFAULT_TIMEOUT_MS);
/// The pause before a failed call is retried.
pub(crate) const RETRY_TIME: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct Shard {
    pub(crate) member: Member,
    /// A handle that addresses the store at any member.
    pub(crate) store: StoreHandle,
}

impl Shard {
    /// Returns the current state of the local replica.
    pub(crate) fn copy(&self) -> Result<(Snapshot, Revision), ClusterError> {
        Ok(self.store.published()?)
    }

    /// Returns the local replica, once it is as fresh as the read level requires.
    pub(crate) async fn read(
        &self,
        level: ReadLevel,
        time_max: Duration,
    ) -> Result<(Snapshot, Revision), ClusterError> {
        if level == ReadLevel::Linearizable {
            // The store confirms all pending reads together.
            self.store
                .get(Path::ROOT)
                .view(View::Stored)
                .timeout(time_max)
                .await?;
            return self.copy();
        }
        let written = self
            .store
            .acknowledged_revision()
            .map_or(0, |own| own.load(Ordering::Relaxed));
        let (tree, revision) = self.copy()?;
        if revision.number >= written {
            return Ok((tree, revision));
        }
        let reached = timeout(time_max, self.copy_at(written)).await;
        let message = "the local replica has not caught up with this process's own writes, and cannot reach a leader";
        reached.unwrap_or_else(|_| Err(ClusterError::new(ClusterErrorKind::NoLeader, message)))
    }

    /// Returns the local replica, once it has reached this revision.
    pub(crate) async fn copy_at(&self, number: u64) -> Result<(Snapshot, Revision), ClusterError> {
        let look =
            |tree: &Snapshot, at: Revision| (at.number >= number).then(|| (tree.clone(), at));
        Ok(self.store.published_when(look).await?)
    }
}

/// The consistency level of a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReadLevel {
    /// The read sees every write that was acknowledged before it began. This requires a round trip to a quorum.
    #[default]
    Linearizable,
    /// The read sees this process's acknowledged writes, but may miss the writes of other processes. The read contacts
    /// no other member.
    Stale,
}
