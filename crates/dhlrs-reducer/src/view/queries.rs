//! Queries about one bag node: its visible position, its content, and its creation path.

use std::sync::Arc;

use std::borrow::Cow;

use dhlrs_bag::{Attributes, Label, Name, NodeId, Value};
use dhlrs_feed::{Cell, HomePath, HomePathError, OrderKey};
use dhlrs_policy::{CONFLICT_ATTRIBUTE, MergedValue};

use crate::log::history::Logged;
use crate::tree::node::Node;
use crate::{NodeView, Reducer};

impl Reducer {
    /// The visible position and label of a bag node; `None` while it is not alive.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&NodeView> {
        let views = self.views.get_or_init(|| {
            let all = self.head.tree.nodes.ids();
            all.filter_map(|id| Some((id, self.shared_view(id)?)))
                .collect()
        });
        views.get(&id).map(|view| &**view)
    }

    /// The children of a bag, in their order.
    pub fn children(&self, id: NodeId) -> impl DoubleEndedIterator<Item = NodeId> + '_ {
        self.head.tree.children(id)
    }

    /// Returns the visible scalar of a bag node, or `None` if the node is a bag or is not alive.
    #[must_use]
    pub fn value(&self, id: NodeId) -> Option<&Value> {
        self.value_of(self.head.tree.nodes.get(&id)?)
    }

    pub(crate) fn value_of<'a>(&'a self, node: &'a Node) -> Option<&'a Value> {
        match node.shares() {
            Some(_) => self.merged_value(node).map(|merged| &merged.value),
            None => self.head.tree.value_of(&self.head.causality, node),
        }
    }

    /// Returns the merged value of a bag node, or `None` if the node has no shares or its other children hide the
    /// value.
    pub(crate) fn merged_value(&self, node: &Node) -> Option<&MergedValue> {
        let merged = node
            .shares()
            .and_then(|_| self.merged.get(node.home.id()))?;
        (!merged.is_hidden).then_some(&merged.shown)
    }

    /// The visible attributes of a bag node. The root can have attributes too.
    #[must_use]
    pub fn attributes(&self, id: NodeId) -> Attributes {
        let node = self.head.tree.nodes.get(&id);
        node.map_or_else(Attributes::new, |node| self.attributes_of(node))
    }

    pub(crate) fn attributes_of(&self, node: &Node) -> Attributes {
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
    pub fn siblings(&self, id: NodeId, cell: &Cell) -> Vec<(Logged, Value)> {
        let writes = self.head.concurrent_writes(id, cell);
        let writes = writes.into_iter();
        writes.map(|(rank, value)| (rank.into(), value)).collect()
    }

    /// The values of the live writes of a cell in all bag nodes, including the losing [`siblings`](Self::siblings).
    /// O(bag nodes).
    #[doc(hidden)]
    pub fn live_values<'a>(&'a self, cell: &'a Cell) -> impl Iterator<Item = Value> + 'a {
        let nodes = &self.head.tree.nodes;
        let written = |node: Cow<'_, Node>| node.cells.get(cell).first().map(|_| node.home.id());
        let mut ids: Vec<_> = match cell {
            Cell::Scalar => nodes.nodes().filter_map(written).collect(),
            Cell::Attribute(_) => nodes.pages.with_attributes().filter_map(written).collect(),
        };
        ids.sort_unstable();
        let writes = ids.into_iter().flat_map(|id| self.siblings(id, cell));
        writes.map(|(_, value)| value)
    }

    /// The creation path of a bag node; `None` if the bag node is not known.
    #[must_use]
    pub fn home(&self, id: NodeId) -> Option<&HomePath> {
        self.head.tree.nodes.get(&id).map(|node| &node.home)
    }

    /// Returns the parent bag and the label of a known bag node, whether it is alive or dead.
    pub(crate) fn parent_and_label(&self, home: &HomePath) -> Option<(NodeId, Label)> {
        let node = self.head.tree.nodes.find(home)?;
        Some((node.parent()?, node.label()?))
    }

    /// Whether certainly no event has concerned a bag node or its children.
    pub(crate) fn is_untouched(&self, home: &HomePath) -> bool {
        let nodes = &self.head.tree.nodes;
        nodes.knows_homes() && nodes.find(home).is_none()
    }

    /// The order key of a visible bag node.
    pub(crate) fn order_key(&self, id: NodeId) -> Option<&OrderKey> {
        self.head.tree.nodes.get(&id)?.place().0
    }

    /// The bag in which a bag node appears.
    pub(crate) fn shown_in(&self, id: NodeId) -> Option<NodeId> {
        let node = self.head.tree.nodes.get(&id)?;
        node.parent().filter(|_| node.shows.is_shown)
    }

    pub(crate) fn shared_view(&self, id: NodeId) -> Option<Arc<NodeView>> {
        self.head.tree.view(id)
    }

    /// Whether the bag node is kept alive by its own Create or Move, regardless of its content.
    #[must_use]
    pub fn is_asserted(&self, id: NodeId) -> bool {
        self.head.tree.is_asserted(&self.head.causality, id)
    }

    /// Resolves a label in a bag to a creation path. Returns the live child that appears under the label, if there is
    /// one. Otherwise returns the path of the first bag node under this label that was not moved or renamed. That bag
    /// node may be dead or may not exist yet.
    ///
    /// # Errors
    ///
    /// When the creation path of the bag node would be too deep.
    pub fn resolve(&self, bag: &HomePath, label: &Label) -> Result<HomePath, HomePathError> {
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
}
