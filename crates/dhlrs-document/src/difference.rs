//! Computes the edits that turn stored bag nodes into planted ones. Moves come first. The remaining difference is found by
//! comparing labels.

use std::collections::BTreeSet;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::marks::{self, Rank};
use dhlrs_bag::{Attributes, Bag, BagNode, Branch, Edit, Position, Value, longest_rising};
use dhlrs_path::Path;

use crate::changed_fields::{ChangedFields, compared_children};
use crate::error::PlanError;
use crate::items::opening;
use crate::planted::{Planted, PlantedContent};

/// Moves each paired item to its new path instead of recreating it. The item then keeps its TTL, and concurrent edits
/// still apply to it.
pub(crate) struct Mover<'e> {
    /// The tree after the edits.
    pub(crate) tree: Bag,
    pub(crate) edits: &'e mut Vec<Edit>,
}

impl Mover<'_> {
    pub(crate) fn arrange(
        &mut self,
        path: &Path<'static>,
        planted: &Planted<'_>,
    ) -> Result<(), PlanError> {
        let PlantedContent::Bag(children) = &planted.content else {
            return Ok(());
        };
        if let Some(old) = planted.origin.filter(|_| planted.is_list())
            && let Some([_, ..]) = old.stored_value().and_then(Value::as_list)
        {
            self.apply(opening(path.clone(), old)?)?;
        }
        for child in children {
            let to = path.child(&child.label)?;
            let origin = child.origin.and_then(|old| self.tree.node_by_id(old.id()));
            if let Some(from) = origin.map(|node| node.path()).filter(|from| *from != to) {
                self.make_bag(path)?;
                self.apply(Edit::Move {
                    path: from,
                    to: to.clone(),
                    position: None,
                })?;
            }
            self.arrange(&to, child)?;
        }
        Ok(())
    }

    fn make_bag(&mut self, path: &Path<'static>) -> Result<(), PlanError> {
        match self.tree.stored_node(path) {
            Some(node) if node.stored_value().is_none() => return Ok(()),
            Some(_) => {}
            None => self.make_bag(&path.parent().unwrap_or_default().into_owned())?,
        }
        self.apply(Edit::set(path.clone(), Branch::new()))
    }

    fn apply(&mut self, edit: Edit) -> Result<(), PlanError> {
        self.tree.edit(edit.clone())?;
        self.edits.push(edit);
        Ok(())
    }
}

pub(crate) struct Difference<'e> {
    pub(crate) edits: &'e mut Vec<Edit>,
    /// Whether a changed list of scalars is left to the store. Only a replica writes it item by item.
    pub(crate) defers_lists: bool,
    pub(crate) changed: Option<&'e ChangedFields<'e>>,
}

impl Difference<'_> {
    pub(crate) fn node(
        &mut self,
        path: Path<'static>,
        old: BagNode<'_>,
        new: &Planted<'_>,
    ) -> Result<(), PlanError> {
        let children = match (&new.content, old.stored_value()) {
            (PlantedContent::Kept(kept), _) if kept.id() == old.id() => None,
            (PlantedContent::Value(value), Some(stored)) if value == stored => None,
            (PlantedContent::Value(list @ Value::List(_)), Some(Value::List(_)))
                if self.defers_lists =>
            {
                let update = Action::Update(Document::of_value(list));
                self.edits.push(Edit::document(path.clone(), update));
                None
            }
            (PlantedContent::Bag(children), None) if !new.is_whole => Some(children),
            _ => {
                self.edits.push(new.put(path, Some(old), None)?);
                return Ok(());
            }
        };
        let attributes = changed_attributes(old.attributes(), &new.attributes);
        if !attributes.is_empty() {
            let path = path.clone();
            self.edits.push(Edit::SetAttributes { path, attributes });
        }
        children.map_or(Ok(()), |children| {
            self.children(&path, old, children, new.is_list())
        })
    }

    fn children(
        &mut self,
        bag: &Path<'static>,
        old: BagNode<'_>,
        children: &[Planted<'_>],
        is_list: bool,
    ) -> Result<(), PlanError> {
        let stored = children.iter().map(|child| old.child(&child.label));
        let stored = Vec::from_iter(stored.map(|node| node.filter(|node| !node.is_overlay())));
        let staying = BTreeSet::from_iter(stored.iter().flatten().map(BagNode::id));
        for gone in compared_children(old, self.changed) {
            if !gone.is_overlay() && !staying.contains(&gone.id()) {
                let path = bag.child(gone.label())?;
                self.edits.push(Edit::Remove { path });
            }
        }
        let places = Vec::from_iter(stored.iter().flatten().map(BagNode::index));
        let unmoved = BTreeSet::from_iter(longest_rising(&places).into_iter().map(|at| places[at]));
        for (index, (child, stored)) in children.iter().zip(stored).enumerate() {
            let position = || match index.checked_sub(1) {
                Some(before) => Position::AfterLabel(children[before].label.clone()),
                None => Position::First,
            };
            let Some(stored) = stored else {
                let position = (!is_list).then(position);
                let put = child.put(bag.child(&child.label)?, None, position)?;
                self.edits.push(put);
                continue;
            };
            let is_same = *stored.attributes() == child.attributes;
            // Attributes hold the order of a list. Its items move in the tree too, for programs that walk a snapshot.
            let has_moved = if is_list {
                !is_same && marks::rank(stored) != Rank::of(&child.label, &child.attributes)
            } else {
                !unmoved.contains(&stored.index())
            };
            if has_moved {
                let path = bag.child(&child.label)?;
                self.edits.push(Edit::Move {
                    to: path.clone(),
                    path,
                    position: Some(position()),
                });
            }
            if !is_same
                || !matches!(child.content, PlantedContent::Kept(kept) if kept.id() == stored.id())
            {
                self.node(bag.child(&child.label)?, stored, child)?;
            }
        }
        Ok(())
    }
}

/// Returns the attributes to write. A null value removes the attribute.
pub fn changed_attributes(old: &Attributes, new: &Attributes) -> Attributes {
    let gone = old.iter().filter(|(name, _)| new.get(name).is_none());
    let differing = new
        .iter()
        .filter(|(name, value)| old.get(name) != Some(value));
    (gone.map(|(name, _)| (name.clone(), Value::Null)))
        .chain(differing.map(|(name, value)| (name.clone(), value.clone())))
        .collect()
}
