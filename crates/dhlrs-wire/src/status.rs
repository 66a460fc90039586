//! The status that a process reports: the phase of each component, and all current problems.
//!
//! The `state` fields are text for people. Code uses the phases.

use dhlrs_bag::Timestamp;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreAddress};
use serde::{Deserialize, Serialize};

use crate::access::Principal;
use crate::backlog::BacklogReport;
use crate::cluster_report::ClusterReport;
use crate::problem::{Problem, ProblemKind, Problems};
use crate::revision::Revision;
use crate::search::IndexReport;
use crate::source::SourceReport;
use crate::text;

/// The state of one process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The node name of the process.
    #[serde(with = "text")]
    pub node: NodeName,
    /// The public key of the process.
    pub key: PublicKey,
    /// The program's version.
    pub version: String,
    /// The version of the protocol between nodes.
    pub protocol: u16,
    /// The commit from which the program was built, if known.
    pub commit: Option<String>,
    /// The URLs at which the process listens.
    pub listen: Vec<String>,
    /// The URL schemes of the process's transports.
    pub transports: Vec<String>,
    /// The status of each store of the process.
    pub stores: Vec<StoreStatus>,
    /// The directly connected processes.
    pub peers: Vec<PeerStatus>,
    /// The nodes that are reachable through the peers.
    pub routes: Vec<RouteStatus>,
    /// The number of incoming frames refused for any reason since startup.
    pub refused_frames: u64,
    /// The broker topics that the stores use.
    pub topics: Vec<TopicStatus>,
    /// The problems of all components. Empty unless the request asks for details.
    pub problems: Problems,
    /// The radio airtime usage. `None`: the process has no radio.
    pub airtime: Option<AirtimeReport>,
    /// The size in bytes of the files that are kept only as history. `None`: there are none, and no user has asked for any.
    pub history_bytes: Option<u64>,
    /// The maximum number of links.
    pub links_max: u64,
    /// The maximum number of event streams. `None`: the node serves no HTTP.
    pub streams_max: Option<u64>,
    /// The number of stores of templates that `stores` omits, because there are too many.
    pub unlisted_stores: u64,
    /// The principals that have rights without a line in the access file. Only an admin may learn them, so the requesting
    /// process fills in this field.
    #[serde(skip)]
    pub trusted: Vec<Principal>,
}

impl Status {
    /// Size in bytes of the messages that wait for the radio.
    #[must_use]
    pub fn radio_waiting_bytes(&self) -> u64 {
        let slow = self.peers.iter().filter(|peer| peer.traffic.is_slow);
        slow.fold(0, |sum, peer| {
            sum.saturating_add(peer.traffic.waiting_bytes)
        })
    }
}

/// The state of a store, forward, topic or link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PartPhase {
    /// The component is starting. For example, a store is reading its log.
    #[default]
    Starting,
    /// The component is running, although it may still have problems.
    Running,
    /// The component is waiting for another process, such as a target, a broker or a leader.
    Waiting,
    /// A fault has stopped the component. For example, a store is fenced.
    Stopped,
    /// A saved forward or topic sends nothing, because the start has omitted its option.
    Paused,
}

/// The state of one store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoreStatus {
    /// The store's name in this process.
    pub name: String,
    /// The kind of the store, such as `owned`.
    pub authority: String,
    /// `open`, `opening`, or `fenced: ` followed by the reason why the store rejects writes.
    pub state: String,
    /// The store's current revision.
    pub revision: Revision,
    /// The oldest revision that a watch can begin at.
    pub oldest: u64,
    /// The number of bag nodes, excluding the root.
    pub nodes: u64,
    /// Whether the store's data survives a restart of the process. `false` while the log cannot be written.
    pub durable: bool,
    /// The number of open request sessions.
    pub sessions: u64,
    /// The number of open watches.
    pub watches: u64,
    /// The forwards whose source is this store.
    pub forwards: Vec<ForwardStatus>,
    /// The phase of the store itself.
    pub phase: PartPhase,
    /// The state of the Raft group. `None`: the store is not strong, or its member has not reported yet.
    pub cluster: Option<ClusterReport>,
    /// The backlog of each forward, and then of each publication. Empty unless the request asks for details.
    pub backlogs: Vec<BacklogReport>,
    /// The forwards into this store. Empty unless the request asks for details.
    pub sources: Vec<SourceReport>,
    /// The indexes of the store. Empty unless the request asks for details.
    pub indexes: Vec<IndexReport>,
    /// At the root-key node, the names of up to 32 authors for which the next compaction waits. An author whose name is
    /// unknown has its key. Empty unless the request asks for details.
    pub delaying_compaction: Vec<String>,
    /// The number of open conflicts of a replica. `None`: they were not counted.
    pub conflicts: Option<u64>,
    /// How far back the history reaches at this node. `None`: the store is replicated or in memory, or has just started.
    pub history: Option<HistoryStart>,
}

/// The oldest state in the history of a store. The history has the changes after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryStart {
    /// The revision of the state. 0: the history begins with the store.
    pub revision: u64,
    /// The time from which the history has the changes, in ms since 1970.
    pub wall_ms: u64,
}

impl StoreStatus {
    /// Whether the store serves all requests of its kind.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.phase == PartPhase::Running
    }
}

/// The state of one durable forward.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ForwardStatus {
    /// The pattern of the forwarded bag nodes.
    pub pattern: String,
    /// The address of the target store.
    #[serde(with = "text")]
    pub store: StoreAddress,
    /// The revision up to which the target has answered every change.
    pub revision: u64,
    /// The number of messages that were refused and skipped.
    pub refused: u64,
    /// `running`, or the reason why the forward is not running.
    pub state: String,
    /// The phase of the forward.
    pub phase: PartPhase,
}

/// The state of one topic that a store uses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TopicStatus {
    /// The store's name in this process.
    pub store: String,
    /// The pattern of the bag nodes that the topic covers.
    pub pattern: String,
    /// The URL of the topic.
    pub url: String,
    /// `publish` if changes are sent to the topic, or `consume` if commands are read from it.
    pub used_for: String,
    /// `running`, or the reason why publishing or consuming is not running.
    pub state: String,
    /// The topic position of the newest record that was acknowledged or executed. Empty if there is no such record.
    pub position: String,
    /// The number of revisions not yet published. Always 0 for a consumed topic.
    pub waiting: u64,
    /// The number of commands refused since startup.
    pub refused: u64,
    /// The phase of publishing or consuming.
    pub phase: PartPhase,
    /// The counts of a topic at an MQTT broker. `None`: the topic is of another kind.
    pub counts: Option<MessageCounts>,
}

impl TopicStatus {
    /// Returns the problem that this topic has, if any.
    #[doc(hidden)]
    #[must_use]
    pub fn problem(&self) -> Option<Problem> {
        let kind = match self.phase {
            PartPhase::Starting | PartPhase::Running => return None,
            PartPhase::Waiting => ProblemKind::TopicWaiting,
            PartPhase::Stopped => ProblemKind::TopicStopped,
            PartPhase::Paused => ProblemKind::TopicPaused,
        };
        Some(Problem::new(kind, format!("{}: {}", self.url, self.state)).in_store(&self.store))
    }
}

/// The messages of a topic at an MQTT broker since the start of the node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageCounts {
    /// The number of messages received or sent.
    pub messages: u64,
    /// The number of messages that the broker has sent again.
    pub repeats: u64,
    /// When the last message arrived that was not a retained replay. `None`: none has.
    pub last: Option<Timestamp>,
    /// The terms of the last connection. `None`: the broker has granted no subscription, or the topic is published.
    pub granted: Option<BrokerGrant>,
}

/// The terms on which an MQTT broker serves a subscription.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerGrant {
    /// The highest QoS of a message.
    pub qos: u8,
    /// The time in seconds for which the broker keeps the session of the absent node.
    pub session_s: u64,
    /// The number of retained messages that the broker has replayed.
    pub replayed: u64,
}

/// The state of one link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// The peer's name.
    #[serde(with = "text")]
    pub node: NodeName,
    /// The peer's public key.
    pub key: PublicKey,
    /// `connected` or `lost`.
    pub state: String,
    /// The number of messages sent and not yet acknowledged.
    pub in_flight: u64,
    /// `Running` if the peer is connected, and `Waiting` while its session waits for a connection.
    pub phase: PartPhase,
    /// The traffic with the peer.
    pub traffic: LineReport,
}

/// The traffic with one neighbour, since the start of their link session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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

/// The route to one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RouteStatus {
    /// The name of the destination process.
    #[serde(with = "text")]
    pub node: NodeName,
    /// The neighbour that is the next hop.
    #[serde(with = "text")]
    pub via: NodeName,
    /// The number of processes on the route, including the neighbour.
    pub hops: u8,
}
