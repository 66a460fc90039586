//! The placements that a forward sends. A list that is sent itself needs none, because the ranks of its items are
//! attributes.

use std::collections::BTreeMap;

use dhlrs_bag::{
    BagNode, Change, ChangeKind, Edit, GuardedEdit, NodeId, Position, Snapshot, marks,
};
use dhlrs_path::Path;
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::edits::placement::{Side, sibling, stored_children, unlisted_parent};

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

/// Returns the bag of a node, unless the bag arrives as a list.
fn placed_in<'a>(forward: &Forward, node: BagNode<'a>) -> Option<BagNode<'a>> {
    let is_left_out = |bag: &BagNode<'_>| !forward.pattern.matches_path(&bag.path());
    unlisted_parent(node).or_else(|| node.parent().filter(is_left_out))
}
