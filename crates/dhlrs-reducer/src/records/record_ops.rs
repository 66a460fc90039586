//! Recognises records, and writes the ops that remove or confirm them whole.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, NodeId};
use dhlrs_feed::{Cell, OnConcurrentWrite, TRANSACTION_EVENTS_MAX, TreeOp};
use dhlrs_path::DEPTH_MAX;

use crate::edits::op_bytes::op_bytes;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::node::Node;
use crate::tree::shares::possible_holder;
use crate::{Attempt, IntentError, TRANSACTION_BYTES_MAX};

/// The maximum number of bag nodes in a record. A larger bag is a collection, which one edit should not put into a conflict whole.
const RECORD_NODES_MAX: usize = 1_024;

impl Attempt<'_> {
    /// Sets whether the removal of a record deletes concurrent writes to it too.
    #[doc(hidden)]
    #[must_use]
    pub fn removing_whole(mut self, removes_whole: bool) -> Self {
        self.removes_whole = removes_whole && !self.reducer.has_too_many_overruled();
        self
    }

    pub(crate) fn remove(&mut self, id: NodeId) -> Result<(), IntentError> {
        let node = self.home(id)?;
        let mut unseen = self.unseen;
        if self.removes_whole
            && self
                .bag
                .node_by_id(id)
                .is_some_and(|node| self.is_record(node))
        {
            unseen = OnConcurrentWrite::Remove;
            self.fresh.retired.insert(node.id());
        } else {
            self.remove_records_in(id)?;
        }
        self.push(TreeOp::Remove { node, unseen })
    }

    /// Removes the outermost records in a bag that is about to be removed or emptied.
    pub(crate) fn remove_records_in(&mut self, id: NodeId) -> Result<(), IntentError> {
        let Some(bag) = self.bag.node_by_id(id).filter(|_| self.removes_whole) else {
            return Ok(());
        };
        let removes = self.records_in(bag).filter_map(|record| {
            Some(TreeOp::Remove {
                node: self.home(record.id()).ok()?,
                unseen: OnConcurrentWrite::Remove,
            })
        });
        for op in self.if_affordable(removes) {
            self.fresh.retired.insert(op.node().id());
            self.push(op)?;
        }
        Ok(())
    }

    /// Returns a Move in place for each record that a confirmed save must keep. No Remove applies across a Move that it
    /// has not seen.
    pub(crate) fn moves_in_place(&self, saved: BagNode<'_>) -> Vec<TreeOp> {
        let around = std::iter::successors(Some(saved), BagNode::parent)
            .filter(|node| self.is_record(*node));
        let is_record = self.is_record(saved);
        let inside = self.records_in(saved).take_while(|_| !is_record);
        self.if_affordable(around.chain(inside).filter_map(|record| {
            Some(TreeOp::Move {
                node: self.home(record.id()).ok()?,
                parent: self.home(record.parent()?.id()).ok()?,
                order: self.key(record.id()),
            })
        }))
    }

    /// Returns the granted ones of these optional ops, or none if they would fill over half of a transaction. An attempt
    /// without differences is the retry of one that was too large.
    fn if_affordable(&self, ops: impl Iterator<Item = TreeOp>) -> Vec<TreeOp> {
        let count = (TRANSACTION_EVENTS_MAX / 2).saturating_sub(self.ops.len());
        let mut ops = Vec::from_iter(ops.filter(|op| self.is_granted(op)).take(count + 1));
        let bytes: usize = ops
            .iter()
            .filter_map(|op| op_bytes(op, TRANSACTION_BYTES_MAX))
            .sum();
        if !self.writes_differences
            || ops.len() > count
            || self.bytes_of(0, self.ops.len()) + bytes > TRANSACTION_BYTES_MAX / 2
        {
            ops.clear();
        }
        ops
    }

    fn records_in<'b>(&self, bag: BagNode<'b>) -> impl Iterator<Item = BagNode<'b>> {
        let mut walk = bag.stored_walk();
        std::iter::from_fn(move || {
            let record = walk.find(|visited| self.is_record(visited.node))?.node;
            walk.skip_inside();
            Some(record)
        })
    }

    /// Whether this attempt has made the bag node from an item of a list of scalars. Another replica that converts the list
    /// makes the same bag node, so the removal must cover that replica's events too.
    fn is_converted_item(&self, node: BagNode<'_>) -> bool {
        self.is_made(node.id())
            && node.depth() < DEPTH_MAX
            && node.stored_value().is_some()
            && marks::is_first_label(node.label())
    }

    fn is_record(&self, node: BagNode<'_>) -> bool {
        if self.is_converted_item(node) {
            return true;
        }
        let tree = &self.reducer.head.tree;
        let is_item = node.parent().is_some_and(marks::is_marked_list);
        (is_item || node.is_bag())
            && !self.is_made(node.id())
            && tree.nodes.get(&node.id()).is_some_and(|known| {
                known.home.depth() < DEPTH_MAX && (is_item || tree.is_record(known))
            })
            && node.stored_walk().nth(RECORD_NODES_MAX).is_none()
    }
}

impl Tree {
    /// Whether a bag is a list, or was written in one piece with a value or a list among its fields. In contrast, the
    /// Create of a bag on the way to a value follows the Create of that value.
    pub(super) fn is_record(&self, bag: &Node) -> bool {
        if bag.home.is_root() || is_list(bag) {
            return !bag.home.is_root();
        }
        if self.nodes.children(bag).nth(RECORD_NODES_MAX).is_some() {
            return false;
        }
        let children = self
            .nodes
            .children(bag)
            .filter(|child| child.is_alive() || !bag.is_alive());
        let mut fields =
            Vec::from_iter(children.filter_map(|child| Some((created(child)?, child))));
        fields.sort_unstable_by_key(|(rank, _)| *rank);
        let is_value = |field: &Node| {
            !field.cells.get(&Cell::Scalar).is_empty()
                || is_list(field)
                || self
                    .nodes
                    .children(field)
                    .next()
                    .is_some_and(|child| possible_holder(&child.home).is_some())
        };
        let has_value_after = |start: Rank| {
            fields
                .iter()
                .any(|(rank, field)| are_together(start, *rank) && is_value(field))
        };
        let Some(&(first, _)) = fields.first() else {
            return false;
        };
        match created(bag) {
            Some(own) if are_together(first, own) => false,
            Some(own) if are_together(own, first) => has_value_after(own),
            // A Move has replaced the Create, or the bag has replaced a value.
            _ => has_value_after(first),
        }
    }
}

fn is_list(bag: &Node) -> bool {
    bag.cells.attributes().any(|(cell, writes)| {
        matches!(cell, Cell::Attribute(name) if name.as_str() == marks::SHAPE)
            && writes
                .last()
                .is_some_and(|(_, shape)| shape.as_text() == Some(Shape::List.name()))
    })
}

/// Returns the earliest Create of a bag node that is still known.
fn created(node: &Node) -> Option<Rank> {
    let moved = node.rare().edge.as_ref().map(|edge| edge.rank);
    let places = node.origin.orders().iter().map(|given| given.rank);
    places
        .chain(node.origin.assertions().iter().copied())
        .filter(|rank| Some(*rank) != moved)
        .min()
}

/// Whether `later` may follow `first` in one transaction, whose events have consecutive timestamps.
fn are_together(first: Rank, later: Rank) -> bool {
    first < later
        && first.dot().feed == later.dot().feed
        && later.dot().seq.checked_sub(first.dot().seq)
            == Some(later.stamp.to_bits() - first.stamp.to_bits())
}
