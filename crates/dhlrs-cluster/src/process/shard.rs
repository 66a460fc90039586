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

/// The time for which a call waits, unless it is told otherwise.
pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_millis(DEFAULT_TIMEOUT_MS);
/// The pause before a call that has failed is made again.
pub(crate) const RETRY_TIME: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct Shard {
    pub(crate) member: Member,
    /// The store under the name of any member.
    pub(crate) store: StoreHandle,
}

impl Shard {
    /// The local copy now.
    pub(crate) fn copy(&self) -> Result<(Snapshot, Revision), ClusterError> {
        Ok(self.store.published()?)
    }

    /// The local copy, once it is as new as the level asks.
    pub(crate) async fn read(
        &self,
        level: ReadLevel,
        time_max: Duration,
    ) -> Result<(Snapshot, Revision), ClusterError> {
        if level == ReadLevel::Linearizable {
            // The store confirms all reads that wait at once.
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
        let message = "the local copy lacks writes of this process, and reaches no leader";
        reached.unwrap_or_else(|_| Err(ClusterError::new(ClusterErrorKind::NoLeader, message)))
    }

    /// The local copy, once it has this revision.
    pub(crate) async fn copy_at(&self, number: u64) -> Result<(Snapshot, Revision), ClusterError> {
        let look =
            |tree: &Snapshot, at: Revision| (at.number >= number).then(|| (tree.clone(), at));
        Ok(self.store.published_when(look).await?)
    }
}

/// How new the answer to a read must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReadLevel {
    /// It has every write that was acknowledged before the read began. This asks a majority.
    #[default]
    Linearizable,
    /// It has the acknowledged writes of this process, and may lack others. This asks no other member.
    Stale,
}
