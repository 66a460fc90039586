//! The state that the tasks and the primitives of one process share.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dhlrs_node::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_raft::Member;
use tokio::sync::watch;

use crate::actor::host::Hosts;
use crate::claims::Claims;
use crate::error::ClusterError;
use crate::session::Session;
use crate::shard::Shard;
use crate::status::Reporter;

pub(crate) struct Process {
    /// The name of the cluster.
    pub(crate) name: String,
    pub(crate) node_name: NodeName,
    pub(crate) key: PublicKey,
    pub(crate) session_timeout: Duration,
    pub(crate) drain_timeout: Duration,
    /// The cluster's own store. It holds all but the keys of sharded maps.
    pub(crate) first: Shard,
    pub(crate) further: Vec<Shard>,
    /// The URL at which this process listens. `None`: it does not listen yet.
    pub(crate) address: watch::Sender<Option<String>>,
    /// The cluster session. `None`: it is lost, and the next one is not acknowledged yet.
    pub(crate) session: watch::Sender<Option<Session>>,
    /// The types of actors that this process may run.
    pub(crate) offers: watch::Sender<BTreeSet<&'static str>>,
    pub(crate) claims: Claims,
    pub(crate) hosts: Hosts,
    pub(crate) reporter: Reporter,
    /// Why this process has left the cluster. `None`: it is a member.
    pub(crate) ended: watch::Sender<Option<ClusterError>>,
}

impl Process {
    pub(crate) fn member(&self) -> &Member {
        &self.first.member
    }

    pub(crate) fn shards(&self) -> impl Iterator<Item = &Shard> {
        std::iter::once(&self.first).chain(&self.further)
    }

    /// The shard at this place; the first one for a place that the cluster lacks.
    pub(crate) fn shard(&self, place: usize) -> &Shard {
        self.shards().nth(place).unwrap_or(&self.first)
    }

    pub(crate) fn warn(&self, problem: &str) {
        self.reporter
            .report(&format!("{}: {problem}", self.name), true);
    }

    /// Notes why this process leaves the cluster. The first reason counts.
    pub(crate) fn end(&self, why: ClusterError) {
        self.ended.send_modify(|ended| _ = ended.get_or_insert(why));
    }

    pub(crate) fn check_open(&self) -> Result<(), ClusterError> {
        self.ended
            .borrow()
            .as_ref()
            .map_or(Ok(()), |_| Err(ClusterError::closed()))
    }

    pub(crate) async fn ended(&self) -> ClusterError {
        let mut ended = self.ended.subscribe();
        let why = ended.wait_for(Option::is_some).await.ok();
        why.and_then(|why| why.clone())
            .unwrap_or_else(ClusterError::closed)
    }
}

/// Locks a mutex whose content is whole whenever a panic could come.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
