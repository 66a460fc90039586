//! Tracks the descendants that ops remove from bags. A change identifies only the bag that was removed or replaced.

use dhlrs_bag::{
    Attributes, Bag, BagNode, Change, ChangeKind, Changes, Content, ImageRow, NodeId, Op, Value,
};

use crate::inside::version::Version;
use crate::{Departed, Inside};

/// Estimated memory overhead of one node in bytes, excluding its value and attributes.
pub const NODE_BYTES: u64 = 256;

/// The descendants that the ops of one revision removed from bags.
#[derive(Debug, Default)]
pub struct Lost {
    /// The removed nodes, kept for resumed watches that follow one of these nodes.
    pub departed: Departed,
    /// Estimated bytes of memory that the removed nodes used.
    pub bytes: u64,
    /// The tree before the first change of a whole branch, and the number of changes that precede that change. `None`:
    /// no branch has changed.
    before: Option<(usize, Version)>,
    /// The number of changes so far.
    told: usize,
}

impl Lost {
    /// Applies ops like [`Bag::apply`], and records the removed descendants. This walks each removed bag once more than
    /// [`Bag::apply`] does.
    pub fn apply(&mut self, bag: &mut Bag, ops: &[Op], revision: u64) -> Vec<Change> {
        debug_assert!(
            self.told == 0 || !matches!(self.before, Some((_, Version::Branch(_)))),
            "ops follow the last ones"
        );
        let mut changes = Vec::new();
        let mut from = 0;
        for (at, op) in ops.iter().enumerate() {
            let taken = taken_from(op);
            if taken.is_none() && (self.before.is_some() || !may_be_of_branch(op)) {
                continue;
            }
            // The preceding ops determine the content of the bag.
            if from < at {
                changes.extend(bag.apply(ops.get(from..at).unwrap_or_default(), revision));
                from = at;
            }
            if self.before.is_none() && is_of_branch(bag, op) {
                self.before = Some((self.told + changes.len(), Version::Whole(bag.snapshot())));
            }
            if let Some(node) = taken.and_then(|id| bag.node_by_id(id)) {
                self.note(&node);
            }
        }
        let last = bag.apply(ops.get(from..).unwrap_or_default(), revision);
        // Most writes have one op, and keep its list.
        if changes.is_empty() {
            changes = last;
        } else {
            changes.extend(last);
        }
        self.told += changes.len();
        changes
    }

    /// Like [`apply`](Self::apply), for the last ops of a revision. A revision that only replaces, adds or removes one small branch
    /// then keeps no snapshot.
    pub fn apply_last(&mut self, bag: &mut Bag, ops: &[Op], revision: u64) -> Vec<Change> {
        if let [op @ (Op::Insert { .. } | Op::Write { .. } | Op::Remove { .. })] = ops
            && self.told == 0
            && self.before.is_none()
            && is_of_branch(bag, op)
        {
            let top = taken_from(op).and_then(|id| bag.node_by_id(id));
            self.before = Version::of_branch(bag, top).map(|branch| (0, branch));
        }
        self.apply(bag, ops, revision)
    }

    /// Records the tree as it is before a replica applies a batch of events.
    pub fn note_before(&mut self, bag: &Bag) {
        let told = self.told;
        self.before
            .get_or_insert_with(|| (told, Version::Whole(bag.snapshot())));
    }

    /// Counts the changes from applying one batch of events, and the bytes that these changes removed from the tree.
    pub fn note_notified(&mut self, changes: &[Change]) {
        self.told += changes.len();
        let Some((_, Version::Whole(before))) = &self.before else {
            return;
        };
        for change in changes {
            let is_removed = change.kind == ChangeKind::Remove;
            let is_replaced = change.kind == ChangeKind::Replace
                || change.old.is_branch() && !change.new.is_branch();
            if (is_removed || is_replaced)
                && let Some(node) = before.node_by_id(change.id)
            {
                let inside = node.walk().map(|visited| visited.node);
                let lost = inside.chain(is_removed.then_some(node));
                self.bytes += lost.map(|node| node_bytes(&node)).sum::<u64>();
            }
        }
    }

    /// Returns the nodes that were added or removed inside branches in this revision. `changes` are all changes of the
    /// revision.
    pub fn inside(&self, changes: &Changes, bag: &Bag) -> Inside {
        let (from, before) = match &self.before {
            Some((from, before)) => (*from, Some(before.clone())),
            None => (0, None),
        };
        Inside::since(&changes.list, from, before, || bag.snapshot())
    }

    fn note(&mut self, node: &BagNode<'_>) {
        if node.is_empty() {
            return;
        }
        for visited in node.walk() {
            let node = visited.node;
            if let Some(bag) = node.parent() {
                self.departed.push(node.id(), bag.id());
            }
            self.bytes += node_bytes(&node);
        }
    }
}

/// Returns the node whose content the op removes.
fn taken_from(op: &Op) -> Option<NodeId> {
    match op {
        Op::Remove { id }
        | Op::Write {
            id,
            content: Some(_),
            ..
        } => Some(*id),
        _ => None,
    }
}

/// Whether an op may insert, remove or move more than one node. This does not look at the tree.
fn may_be_of_branch(op: &Op) -> bool {
    match op {
        Op::Insert { content, .. } => is_branch(content),
        Op::Move { .. } | Op::Rename { .. } => true,
        _ => false,
    }
}

/// Whether an op inserts, removes or moves more than one node of this tree.
fn is_of_branch(bag: &Bag, op: &Op) -> bool {
    let holds = |id: &NodeId| (bag.node_by_id(*id)).is_some_and(|node| node.stored_len() > 0);
    match op {
        Op::Insert { content, .. } => is_branch(content),
        Op::Write {
            id,
            content: Some(placed),
            ..
        } => is_branch(&placed.content) || holds(id),
        Op::Remove { id } | Op::Move { id, .. } | Op::Rename { id, .. } => holds(id),
        _ => false,
    }
}

fn is_branch(content: &Content) -> bool {
    matches!(content, Content::Branch(branch) if !branch.is_empty())
}

/// Estimates the memory that a node uses in bytes, excluding its descendants.
pub fn node_bytes(node: &BagNode<'_>) -> u64 {
    let value = |value: Option<&Value>| value.map_or(0, Value::encoded_bytes) as u64;
    let stored = match node.has_overlay() && !node.is_overlay() {
        true => value(node.stored_value()),
        false => 0,
    };
    let attributes: &Attributes = node.attributes();
    NODE_BYTES + value(node.value()) + stored + attributes.encoded_bytes() as u64
}

/// Like [`node_bytes`], for the row of a node.
pub(crate) fn row_bytes(row: &ImageRow) -> u64 {
    NODE_BYTES
        + (row.value.as_ref().map_or(0, Value::encoded_bytes) + row.attributes.encoded_bytes())
            as u64
}
