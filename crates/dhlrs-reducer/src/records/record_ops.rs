//! Recognises records, and writes the ops that remove or confirm them whole.

use std::collections::BTreeSet;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Branch, NodeId};
use dhlrs_feed::{Cell, OnConcurrentWrite, RECORD_FIELDS_MAX, TRANSACTION_EVENTS_MAX, TreeOp};
use dhlrs_path::DEPTH_MAX;

use crate::edits::op_bytes::op_bytes;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::node::Node;
use crate::tree::shares::possible_holder;
use crate::{Attempt, IntentError, PART_EVENTS_MAX, TRANSACTION_BYTES_MAX};

/// The maximum number of bag nodes in a record, besides the values that are its own fields. A larger bag is a collection,
/// which one edit should not put into a conflict whole.
const RECORD_NODES_MAX: usize = 1_024;
/// The most timestamps that the events of a record use, besides those of its own fields.
const RECORD_STAMPS_MAX: u64 = 8 * RECORD_NODES_MAX as u64;

impl Attempt<'_> {
    /// Sets whether the removal of a record deletes concurrent writes to it too.
    #[doc(hidden)]
    #[must_use]
    pub const fn removing_whole(mut self, removes_whole: bool) -> Self {
        self.removes_whole = removes_whole;
        self
    }

    /// Takes the transactions that must follow those of the edits. They hold the Removes of records that did not fit beside
    /// the removal of their bag. They change nothing on this replica, and delete only concurrent edits on others.
    #[doc(hidden)]
    pub fn take_later_removes(&mut self) -> Vec<Vec<TreeOp>> {
        let mut transactions: Vec<Vec<TreeOp>> = Vec::new();
        let mut bytes = 0;
        for op in std::mem::take(&mut self.noted.later_removes) {
            let own = op_bytes(&op, TRANSACTION_BYTES_MAX).unwrap_or(TRANSACTION_BYTES_MAX);
            bytes += own;
            match transactions.last_mut() {
                Some(last) if last.len() < PART_EVENTS_MAX && bytes <= TRANSACTION_BYTES_MAX => {
                    last.push(op);
                }
                _ => {
                    transactions.push(vec![op]);
                    bytes = own;
                }
            }
        }
        transactions
    }

    pub(crate) fn remove(&mut self, id: NodeId) -> Result<(), IntentError> {
        let node = self.bag.node_by_id(id).filter(|_| self.removes_whole);
        let op = if node.is_some_and(|node| self.is_record(node)) {
            self.retire(id)?
        } else {
            self.remove_records_in(id)?;
            TreeOp::Remove {
                node: self.home(id)?,
                unseen: self.unseen,
            }
        };
        self.push(op)
    }

    /// Removes the outermost records in a bag that is about to be removed or emptied.
    pub(crate) fn remove_records_in(&mut self, id: NodeId) -> Result<(), IntentError> {
        self.remove_dropped_records(id, &Branch::new())
    }

    /// Removes the outermost records in a bag whose paths are missing from the branch that is about to replace its content.
    pub(crate) fn remove_dropped_records(
        &mut self,
        id: NodeId,
        branch: &Branch,
    ) -> Result<(), IntentError> {
        let bag = self.bag.node_by_id(id);
        let Some(bag) = bag.filter(|bag| self.removes_whole && bag.stored_len() > 0) else {
            return Ok(());
        };
        let mut kept = BTreeSet::new();
        let mut way = vec![Some(bag)];
        for row in branch.rows() {
            way.truncate(usize::from(row.depth) + 1);
            let old = way.last().and_then(|bag| bag.as_ref()?.child(&row.label));
            kept.extend(old.map(|old| old.id()));
            way.push(old);
        }
        let records = Vec::from_iter(self.records_in(bag, kept).map(|record| record.id()));
        let ops = records.into_iter().map(|record| self.retire(record));
        let ops = ops.collect::<Result<Vec<_>, _>>()?;
        if self.can_afford(&ops) {
            return ops.into_iter().try_for_each(|op| self.push(op));
        }
        self.fresh.later_removes.extend(ops);
        Ok(())
    }

    /// Returns the op that removes a record whole.
    fn retire(&mut self, record: NodeId) -> Result<TreeOp, IntentError> {
        if self.view.head.kept.records.is_full() {
            return Err(IntentError::conflicts_full(self.path(record)));
        }
        let node = self.home(record)?;
        self.fresh.retired.insert(node.id());
        let unseen = OnConcurrentWrite::Remove;
        Ok(TreeOp::Remove { node, unseen })
    }

    /// Returns a Move in place for each record that a confirmed save must keep. No Remove applies across a Move that it
    /// has not seen.
    pub(crate) fn moves_in_place(&self, saved: BagNode<'_>) -> Vec<TreeOp> {
        let around = std::iter::successors(Some(saved), BagNode::parent)
            .filter(|node| self.is_record(*node));
        let is_record = self.is_record(saved);
        let inside = self.records_in(saved, BTreeSet::new());
        let records = around.chain(inside.take_while(|_| !is_record));
        let moves = records.filter_map(|record| {
            Some(TreeOp::Move {
                node: self.home(record.id()).ok()?,
                parent: self.home(record.parent()?.id()).ok()?,
                order: self.key(record.id()),
            })
        });
        let granted = moves.filter(|op| self.is_granted(op));
        let mut ops = Vec::from_iter(granted.take(TRANSACTION_EVENTS_MAX));
        if !self.can_afford(&ops) {
            ops.clear();
        }
        ops
    }

    /// Whether these ops leave half of the transaction free. An attempt without differences is the retry of one that was too
    /// large, so it can afford none.
    fn can_afford(&self, ops: &[TreeOp]) -> bool {
        let bytes = ops
            .iter()
            .filter_map(|op| op_bytes(op, TRANSACTION_BYTES_MAX));
        self.writes_differences
            && self.ops.len() + ops.len() <= TRANSACTION_EVENTS_MAX / 2
            && self.bytes_of(0, self.ops.len()) + bytes.sum::<usize>() <= TRANSACTION_BYTES_MAX / 2
    }

    /// Returns the outermost records in a bag that are not `kept`.
    fn records_in<'b>(
        &self,
        bag: BagNode<'b>,
        kept: BTreeSet<NodeId>,
    ) -> impl Iterator<Item = BagNode<'b>> {
        let mut walk = bag.stored_walk();
        std::iter::from_fn(move || {
            let is_wanted = |node: BagNode<'_>| !kept.contains(&node.id()) && self.is_record(node);
            let record = walk.find(|visited| is_wanted(visited.node))?.node;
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

    pub(crate) fn is_record(&self, node: BagNode<'_>) -> bool {
        if self.is_converted_item(node) {
            return true;
        }
        let tree = &self.view.head.tree;
        let is_unit =
            node.parent().is_some_and(marks::is_marked_list) || self.has_dependent_shares(node);
        (is_unit || node.is_bag())
            && !self.is_made(node.id())
            && tree.nodes.get(&node.id()).is_some_and(|known| {
                known.home.depth() < DEPTH_MAX && (is_unit || tree.is_record(known))
            })
            && !is_collection(node)
    }

    /// A process writes the total of its adds. So if a removal spared a concurrent add, the earlier adds would return too.
    /// An edit of a merged text means nothing without the earlier ones.
    fn has_dependent_shares(&self, node: BagNode<'_>) -> bool {
        let id = node.id();
        let holder = (self.view.merged.get(id)).filter(|merged| !merged.is_hidden);
        let shares = holder.and_then(|_| self.view.head.node(id)?.shares());
        shares.is_some_and(|shares| {
            shares
                .values()
                .any(|share| share.policy().is_none() || share.is_text())
        })
    }
}

fn is_collection(bag: BagNode<'_>) -> bool {
    let has_fields = !marks::is_marked_list(bag);
    let is_own_value = |node: BagNode<'_>| {
        has_fields && !node.is_bag() && node.parent().is_some_and(|own| own.id() == bag.id())
    };
    let mut others = bag.stored_walk().filter(|at| !is_own_value(at.node));
    others.nth(RECORD_NODES_MAX).is_some()
}

impl Tree {
    /// Whether a bag is a list, or was written in one piece with a value or a list among its fields. In contrast, the
    /// Create of a bag on the way to a value follows the Create of that value.
    pub(super) fn is_record(&self, bag: &Node) -> bool {
        if bag.home.is_root() || is_list(bag) {
            return !bag.home.is_root();
        }
        // A field that is often removed or replaced leaves many dead children.
        let shown = self.children(bag.home.id());
        let shown = shown.filter_map(|id| self.nodes.get(&id));
        let dead = self.nodes.children(bag).take_while(|_| !bag.is_alive());
        let mut fields = Vec::new();
        let mut bags = 0;
        for child in shown.chain(dead) {
            fields.extend(created(child).map(|rank| (rank, child)));
            bags += usize::from(child.cells.get(&Cell::Scalar).is_empty());
            if bags > RECORD_NODES_MAX || fields.len() > RECORD_FIELDS_MAX {
                return false;
            }
        }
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
        let has_value_after = |start: Rank, fields: &[(Rank, &Node)]| {
            fields
                .iter()
                .any(|(rank, field)| are_together(start, *rank) && is_value(field))
        };
        let Some((&(first, _), others)) = fields.split_first() else {
            return false;
        };
        match created(bag) {
            Some(own) if first < own && are_together(first, own) => false,
            Some(own) if are_together(own, first) => has_value_after(own, &fields),
            // A Move has replaced the Create, or the bag has replaced a value.
            _ => has_value_after(first, others),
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

/// Whether `later` may be `first`, or follow it in one transaction. The parts of a transaction's events have consecutive
/// timestamps.
fn are_together(first: Rank, later: Rank) -> bool {
    let Some([stamps, events]) = later.minus(&first).filter(|_| first <= later) else {
        return false;
    };
    stamps == events || stamps.cast_unsigned() <= RECORD_STAMPS_MAX
}
