//! The queue of scheduled events, in time order.

use dhlrs_engine::Input;
use dhlrs_path::StoreName;

use crate::network::WireId;
use crate::node::NodeIndex;

/// A scheduled event.
#[derive(Debug)]
pub(crate) enum Event {
    /// An event for a node, valid only until the node restarts.
    Node {
        node: NodeIndex,
        life: u64,
        event: NodeEvent,
    },
    Connect(WireId),
}

#[derive(Debug)]
pub(crate) enum NodeEvent {
    Input(Box<Input>),
    Wake,
    Disk(StoreName),
    OpenLog(StoreName),
    /// The node polls the broker topic that the replicas share.
    Topic,
}

#[derive(Debug)]
pub(crate) struct Due {
    pub(crate) at_ms: u64,
    pub(crate) order: u64,
    pub(crate) event: Event,
}

impl PartialEq for Due {
    fn eq(&self, other: &Self) -> bool {
        self.order == other.order
    }
}
impl Eq for Due {}
impl PartialOrd for Due {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Due {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at_ms, self.order).cmp(&(other.at_ms, other.order))
    }
}
