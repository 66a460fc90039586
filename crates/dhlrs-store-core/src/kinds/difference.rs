//! Computes the edits that make a tree equal to another tree, which is given as rows.

use std::collections::BTreeSet;

use dhlrs_bag::{
    Attributes, BagNode, Branch, Content, Edit, GuardedEdit, Label, NodeId, Position, Snapshot,
    Value, marks,
};
use dhlrs_path::Path;
use dhlrs_wire::ChangedRow;

use crate::edits::placement::stored_children;
use crate::serving::questions::position_of;

/// Compares rows with a tree, one row at a time.
pub struct TreeDifference<'a> {
    tree: &'a Snapshot,
    edits: Vec<GuardedEdit>,
    /// The ancestor bags of the next row, outermost first, within a region that is sent in full.
    open: Vec<OpenBag<'a>>,
    /// The roots of regions that the edits move.
    moved: BTreeSet<NodeId>,
    /// The paths that the rows so far mark as lists.
    lists: BTreeSet<Path<'static>>,
}

struct OpenBag<'a> {
    path: Path<'static>,
    /// The tree's existing bag at this path, if any.
    present: Option<BagNode<'a>>,
    /// The labels of the bag's children that also appear in the rows.
    kept: BTreeSet<Label>,
    /// The position of the next row in the bag.
    next: Position,
    /// The index after the last child that stays in place. A later row for an earlier child moves that child.
    settled: u64,
}

impl<'a> TreeDifference<'a> {
    pub const fn new(tree: &'a Snapshot) -> Self {
        Self {
            tree,
            edits: Vec::new(),
            open: Vec::new(),
            moved: BTreeSet::new(),
            lists: BTreeSet::new(),
        }
    }

    /// Compares one row. Returns `None` if the row is inconsistent with the preceding rows.
    pub fn take(&mut self, row: ChangedRow) -> Option<()> {
        match row {
            ChangedRow::Missing(path) => {
                self.close(0);
                self.remove(path);
            }
            ChangedRow::Top {
                path,
                is_whole,
                position,
                value,
                attributes,
            } => {
                self.close(0);
                let present = self.tree.stored_node(&path);
                let position = position
                    .filter(|new| present.is_none_or(|node| is_whole && self.moves(&node, new)));
                self.compare(path, present, is_whole, position, (value, attributes));
            }
            ChangedRow::Below {
                depth,
                label,
                value,
                attributes,
            } => {
                self.close(usize::from(depth) + 1);
                let bag = self.open.get_mut(usize::from(depth))?;
                let path = bag.path.child(label.as_str()).ok()?;
                let present = bag
                    .present
                    .as_ref()
                    .and_then(|_| self.tree.stored_node(&path));
                let position =
                    std::mem::replace(&mut bag.next, Position::AfterLabel(label.clone()));
                bag.kept.extend(present.as_ref().map(|_| label));
                let staying = present
                    .map(|node| node.index())
                    .filter(|index| *index >= bag.settled);
                bag.settled = staying.map_or(bag.settled, |index| index + 1);
                let position = (staying.is_none() && bag.present.is_some()).then_some(position);
                self.compare(path, present, true, position, (value, attributes));
            }
        }
        Some(())
    }

    /// Removes everything except `path`, its ancestors and its descendants.
    pub fn remove_around(&mut self, path: &Path<'_>) {
        for depth in 0..path.depth() {
            let (above, next) = (path.head(depth), path.head(depth + 1));
            let Some(bag) = self.tree.stored_node(&above) else {
                return;
            };
            self.write_attributes(&above, bag.attributes(), &Attributes::new());
            let others = stored_children(&bag).map(|child| child.path());
            others
                .filter(|other| *other != next)
                .for_each(|other| self.remove(other));
        }
    }

    pub fn edits(mut self) -> Vec<GuardedEdit> {
        self.close(0);
        self.edits
    }

    /// Whether the root of a region must move to reach a position. It also follows a sibling that has moved.
    fn moves(&mut self, node: &BagNode<'_>, position: &Position) -> bool {
        let sibling = match position {
            Position::AfterLabel(label) => node.parent().and_then(|bag| bag.child(label.as_str())),
            _ => None,
        };
        let moves = position_of(node) != *position
            || sibling.is_some_and(|own| self.moved.contains(&own.id()));
        self.moved.extend(moves.then(|| node.id()));
        moves
    }

    /// `position` is `None` if an existing bag node stays in place, and a new one is appended.
    fn compare(
        &mut self,
        path: Path<'static>,
        present: Option<BagNode<'a>>,
        is_whole: bool,
        position: Option<Position>,
        (value, attributes): (Option<Value>, Attributes),
    ) {
        if is_list(&attributes) {
            self.lists.insert(path.clone());
        }
        // In a list, a position gives the item a new rank. A later row with the source's rank would then be out of order.
        let rank = (position.is_some() && self.may_be_in_list(&path)).then(|| {
            let rank = attributes.get(marks::POSITION).cloned().unwrap_or_default();
            Edit::SetAttributes {
                path: path.clone(),
                attributes: marks::attribute(marks::POSITION, rank),
            }
        });
        self.write(path, present, is_whole, position, (value, attributes));
        self.edits.extend(rank.map(GuardedEdit::from));
    }

    fn may_be_in_list(&self, path: &Path<'_>) -> bool {
        path.parent().is_some_and(|bag| {
            let was_list = self
                .tree
                .stored_node(&bag)
                .is_some_and(|bag| is_list(bag.attributes()));
            was_list || !self.lists.is_empty() && self.lists.contains(&bag.into_owned())
        })
    }

    fn write(
        &mut self,
        path: Path<'static>,
        present: Option<BagNode<'a>>,
        is_whole: bool,
        mut position: Option<Position>,
        (value, attributes): (Option<Value>, Attributes),
    ) {
        if present.is_some() && position.is_some() {
            let (path, to, position) = (path.clone(), path.clone(), position.take());
            self.edits.push(Edit::Move { path, to, position }.into());
        }
        let present = present.filter(|node| node.stored_value() == value.as_ref());
        if is_whole && value.is_none() {
            self.open.push(OpenBag {
                path: path.clone(),
                present,
                kept: BTreeSet::new(),
                next: Position::First,
                settled: 0,
            });
        }
        if let Some(node) = present {
            return self.write_attributes(&path, node.attributes(), &attributes);
        }
        let set = Edit::Set {
            path,
            content: Some(value.map_or_else(|| Branch::new().into(), Content::Value)),
            attributes: Some(attributes),
            position,
            overwrite: true,
        };
        self.edits.push(set.into());
    }

    fn write_attributes(&mut self, path: &Path<'_>, old: &Attributes, new: &Attributes) {
        let gone = old.iter().filter(|(name, _)| new.get(name).is_none());
        let gone = gone.map(|(name, _)| (name.clone(), Value::Null));
        let written = new
            .iter()
            .filter(|(name, value)| old.get(name) != Some(*value));
        let written = written.map(|(name, value)| (name.clone(), value.clone()));
        // In a single edit, the removed and the written attributes could exceed the attribute limit.
        for attributes in [gone.collect::<Attributes>(), written.collect()] {
            if !attributes.is_empty() {
                let path = path.borrowed().into_owned();
                self.edits
                    .push(Edit::SetAttributes { path, attributes }.into());
            }
        }
    }

    /// Closes the open bags beyond the first `bags`, and removes their children that are missing from the rows.
    fn close(&mut self, bags: usize) {
        while self.open.len() > bags
            && let Some(OpenBag { present, kept, .. }) = self.open.pop()
        {
            let present = present.filter(|bag| bag.stored_len() > kept.len() as u64);
            let gone = present.iter().flat_map(stored_children);
            let gone = gone.filter(|child| !kept.contains(child.label()));
            (self.edits).extend(gone.map(|child| Edit::Remove { path: child.path() }.into()));
        }
    }

    fn remove(&mut self, path: Path<'static>) {
        if self.tree.stored_node(&path).is_some() {
            self.edits.push(Edit::Remove { path }.into());
        }
    }
}

fn is_list(attributes: &Attributes) -> bool {
    marks::Shape::of(attributes) == Some(marks::Shape::List)
}
