//! What a reducer tells about one bag node: where it shows, its content, and its home.

use std::sync::Arc;

use dhlrs_bag::{Attributes, Label, Name, NodeId, Value};
use dhlrs_feed::{Cell, HomePath, HomePathError, OrderKey};
use dhlrs_policy::{CONFLICT_ATTRIBUTE, MergedValue};

use crate::log::history::Logged;
use crate::tree::node::Node;
use crate::{NodeView, Reducer};

impl Reducer {
    /// Where and under which label a bag node shows; `None` while it is not alive.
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

    /// The scalar that a bag node shows; `None` if it is a bag, or not alive.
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

    /// The merged value that a bag node shows. `None`: it has no shares, or other children hide the value.
    pub(crate) fn merged_value(&self, node: &Node) -> Option<&MergedValue> {
        let merged = node
            .shares()
            .and_then(|_| self.merged.get(node.home.id()))?;
        (!merged.is_hidden).then_some(&merged.shown)
    }

    /// The attributes that a bag node shows. The root can have attributes too.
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

    /// The live writes of a cell, the one that shows last: no other write has seen them, and no Remove has taken them away.
    /// Several live writes are siblings: they were concurrent.
    #[must_use]
    pub fn siblings(&self, id: NodeId, cell: &Cell) -> Vec<(Logged, Value)> {
        let writes = self.head.tree.live_writes(&self.head.causality, id, cell);
        let writes = writes.into_iter();
        writes.map(|(rank, value)| (rank.into(), value)).collect()
    }

    /// The values of the live writes of a cell in all bag nodes, the [`siblings`](Self::siblings) that do not show included.
    /// O(bag nodes).
    #[doc(hidden)]
    pub fn live_values<'a>(&'a self, cell: &'a Cell) -> impl Iterator<Item = Value> + 'a {
        let nodes = &self.head.tree.nodes;
        let ids = nodes.ids_where(|node| !node.cells.get(cell).is_empty());
        let writes = ids.into_iter().flat_map(|id| self.siblings(id, cell));
        writes.map(|(_, value)| value)
    }

    /// The home path of a bag node; `None` if the bag node is not known.
    #[must_use]
    pub fn home(&self, id: NodeId) -> Option<&HomePath> {
        self.head.tree.nodes.get(&id).map(|node| &node.home)
    }

    /// The bag in which a known bag node stands, and its label, whether it is alive or dead.
    pub(crate) fn stands(&self, home: &HomePath) -> Option<(NodeId, Label)> {
        let node = self.head.tree.nodes.find(home)?;
        Some((node.parent()?, node.label()?))
    }

    /// The order key of a bag node that shows.
    pub(crate) fn order_key(&self, id: NodeId) -> Option<&OrderKey> {
        self.head.tree.nodes.get(&id)?.place().0
    }

    /// The bag in which a bag node shows.
    pub(crate) fn shown_in(&self, id: NodeId) -> Option<NodeId> {
        let node = self.head.tree.nodes.get(&id)?;
        node.parent().filter(|_| node.shows.is_shown)
    }

    pub(crate) fn shared_view(&self, id: NodeId) -> Option<Arc<NodeView>> {
        self.head.tree.view(id)
    }

    /// Whether a Create or Move of its own keeps the bag node alive, so that it does not depend on its content.
    #[must_use]
    pub fn is_asserted(&self, id: NodeId) -> bool {
        self.head.tree.is_asserted(&self.head.causality, id)
    }

    /// The bag node that a label names in a bag: the living child that shows under it. Without such a child, it is the first
    /// slot of that label whose bag node was not moved or renamed; that bag node may be dead, or not exist yet.
    ///
    /// # Errors
    ///
    /// When the home path of the bag node would be too deep.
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
