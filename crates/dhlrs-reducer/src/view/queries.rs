//! Queries about the current tree: the visible position of a bag node, its content, and its creation path.

use std::borrow::Cow;

use dhlrs_bag::{Attributes, BagNode, Label, Name, NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, HomePath, HomePathError, OrderKey, TreeOp};
use dhlrs_policy::{CONFLICT_ATTRIBUTE, MergedValue, lowers_share};

use crate::log::knowledge::has_unknown_move;
use crate::tree::node::Node;
use crate::tree::shares::share_label;
use crate::tree::world::World;
use crate::view::derived_state::DerivedState;
use crate::view::lost_texts::LostTexts;
use crate::view::merged_values::MergedValues;
use crate::{Logged, ViewChanges};

/// The current tree of a replica, with its merged values.
#[derive(Clone, Copy, Debug)]
pub struct TreeView<'a> {
    pub(crate) head: &'a World,
    pub(crate) merged: &'a MergedValues,
}

impl<'a> TreeView<'a> {
    pub(crate) const fn new(head: &'a World, derived: &'a DerivedState) -> Self {
        let merged = &derived.merged;
        Self { head, merged }
    }

    /// The children of a bag, in their order.
    pub fn children(self, id: NodeId) -> impl DoubleEndedIterator<Item = NodeId> + 'a {
        self.head.tree.children(id)
    }

    /// Returns the visible scalar of a bag node, or `None` if the node is a bag or is not alive.
    #[must_use]
    pub fn value(self, id: NodeId) -> Option<&'a Value> {
        self.value_of(self.head.node(id)?)
    }

    pub(crate) fn value_of(self, node: &'a Node) -> Option<&'a Value> {
        match node.shares() {
            Some(_) => self.merged_value(node).map(|merged| &merged.value),
            None => self.head.tree.value_of(&self.head.causality, node),
        }
    }

    /// Returns the merged value of a bag node, or `None` if the node has no shares or its other children hide the
    /// value.
    pub(crate) fn merged_value(self, node: &Node) -> Option<&'a MergedValue> {
        let merged = node
            .shares()
            .and_then(|_| self.merged.get(node.home.id()))?;
        (!merged.is_hidden).then_some(&merged.shown)
    }

    /// The visible attributes of a bag node. The root can have attributes too.
    #[must_use]
    pub fn attributes(self, id: NodeId) -> Attributes {
        let node = self.head.node(id);
        node.map_or_else(Attributes::new, |node| self.attributes_of(node))
    }

    pub(crate) fn attributes_of(self, node: &Node) -> Attributes {
        let mut attributes = self.head.tree.attributes_of(&self.head.causality, node);
        if let Some(values) = self.merged_value(node).and_then(|merged| merged.conflict)
            && let Ok(name) = Name::new(CONFLICT_ATTRIBUTE)
        {
            attributes.insert(name, Value::Int(values.try_into().unwrap_or(i64::MAX)));
        }
        attributes
    }

    /// Returns the live writes of a cell, with the winner last. A write is live if no other write has seen it and no
    /// Remove has deleted it. Multiple live writes are concurrent, and are called siblings.
    #[must_use]
    pub fn siblings(self, id: NodeId, cell: &Cell) -> Vec<(Logged, Value)> {
        let writes = self.head.concurrent_writes(id, cell);
        let writes = writes.into_iter();
        writes.map(|(rank, value)| (rank.into(), value)).collect()
    }

    /// The creation path of a bag node; `None` if the bag node is not known.
    #[must_use]
    pub fn home(self, id: NodeId) -> Option<&'a HomePath> {
        self.head.node(id).map(|node| &node.home)
    }

    /// Returns the parent bag and the label of a known bag node, whether it is alive or dead.
    pub(crate) fn parent_and_label(self, home: &HomePath) -> Option<(NodeId, Label)> {
        let node = self.head.tree.nodes.find(home)?;
        Some((node.parent()?, node.label()?))
    }

    /// The order key of a visible bag node.
    pub(crate) fn order_key(self, id: NodeId) -> Option<&'a OrderKey> {
        self.head.node(id)?.place().0
    }

    /// The bag in which a bag node appears.
    pub(crate) fn shown_in(self, id: NodeId) -> Option<NodeId> {
        let node = self.head.node(id)?;
        node.parent().filter(|_| node.shows.is_shown)
    }

    /// Whether the bag node is kept alive by its own Create or Move, regardless of its content.
    #[must_use]
    pub fn is_asserted(self, id: NodeId) -> bool {
        self.head.tree.is_asserted(&self.head.causality, id)
    }

    /// Resolves a label in a bag to a creation path. Returns the live child that appears under the label, if there is
    /// one. Otherwise returns the path of the first bag node under this label that was not moved or renamed. That bag
    /// node may be dead or may not exist yet.
    ///
    /// # Errors
    ///
    /// When the creation path of the bag node would be too deep.
    pub fn resolve(self, bag: &HomePath, label: &Label) -> Result<HomePath, HomePathError> {
        let shown = self.head.tree.keeper(bag.id(), label);
        if let Some(home) = shown.and_then(|id| self.home(id)) {
            return Ok(home.clone());
        }
        let mut incarnation = 0;
        loop {
            let slot = bag.child(label.clone(), incarnation)?;
            let Some(node) = self.head.tree.nodes.get(&slot.id()) else {
                return Ok(slot);
            };
            let is_away = node.parent() != Some(bag.id());
            let is_renamed = node.label().is_some_and(|now| now != *label);
            if !is_away && !is_renamed {
                return Ok(slot);
            }
            incarnation += 1;
        }
    }

    /// Returns the changes that build the whole view from an empty bag, with every visible bag node listed as new.
    #[must_use]
    pub fn whole_view(self) -> ViewChanges {
        let mut changes = ViewChanges::default();
        let mut open = vec![NodeId::ROOT];
        while let Some(bag) = open.pop() {
            for id in self.children(bag) {
                changes.nodes.push((id, (None, self.head.tree.view(id))));
                open.push(id);
            }
        }
        changes.nodes.sort_unstable_by_key(|(id, _)| *id);
        changes.written.push(NodeId::ROOT);
        changes
    }

    /// Whether a bag node is gone, and was removed whole.
    pub(crate) fn is_retired(self, id: NodeId) -> bool {
        let node = self.head.node(id);
        node.is_some_and(|node| !node.is_alive() && self.head.tree.is_retired(node))
    }

    /// The live writes of the shares of a bag node, each with the id of its share.
    #[must_use]
    pub fn share_writes(self, id: NodeId) -> Vec<(NodeId, Logged, Value)> {
        let shares = self.head.node(id).and_then(Node::shares);
        let writes = shares.into_iter().flatten().filter_map(|(share, _)| {
            let (logged, value) = self.siblings(*share, &Cell::Scalar).pop()?;
            Some((*share, logged, value))
        });
        writes.collect()
    }

    pub(crate) fn scalar_write(self, id: NodeId, value: Value) -> Option<TreeOp> {
        Some(TreeOp::Write {
            node: self.home(id)?.clone(),
            cell: Cell::Scalar,
            value,
        })
    }
}

#[doc(hidden)]
impl<'a> TreeView<'a> {
    /// The values of the live writes of a cell in all bag nodes, including the losing [`siblings`](Self::siblings).
    /// O(bag nodes).
    pub fn live_values(self, cell: &'a Cell) -> impl Iterator<Item = Value> + 'a {
        let nodes = &self.head.tree.nodes;
        let written = |node: Cow<'_, Node>| node.cells.get(cell).first().map(|_| node.home.id());
        let mut ids: Vec<_> = match cell {
            Cell::Scalar => nodes.nodes().filter_map(written).collect(),
            Cell::Attribute(_) => nodes.pages.with_attributes().filter_map(written).collect(),
        };
        ids.sort_unstable();
        let writes = ids.into_iter().flat_map(move |id| self.siblings(id, cell));
        writes.map(|(_, value)| value)
    }

    /// Whether a bag node is removed or unknown.
    #[must_use]
    pub fn is_gone(self, id: NodeId) -> bool {
        !self.head.node(id).is_some_and(Node::is_alive)
    }

    /// Whether a bag node is gone, or remains only as the way to bag nodes that unknown Moves have brought there.
    #[must_use]
    pub fn is_gone_but_for_moves(self, id: NodeId, is_known: impl Fn(&Logged) -> bool) -> bool {
        let nodes = &self.head.tree.nodes;
        let mut open = Vec::from_iter(nodes.get(&id));
        while let Some(node) = open.pop() {
            if node.own_life {
                return false;
            }
            let living = nodes.children(node).filter(|child| child.is_alive());
            for child in living.filter(|child| !has_unknown_move(child, &is_known)) {
                if child.own_life {
                    return false;
                }
                open.push(child);
            }
        }
        true
    }

    /// Returns the counters and the policy-merged values in the subtree rooted at `top`.
    pub fn merged_nodes(self, top: BagNode<'a>) -> impl Iterator<Item = BagNode<'a>> {
        let nodes = std::iter::once(top).chain(top.stored_walk().map(|visited| visited.node));
        (nodes.take_while(move |_| !self.merged.by_holder.is_empty()))
            .filter(move |node| self.merged.get(node.id()).is_some())
    }

    /// Whether applying a draft's op would overwrite a counter share that already includes at least as many increments
    /// as the draft.
    #[must_use]
    pub fn lowers_share(self, op: &TreeOp) -> bool {
        let TreeOp::Write {
            node,
            cell: Cell::Scalar,
            value,
        } = op
        else {
            return false;
        };
        share_label(node).is_some_and(|label| {
            let live = self.siblings(node.id(), &Cell::Scalar);
            live.iter()
                .any(|(_, live)| lowers_share(&label, live, value))
        })
    }

    /// Whether the result of an op is visible, or is listed in a conflict.
    #[must_use]
    pub fn has_result_of(self, op: &TreeOp) -> bool {
        let node = self.head.tree.nodes.get(&op.node().id());
        let Some(node) = node.filter(|node| node.is_alive() || node.home.is_root()) else {
            return matches!(op, TreeOp::Remove { .. } | TreeOp::Clear { .. });
        };
        match op {
            TreeOp::Create { .. } => true,
            TreeOp::Record { .. } => op.parts().all(|part| self.has_result_of(&part)),
            TreeOp::Write { cell, value, .. } => {
                let writes = self.head.concurrent_writes(node.home.id(), cell);
                let is_unset = writes.is_empty() && value.is_null() && *cell != Cell::Scalar;
                is_unset || writes.iter().any(|(_, open)| open == value) || self.lowers_share(op)
            }
            TreeOp::Move { parent, .. } => node.parent() == Some(parent.id()),
            TreeOp::Rename { label, .. } => node.label().as_ref() == Some(label),
            TreeOp::Reorder { parent, order, .. } => {
                let places = node.orders_in(parent.id()).iter();
                let last = places.max_by_key(|given| given.rank);
                last.is_some_and(|given| given.key == *order)
            }
            TreeOp::Remove { .. } => false,
            TreeOp::Clear { .. } => {
                let writes = || self.head.concurrent_writes(node.home.id(), &Cell::Scalar);
                node.living_children == 0 && writes().is_empty()
            }
        }
    }

    /// Returns the Writes that put `value` back, if a write from before `stamp` has replaced it. They keep the texts that
    /// they replace.
    #[must_use]
    pub fn overtaken_writes(self, id: NodeId, value: &Value, stamp: Stamp) -> Option<Vec<TreeOp>> {
        let shown = self.value(id).filter(|_| self.merged.get(id).is_none())?;
        let (winner, _) = self.head.concurrent_writes(id, &Cell::Scalar).pop()?;
        if shown == value || winner.stamp >= stamp {
            return None;
        }
        let texts = LostTexts { view: self };
        let mut ops = texts.markers_of_overtaken(self.head.node(id)?, value);
        ops.push(self.scalar_write(id, value.clone())?);
        Some(ops)
    }

    /// Returns Writes that protect counter totals from compaction. Of two concurrent totals, the total with more
    /// increments wins, but compaction keeps only the later total. A winning total that is older must therefore be
    /// written again. O(shares).
    #[must_use]
    pub fn outranked_tallies(self) -> Vec<TreeOp> {
        let (tree, causality) = (&self.head.tree, &self.head.causality);
        let holders = self.merged.by_holder.keys();
        let shares = holders
            .filter_map(|id| tree.nodes.get(id)?.shares())
            .flatten();
        let outranked = shares.filter_map(|(id, label)| {
            let has_rivals = |node: &&Node| node.cells.get(&Cell::Scalar).len() > 1;
            let node = tree.nodes.get(id).filter(has_rivals)?;
            let counting = tree.counting_write(causality, node, Some(label))?;
            let latest = tree.counting_write(causality, node, None)?;
            (counting != latest).then(|| TreeOp::Write {
                node: node.home.clone(),
                cell: Cell::Scalar,
                value: counting.1.clone(),
            })
        });
        let mut ops = Vec::from_iter(outranked);
        ops.sort_by_key(|op| op.node().id());
        ops
    }
}
