//! The status that a process reports.

use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreAddress};
use serde::{Deserialize, Serialize};

use crate::revision::Revision;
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
