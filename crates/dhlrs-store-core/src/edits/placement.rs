//! Placements, which give the target of a forward or a mirror the order of its source's children.
//!
//! A *placement* is a move of a bag node to its own path, before or after a sibling. The target executes it only if the
//! bag node is on the other side of that sibling, so the children of other writers stay where they are.
//!
//! A placement names a sibling, because an index would be wrong beside the children of other writers.

use dhlrs_bag::{BagNode, Edit, Position, Tree, marks};
use dhlrs_path::Step;

/// The side of its sibling on which a bag node belongs.
#[derive(Clone, Copy, Debug)]
pub enum Side {
    After,
    Before,
}

/// Returns the stored neighbour that has the bag node on this side. Overlays are skipped, because a restart lacks them.
pub fn sibling(node: BagNode<'_>, side: Side) -> Option<BagNode<'_>> {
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

/// Whether an edit of a forward is a placement. A forward sends no other moves.
pub fn is_placement(edit: &Edit) -> bool {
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

pub fn unlisted_parent(node: BagNode<'_>) -> Option<BagNode<'_>> {
    node.parent()
        .filter(|bag| marks::Shape::of(bag.attributes()) != Some(marks::Shape::List))
}

pub fn stored_children<'a>(bag: &BagNode<'a>) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
    let mut walk = bag.stored_walk().in_list_order();
    std::iter::from_fn(move || {
        let child = walk.next()?.node;
        walk.skip_inside();
        Some(child)
    })
}
