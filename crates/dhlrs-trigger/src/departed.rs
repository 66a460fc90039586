//! Nodes that were removed together with an ancestor, and so have no `Change` of their own.

use dhlrs_bag::{Change, ChangeKind, NodeId};
use dhlrs_path::DEPTH_MAX;
use serde::{Deserialize, Serialize};

use crate::reach::loses_children;

/// The maximum number of nodes recorded for one revision. If a revision removes more nodes, no nodes are recorded.
pub const DEPARTED_NODES_MAX: usize = 262_144;

/// Records the descendants of the bags that one revision removed, with the parent of each descendant. A change reports
/// only the removed bag. This record is needed to tell whether a subscribed node was inside that bag.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departed {
    nodes: Vec<(NodeId, NodeId)>,
    is_incomplete: bool,
}

impl Departed {
    /// Records a removed node and its parent bag, which may have been removed too.
    pub fn push(&mut self, node: NodeId, bag: NodeId) {
        if self.nodes.len() >= DEPARTED_NODES_MAX {
            self.nodes = Vec::new();
            self.is_incomplete = true;
        }
        if !self.is_incomplete {
            self.nodes.push((node, bag));
        }
    }

    /// Returns whether no nodes were removed together with an ancestor.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty() && !self.is_incomplete
    }

    /// Returns whether there were too many removed nodes to record.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    pub(crate) fn sort(&mut self) {
        self.nodes.sort_unstable();
        self.nodes.shrink_to_fit();
    }

    pub(crate) fn bytes(&self) -> usize {
        self.nodes.len() * size_of::<(NodeId, NodeId)>()
    }

    /// Returns the ancestors that a node had before this change, if this change removed the node.
    pub(crate) fn around(&self, id: NodeId, change: &Change) -> Option<Vec<NodeId>> {
        if change.kind != ChangeKind::Remove && !loses_children(change) {
            return None;
        }
        let mut around = Vec::new();
        let mut at = id;
        for _ in 0..DEPTH_MAX {
            let place = self.nodes.binary_search_by_key(&at, |(node, _)| *node);
            let (_, bag) = self.nodes.get(place.ok()?)?;
            around.push(*bag);
            if *bag == change.id {
                around.extend(&change.ancestors);
                return Some(around);
            }
            at = *bag;
        }
        None
    }
}
