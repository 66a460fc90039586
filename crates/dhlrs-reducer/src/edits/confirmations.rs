//! Writes of values that a replica already has. They change nothing locally, but compete with concurrent writes.

use dhlrs_bag::{Attributes, BagNode, Content, Edit, Name, NodeId, Op, Value};
use dhlrs_feed::{Cell, TreeOp};
use dhlrs_policy::CONFLICT_ATTRIBUTE;

use crate::ConflictReader;
use crate::{Attempt, IntentError};

impl Attempt<'_> {
    /// Makes a `Set` edit write its unchanged values and attributes too. `ops` must be the ops that
    /// [`Bag::order`](dhlrs_bag::Bag::order) has returned for the edit, and the caller must add them to the attempt
    /// next. Other kinds of edit are unaffected.
    ///
    /// # Errors
    ///
    /// When the bag of the attempt is outdated.
    #[doc(hidden)]
    pub fn confirm(&mut self, edit: &Edit, ops: &[Op]) -> Result<(), IntentError> {
        self.confirms = true;
        let (path, content, attributes) = match edit {
            Edit::Set {
                path,
                content,
                attributes,
                ..
            } => (path, content.as_ref(), attributes.as_ref()),
            Edit::SetAttributes { path, attributes } => (path, None, Some(attributes)),
            _ => return Ok(()),
        };
        // A new bag node is written whole anyway.
        let Some(node) = self.bag.stored_node(&path.without_query()) else {
            return Ok(());
        };
        if content.is_some() && path.query().is_none() {
            let nodes = std::iter::once(node).chain(node.stored_walk().map(|visited| visited.node));
            let is_half = |id: &NodeId| {
                let known = self.view.head.node(*id);
                let conflicts = ConflictReader { view: self.view };
                known.is_some_and(|bag| conflicts.remains(bag).is_some())
            };
            self.confirmed_bags = nodes.map(|node| node.id()).filter(is_half).collect();
            if node.is_bag() {
                self.confirmed_places = self.moves_in_place(node);
            }
        }
        let mut writes = Vec::new();
        let mut given: Vec<(Name, &Value)> = (attributes.into_iter().flat_map(Attributes::iter))
            .map(|(name, value)| (name.clone(), value))
            .collect();
        let writes_content = |op: &Op| matches!(op, Op::Write { content, .. } if content.is_some());
        match (path.query(), content) {
            (Some(query), Some(Content::Value(value))) => {
                let names = query.names().filter_map(|name| Name::new(&name).ok());
                given.extend(names.map(|name| (name, value)));
            }
            (None, Some(_)) if !ops.iter().any(writes_content) => {
                writes.extend(scalar(node));
                for below in node.stored_walk().map(|visited| visited.node) {
                    writes.extend(scalar(below));
                    let attributes = below.attributes().iter();
                    writes.extend(attributes.map(|(name, value)| (below, cell(name), value)));
                }
            }
            _ => {}
        }
        for (name, value) in given {
            if node.attributes().get(&name).unwrap_or(&Value::Null) == value {
                writes.push((node, cell(&name), value));
            }
        }
        let writes = writes.into_iter();
        self.confirmed =
            (writes.map(|(node, cell, value)| (node.id(), cell, value.clone()))).collect();
        Ok(())
    }

    /// Queues writes for the unchanged value and attributes of a bag node inside a replaced bag. Does nothing unless
    /// the edit is set to rewrite unchanged values.
    pub(crate) fn confirm_unchanged(&mut self, old: BagNode<'_>, new: BagNode<'_>) {
        if !self.confirms {
            return;
        }
        let value = old
            .stored_value()
            .filter(|value| new.stored_value() == Some(value));
        let attributes = (old.attributes().iter())
            .filter(|(name, value)| new.attributes().get(name) == Some(value))
            .map(|(name, value)| (cell(name), value));
        let cells = (value.map(|value| (Cell::Scalar, value)).into_iter()).chain(attributes);
        (self.confirmed).extend(cells.map(|(cell, value)| (old.id(), cell, value.clone())));
    }

    /// Adds the ops for the unchanged values and partly removed records that [`Attempt::confirm`] has found.
    pub(crate) fn write_confirmed(&mut self) -> Result<(), IntentError> {
        for id in std::mem::take(&mut self.confirmed_bags) {
            let create = TreeOp::Create {
                node: self.home(id)?,
                order: self.key(id),
            };
            if self.is_granted(&create) {
                self.push(create)?;
                self.fresh.asserted.insert(id);
            }
        }
        for op in std::mem::take(&mut self.confirmed_places) {
            self.push(op)?;
        }
        for (id, cell, value) in std::mem::take(&mut self.confirmed) {
            let node = self.home(id)?;
            match &cell {
                Cell::Scalar => self.write_value((id, &node), &value, false)?,
                // No event has written this attribute.
                Cell::Attribute(name)
                    if name.as_str() == CONFLICT_ATTRIBUTE
                        && self.view.merged.get(node.id()).is_some() => {}
                Cell::Attribute(_) => self.push(TreeOp::Write { node, cell, value })?,
            }
        }
        Ok(())
    }
}

fn scalar(node: BagNode<'_>) -> Option<(BagNode<'_>, Cell, &Value)> {
    Some((node, Cell::Scalar, node.stored_value()?))
}

fn cell(name: &Name) -> Cell {
    Cell::Attribute(name.clone())
}
