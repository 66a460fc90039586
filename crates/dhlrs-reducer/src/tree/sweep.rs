//! A fast path for scanning a removed subtree: the Remove that applied to one bag node usually deletes the next node
//! too.

use dhlrs_bag::NodeId;
use dhlrs_feed::EventDot;

use crate::log::causality::Causality;
use crate::tree::node::Node;
use crate::tree::{Covering, Tree};

/// A cached Remove or Clear, with two bags. The operation is known to apply to the plain children of both bags. A plain
/// bag node has no Move, Rename, Remove or Clear.
#[derive(Default)]
pub(super) struct Sweep(Option<(EventDot, [NodeId; 2])>);

impl Sweep {
    /// A Remove that applies to a plain bag node comes from an ancestor, so it also applies to the node's plain
    /// siblings and children.
    pub(super) fn after(node: &Node, covering: &Covering<'_>) -> Self {
        let remove = covering.all.last().filter(|_| !node.has_rare_events());
        Self(remove.and_then(|remove| Some((*remove, [node.parent()?, node.home.id()]))))
    }

    /// Whether the Remove kills all events of this bag node. Also returns `false` if the answer requires a full
    /// [`Covering`].
    pub(super) fn kills_all(&mut self, tree: &Tree, causality: &Causality, node: &Node) -> bool {
        let Some((dot, bags)) = &mut self.0 else {
            return false;
        };
        let parent = node
            .parent()
            .filter(|parent| bags.contains(parent) && !node.has_rare_events());
        let Some((parent, remove)) = parent.zip(tree.removes.get(dot)) else {
            return false;
        };
        if node.inside().is_some() {
            *bags = [parent, node.home.id()];
        }
        let may_kill = remove.prefix.is_empty() || node.home.begins_with(&remove.prefix);
        may_kill
            && node.events().all(|(_, rank)| {
                rank.stamp < remove.reaches_below() && causality.sees(dot, &rank.dot())
            })
    }
}
