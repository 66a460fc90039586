//! The structured status of a process: the phase of each component, and all current problems.
//!
//! The `state` fields in [`Status`] are human-readable text. Code should use the types in this module instead.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::backlog::BacklogReport;
use crate::cluster_report::ClusterReport;
use crate::problem::{Problem, ProblemKind, Problems};
use crate::search::IndexReport;
use crate::status::{PeerStatus, Status, StoreStatus, TopicStatus};

/// The whole status of a process at one moment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The basic status: names, counters and human-readable states.
    pub status: Status,
    /// The report of each store in `status.stores`, in the same order.
    pub stores: Vec<StoreReport>,
    /// The link phase of each peer in `status.peers`, in the same order.
    pub peers: Vec<PartPhase>,
    /// The topics that the stores use.
    pub topics: Vec<(TopicStatus, PartPhase)>,
    /// The problems of all components.
    pub problems: Problems,
    /// The traffic of each peer in `status.peers`, in the same order. Empty if the node is too old to report traffic.
    pub lines: Vec<LineReport>,
    /// The radio airtime usage. `None`: the process has no radio.
    pub airtime: Option<AirtimeReport>,
    /// The size in bytes of the files that are kept only as history. `None`: the node keeps no history.
    pub history_bytes: Option<u64>,
    /// The maximum number of links. `None`: the node is too old to report this limit.
    pub links_max: Option<u64>,
    /// The maximum number of event streams. `None`: the node serves no HTTP.
    pub streams_max: Option<u64>,
    /// The protocol level of the node. `None`: the level is below 5.
    pub level: Option<u16>,
    /// The commit from which the node's binary was built, if known.
    pub commit: Option<String>,
    /// The backlogs, keyed by store name. The requesting process fills in this field from separate requests.
    #[serde(skip)]
    pub backlogs: BTreeMap<String, Vec<BacklogReport>>,
    /// The indexes of all stores. The requesting process fills in this field from a separate request.
    #[serde(skip)]
    pub indexes: Vec<IndexReport>,
    /// The principals that have rights without a line in the access file. The requesting process fills in this field.
    /// Empty if the node does not report such principals.
    #[serde(skip)]
    pub trusted: Vec<crate::access::Principal>,
}

/// The traffic with one neighbour, since the start of their link session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineReport {
    /// Whether the connection is a radio.
    pub is_slow: bool,
    /// Size in bytes of the messages that the neighbour has acknowledged.
    pub sent_bytes: u64,
    /// Size in bytes of the messages that have arrived.
    pub received_bytes: u64,
    /// Size in bytes of the messages that are queued for the link. A replica queues its backlog only a window at a
    /// time.
    pub waiting_bytes: u64,
    /// The number of bytes received so far of an incomplete blob piece.
    pub piece_bytes: u64,
    /// A counter that increases whenever the transfer of a long message or a blob piece makes progress. Beacons and
    /// pings do not increase it.
    pub advances: u64,
}

/// The bytes that a process sends by radio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AirtimeReport {
    /// The number of bytes sent in the last hour.
    pub used_bytes: u64,
    /// The maximum number of bytes that may be sent in any hour. `None`: there is no budget.
    pub budget_bytes: Option<u64>,
}

impl NodeReport {
    /// Each store with its report.
    pub fn stores(&self) -> impl Iterator<Item = (&StoreStatus, &StoreReport)> {
        self.status.stores.iter().zip(&self.stores)
    }

    /// Each peer with its traffic.
    pub fn lines(&self) -> impl Iterator<Item = (&PeerStatus, &LineReport)> {
        self.status.peers.iter().zip(&self.lines)
    }

    /// Size in bytes of the messages that wait for the radio.
    #[must_use]
    pub fn radio_waiting_bytes(&self) -> u64 {
        let slow = self.lines.iter().filter(|line| line.is_slow);
        slow.fold(0, |sum, line| sum.saturating_add(line.waiting_bytes))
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
    /// The component is starting. For example, a store is reading its log.
    Starting,
    /// The component is running, although it may still have problems.
    Running,
    /// The component is waiting for another process, such as a target, a broker or a leader.
    Waiting,
    /// A fault has stopped the component. For example, a store is fenced.
    Stopped,
}

/// The state of one store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreReport {
    /// The phase of the store itself.
    pub phase: PartPhase,
    /// The phase of each forward in [`StoreStatus::forwards`], in the same order.
    pub forwards: Vec<PartPhase>,
    /// The state of the Raft group. `None`: the store is not strong, or its member has not reported yet.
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
    /// Returns the problem that this topic has in the given phase, if any.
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
