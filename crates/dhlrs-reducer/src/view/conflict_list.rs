//! All conflicts of a branch.

use std::collections::BTreeMap;

use dhlrs_bag::{BagNode, Tree, Value, marks};
use dhlrs_feed::Cell;
use dhlrs_path::Path;
use dhlrs_policy::Sibling;

use crate::log::rank::Rank;
use crate::tree::shares::sibling;
use crate::tree::world::World;
use crate::{ConflictIndex, ConflictKind, ConflictReader, NodeConflict, RemovedRecords, TreeView};

pub(crate) fn conflicts_below(
    view: TreeView<'_>,
    index: &ConflictIndex,
    tree: &Tree,
    path: &Path<'_>,
) -> Vec<(Path<'static>, NodeConflict)> {
    let Some(top) = tree.stored_node(path) else {
        return RemovedRecords { view }.overruled_near(path);
    };
    let mut conflicts = Vec::new();
    for node in candidates(index, tree, top) {
        let own = ConflictReader { view }.conflicts_of(node.id()).into_iter();
        conflicts.extend(own.map(|conflict| (node.path(), conflict)));
        conflicts.extend(duplicates(view.head, node));
    }
    conflicts.extend(RemovedRecords { view }.overruled_near(&top.path()));
    conflicts
}

/// Returns the bag nodes of a branch that may have conflicts, in document order.
fn candidates<'a>(index: &ConflictIndex, tree: &'a Tree, top: BagNode<'a>) -> Vec<BagNode<'a>> {
    let found = index.found();
    let Some(found) = found.filter(|found| top.stored_walk().nth(found.len()).is_some()) else {
        let below = top.stored_walk().map(|visited| visited.node);
        return std::iter::once(top).chain(below).collect();
    };
    let way_up = |node: &BagNode<'a>| std::iter::once(*node).chain(node.ancestors());
    let mut nodes = Vec::from_iter(found.iter().filter_map(|id| tree.node_by_id(*id)));
    nodes.retain(|node| way_up(node).any(|bag| bag.id() == top.id()));
    nodes.sort_by_cached_key(|node| {
        let steps = way_up(node).filter(|step| step.parent().is_some());
        let mut places = Vec::from_iter(steps.map(|step| step.index()));
        places.reverse();
        places
    });
    nodes
}

/// Returns the winning write of the field `id` of a bag, unless it is null.
pub(super) fn id_write(head: &World, item: BagNode<'_>) -> Option<(Rank, Value)> {
    let field = item.child("id")?.id();
    let write = head.concurrent_writes(field, &Cell::Scalar).pop();
    write.filter(|(_, id)| !id.is_null())
}

/// For a list, returns the items whose `id` another author has given to an earlier item.
pub(super) fn duplicates(head: &World, list: BagNode<'_>) -> Vec<(Path<'static>, NodeConflict)> {
    if !marks::is_marked_list(list) {
        return Vec::new();
    }
    let mut writes: BTreeMap<_, Vec<Sibling>> = BTreeMap::new();
    let mut conflicts = Vec::new();
    for item in marks::children(list) {
        let Some((rank, id)) = id_write(head, item) else {
            continue;
        };
        let own = sibling(&rank, &id);
        let earlier = writes.entry((id.type_name(), id.to_string())).or_default();
        // If one author repeats an `id`, as in a log of sensors, it is no key in this list.
        if earlier.iter().any(|other| other.author == own.author) {
            return Vec::new();
        }
        if let Some(first) = earlier.first() {
            let mut values = vec![first.clone(), own.clone()];
            values.sort_by_key(|value| value.stamp);
            let conflict = NodeConflict::new(ConflictKind::Duplicate, values);
            conflicts.push((item.path(), conflict));
        }
        earlier.push(own);
    }
    conflicts
}
