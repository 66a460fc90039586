//! The status of a process as data: the phase of each part, and the problems of all.
//!
//! The `state` of a part in [`Status`] is a sentence for people. Code reads the types here.

use serde::{Deserialize, Serialize};

use crate::cluster_report::ClusterReport;
use crate::problem::{Problem, ProblemKind, Problems};
use crate::status::{PeerStatus, Status, StoreStatus, TopicStatus};

/// The whole status of a process at one moment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The names, figures and sentences.
    pub status: Status,
    /// One item for each of `status.stores`.
    pub stores: Vec<StoreReport>,
    /// One item for each of `status.peers`.
    pub peers: Vec<PartPhase>,
    /// The topics that the stores use.
    pub topics: Vec<(TopicStatus, PartPhase)>,
    /// The problems of all parts.
    pub problems: Problems,
}

impl NodeReport {
    /// Each store with its report.
    pub fn stores(&self) -> impl Iterator<Item = (&StoreStatus, &StoreReport)> {
        self.status.stores.iter().zip(&self.stores)
    }

    /// Each peer with the phase of its link.
    pub fn peers(&self) -> impl Iterator<Item = (&PeerStatus, PartPhase)> {
        self.status.peers.iter().zip(self.peers.iter().copied())
    }
}

/// The state of a store, forward, topic or link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PartPhase {
    /// It prepares its work, as a store that reads its log.
    Starting,
    /// It works. It may still have problems.
    Running,
    /// It needs another process, such as a target, a broker or a leader.
    Waiting,
    /// A fault has ended its work, as in a fenced store.
    Stopped,
}

/// The state of one store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreReport {
    /// The phase of the store itself.
    pub phase: PartPhase,
    /// One item for each of [`StoreStatus::forwards`].
    pub forwards: Vec<PartPhase>,
    /// `None`: the store is not strong, or its member has not reported yet.
    pub cluster: Option<ClusterReport>,
}

impl StoreReport {
    /// Whether the store serves all requests of its kind.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.phase == PartPhase::Running
    }
}

impl TopicStatus {
    /// The problem of this topic in a phase. `None`: it has none.
    #[doc(hidden)]
    #[must_use]
    pub fn problem(&self, phase: PartPhase) -> Option<Problem> {
        let kind = match phase {
            PartPhase::Starting | PartPhase::Running => return None,
            PartPhase::Waiting => ProblemKind::TopicWaiting,
            PartPhase::Stopped => ProblemKind::TopicStopped,
        };
        Some(Problem::new(kind, format!("{}: {}", self.url, self.state)).in_store(&self.store))
    }
}
