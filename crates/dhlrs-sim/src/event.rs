//! What will happen, in the order in which it will.

use dhlrs_engine::port::Input;
use dhlrs_path::StoreName;

use crate::network::WireId;
use crate::node::NodeIndex;

/// Something that will happen.
#[derive(Debug)]
pub(crate) enum Event {
    /// An event for one life of a node.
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
    /// It looks at the topic in which replicas meet.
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
