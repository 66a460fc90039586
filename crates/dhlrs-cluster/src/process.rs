//! The state that the tasks and the primitives of one process share.

pub(crate) mod claims;
pub(crate) mod cleanup;
pub(crate) mod phase;
pub(crate) mod requeue;
pub(crate) mod session;
pub(crate) mod shard;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use dhlrs_node::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_raft::Member;
use dhlrs_wire::{Problem, ProblemKind};
use tokio::sync::watch;

use crate::config::reporter::Reporter;
use crate::error::ClusterError;
use crate::layout::locks::session_of;
use crate::mutex::lock;
use crate::process::claims::Claims;
use crate::process::phase::Phase;
use crate::process::session::Session;
use crate::process::shard::Shard;

/// The maximum number of problems of one kind that the primitives show in the status.
const PROBLEMS_MAX: usize = 16;

pub(crate) struct Process {
    /// The name of the cluster.
    pub(crate) name: String,
    pub(crate) node_name: NodeName,
    pub(crate) key: PublicKey,
    /// The key of the other secret. `None`: the secret is not being rotated.
    pub(crate) other_key: Option<PublicKey>,
    pub(crate) session_timeout: Duration,
    pub(crate) drain_timeout: Duration,
    pub(crate) is_isolated: bool,
    /// The cluster's own store. It holds everything except the keys of sharded maps.
    pub(crate) first: Shard,
    pub(crate) further: Vec<Shard>,
    /// The URL at which this process listens. `None`: the process is not listening yet.
    pub(crate) address: watch::Sender<Option<String>>,
    /// The cluster session. `None`: the session was lost, and the next session is not acknowledged yet.
    pub(crate) session: watch::Sender<Option<Session>>,
    /// The types of actors that this process may run.
    pub(crate) offers: watch::Sender<BTreeSet<&'static str>>,
    pub(crate) claims: Claims,
    pub(crate) turns: dhlrs_node::UpdateQueues,
    pub(crate) reporter: Reporter,
    /// The problems of the primitives, for the status.
    pub(crate) problems: Mutex<Vec<Problem>>,
    /// The paths of the maps that were searched for both plain and sharded keys.
    pub(crate) searched_maps: Mutex<BTreeSet<String>>,
    pub(crate) phase: watch::Sender<Phase>,
    /// Why this process has left the cluster. `None`: the process is still a member.
    pub(crate) ended: watch::Sender<Option<ClusterError>>,
}

impl Process {
    pub(crate) fn member(&self) -> &Member {
        &self.first.member
    }

    pub(crate) fn shards(&self) -> impl Iterator<Item = &Shard> {
        std::iter::once(&self.first).chain(&self.further)
    }

    /// The shard at this index, or the first shard if the index is out of range.
    pub(crate) fn shard(&self, place: usize) -> &Shard {
        self.shards().nth(place).unwrap_or(&self.first)
    }

    /// Whether this member has yet to catch up with the cluster's rights. It admits no listed key until then.
    pub(crate) fn awaits_rights(&self) -> bool {
        self.first.store.node().awaits_rights()
    }

    pub(crate) fn warn(&self, problem: &str) {
        self.reporter.warn(&format!("{}: {problem}", self.name));
    }

    /// Replaces the problems of one kind.
    pub(crate) fn show_problems(&self, kind: ProblemKind, present: impl Iterator<Item = Problem>) {
        let mut problems = lock(&self.problems);
        problems.retain(|problem| problem.kind != kind);
        problems.extend(present.take(PROBLEMS_MAX));
        problems.sort_by_key(|problem| problem.kind.name());
    }

    /// Whether the claim with this label belongs to the current session.
    pub(crate) fn has_made(&self, claim: &str) -> bool {
        self.session
            .borrow()
            .as_ref()
            .is_some_and(|session| session_of(claim) == Some(&session.label))
    }

    pub(crate) fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Fails if the process has reached this shutdown phase. The error is delayed until the process has left the
    /// cluster, because an earlier error could make the program exit too soon.
    pub(crate) async fn refuse_from(&self, phase: Phase) -> Result<(), ClusterError> {
        if self.phase() >= phase {
            self.ended().await;
        }
        self.check_open()
    }

    /// Notes why this process leaves the cluster. Only the first reason is kept.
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
