//! The order of children at the target of a forward.
//!
//! A *placement* is a move of a bag node to its own path, before or after a sibling. The target executes it only if the
//! bag node is on the other side of that sibling, so the children of other writers stay where they are. A list that is
//! sent itself needs no placements, because the ranks of its items are attributes.
//!
//! A placement names a sibling, because an index would be wrong beside the children of other writers.

use std::collections::BTreeMap;

use dhlrs_bag::{
    BagNode, Change, ChangeKind, Edit, GuardedEdit, NodeId, Position, Snapshot, Tree, marks,
};
use dhlrs_path::{Path, Step};

use crate::config::Forward;
use crate::serving::records::stored_children;

/// The side of its sibling on which a bag node belongs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Side {
    After,
    Before,
}

/// The children of one bag that may be out of order at the target, by their index.
type Displaced<'a> = BTreeMap<u64, Child<'a>>;

struct Child<'a> {
    node: BagNode<'a>,
    /// The place of the child among those that the revision appends at the target. `None`: it is not appended.
    appended: Option<usize>,
}

/// Returns the placements that follow the other edits of a revision. `appended` are the bag nodes that those edits
/// create at the target, in their order.
pub(super) fn placements(
    forward: &Forward,
    changes: &[Change],
    appended: &[&Path<'static>],
    tree: &Snapshot,
) -> Vec<GuardedEdit> {
    let mut bags: BTreeMap<NodeId, Displaced<'_>> = BTreeMap::new();
    let created = appended.iter().enumerate();
    let created = created.filter_map(|(place, path)| Some((tree.stored_node(path)?, Some(place))));
    let reordered = changes
        .iter()
        .flat_map(|change| reordered(forward, change, tree));
    for (node, appended) in created.chain(reordered.map(|node| (node, None))) {
        if let Some(bag) = placed_in(forward, node) {
            let children = bags.entry(bag.id()).or_default();
            children.insert(marks::index_of(node), Child { node, appended });
        }
    }
    let mut edits = Vec::new();
    for children in bags.values() {
        place_children(forward, children, &mut edits);
    }
    edits
}

fn reordered<'a>(forward: &Forward, change: &Change, tree: &'a Snapshot) -> Vec<BagNode<'a>> {
    let node = || tree.stored_node(&change.path);
    match change.kind {
        ChangeKind::Sort if forward.pattern.intersects_subtree(&change.path) => {
            node().iter().flat_map(stored_children).collect()
        }
        _ if only_reorders(change, tree) => Vec::from_iter(node()),
        _ => Vec::new(),
    }
}

/// Whether a change moves a bag node within its bag, so that its content need not be sent again.
pub(super) fn only_reorders(change: &Change, tree: &Snapshot) -> bool {
    change.kind == ChangeKind::Move
        && (change.old_path.as_ref()).is_none_or(|old| *old == change.path)
        && (tree.stored_node(&change.path)).is_some_and(|node| unlisted_parent(node).is_some())
}

/// Puts each child after its predecessor, and before the next sibling that is not displaced.
fn place_children(forward: &Forward, children: &Displaced<'_>, edits: &mut Vec<GuardedEdit>) {
    let places = || children.values().map(|child| child.appended);
    let arrive_in_order = places().all(|place| place.is_some()) && places().is_sorted();
    let first = edits.len();
    let mut fixed = None;
    for Child { node, .. } in children.values().rev() {
        let next = sibling(*node, Side::Before);
        if next.is_none_or(|next| !children.contains_key(&marks::index_of(next))) {
            fixed = next;
        }
        edits.extend(fixed.and_then(|fixed| beside(forward, *node, Side::Before, fixed)));
        if !arrive_in_order {
            edits.extend(placement(forward, *node, Side::After));
        }
    }
    edits[first..].reverse();
}

/// Returns the placement of a bag node beside its neighbour. `None`: the forward sends no such neighbour.
pub(super) fn placement(forward: &Forward, node: BagNode<'_>, side: Side) -> Option<GuardedEdit> {
    placed_in(forward, node)?;
    beside(forward, node, side, sibling(node, side)?)
}

fn beside(
    forward: &Forward,
    node: BagNode<'_>,
    side: Side,
    sibling: BagNode<'_>,
) -> Option<GuardedEdit> {
    let path = node.path();
    let is_sent = |path: &Path<'_>| forward.pattern.matches_path(path);
    if !is_sent(&path) || !is_sent(&sibling.path()) {
        return None;
    }
    let label = sibling.label().clone();
    let position = Some(match side {
        Side::After => Position::AfterLabel(label),
        Side::Before => Position::BeforeLabel(label),
    });
    let to = forward.path_at_target(&path)?;
    let path = to.clone();
    Some(Edit::Move { path, to, position }.into())
}

/// Returns the stored neighbour that has the bag node on this side. Overlays are skipped, because a restart lacks them.
pub(crate) fn sibling(node: BagNode<'_>, side: Side) -> Option<BagNode<'_>> {
    let bag = node.parent()?;
    let step = match side {
        Side::After => -1_i8,
        Side::Before => 1,
    };
    if bag.has_overlay() {
        let index = stored_children(&bag).position(|child| child == node)?;
        return stored_children(&bag).nth(index.checked_add_signed(isize::from(step))?);
    }
    let next = |index: &u64| index.checked_add_signed(i64::from(step));
    std::iter::successors(next(&marks::index_of(node)), next)
        .map_while(|index| marks::child_at(bag, i64::try_from(index).ok()?))
        .find(|child| !child.is_overlay())
}

/// Returns the bag of a node, unless the bag arrives as a list.
fn placed_in<'a>(forward: &Forward, node: BagNode<'a>) -> Option<BagNode<'a>> {
    let is_left_out = |bag: &BagNode<'_>| !forward.pattern.matches_path(&bag.path());
    unlisted_parent(node).or_else(|| node.parent().filter(is_left_out))
}

fn unlisted_parent(node: BagNode<'_>) -> Option<BagNode<'_>> {
    node.parent()
        .filter(|bag| marks::Shape::of(bag.attributes()) != Some(marks::Shape::List))
}

/// Whether an edit of a forward is a placement. A forward sends no other moves.
pub(crate) fn is_placement(edit: &Edit) -> bool {
    matches!(edit, Edit::Move { path, to, .. } if path == to)
}

/// Whether a target skips this edit of a forward: a placement that holds already, or names a missing bag node.
pub(crate) fn is_needless(tree: &Tree, edit: &Edit) -> bool {
    let is_misplaced = || {
        let Edit::Move { path, position, .. } = edit else {
            return None;
        };
        let node = tree.stored_node(path)?;
        let bag = unlisted_parent(node).filter(|_| matches!(path.last(), Some(Step::Label(_))))?;
        match position.as_ref()? {
            Position::AfterLabel(label) => Some(node.index() < bag.child(label)?.index()),
            Position::BeforeLabel(label) => Some(node.index() > bag.child(label)?.index()),
            _ => Some(true),
        }
    };
    is_placement(edit) && is_misplaced() != Some(true)
}
