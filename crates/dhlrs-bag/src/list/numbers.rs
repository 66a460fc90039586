//! In a list, a number is a position: `list.1` is the second item, like `list.#1`.
//!
//! A list that an earlier release stored may have numeric labels. Such a list is addressed by label only, because a path
//! that was printed for one of its items must never select another item.

use dhlrs_path::{Path, Step};

use crate::slot::View;
use crate::{BagNode, Tree, Value, marks};

/// Returns the item at the position that `label` names. `None`: the label is not a number, the bag is not a list or has
/// numeric labels, or the list is shorter.
pub fn by_number<'a>(list: BagNode<'a>, label: &str) -> Option<BagNode<'a>> {
    let position = position(label).filter(|_| list.tree.has_positions(list.at))?;
    marks::child_at(list, position)
}

/// Replaces each position in a path, such as the `1` in `list.1`, with the label of its item. Returns `None` if the
/// path is unchanged. The items of a list of scalars are not bag nodes: see [`scalar_item`](marks::scalar_item).
pub fn by_numbers(tree: &Tree, path: &Path<'_>) -> Option<Path<'static>> {
    by_numbers_below(tree.root(), path)
}

/// Like [`by_numbers`], for a path that is relative to a bag.
pub fn by_numbers_below(mut bag: BagNode<'_>, path: &Path<'_>) -> Option<Path<'static>> {
    path.step_texts().find(|step| marks::is_number(step))?;
    let mut placed: Option<Path<'static>> = None;
    for (depth, step) in path.steps().enumerate() {
        let Some(next) = child(bag, &step) else { break };
        if step.label().is_some_and(marks::is_number) && !marks::is_number(next.label()) {
            let so_far = placed.as_ref().unwrap_or(path);
            placed = Some(marks::with_label(so_far, depth, next.label())?);
        }
        bag = next;
    }
    placed
}

/// Follows one step of a path, in which a number may be a position.
pub fn child<'a>(bag: BagNode<'a>, step: &Step<'_>) -> Option<BagNode<'a>> {
    match bag.tree.step(bag.at, View::Shown, step) {
        Some(at) => Some(bag.tree.seen(at)),
        None => by_number(bag, step.label()?),
    }
}

/// Whether a number below this bag node is a position. That is the case in a list of scalars too.
pub fn has_positions(node: BagNode<'_>) -> bool {
    node.value().and_then(Value::as_list).is_some() || node.tree.has_positions(node.at)
}

/// Returns the first list in which a number of the path is a position, whether or not the list is that long.
pub fn list_along<'a>(tree: &'a Tree, path: &Path<'_>) -> Option<BagNode<'a>> {
    let mut bag = tree.root();
    for step in path.steps() {
        if step.label().is_some_and(marks::is_number) && has_positions(bag) {
            return Some(bag);
        }
        bag = child(bag, &step)?;
    }
    None
}

/// Returns a list with numeric labels along the path, and a number of the path that is one of its positions but none of
/// its labels. The caller may have meant either, so the path must be refused.
pub fn ambiguous_number<'a>(tree: &'a Tree, path: &Path<'_>) -> Option<(BagNode<'a>, i64)> {
    let mut bag = tree.root();
    for step in path.steps() {
        let Some(next) = child(bag, &step) else {
            let number = position(step.label()?)?;
            marks::child_at(bag, number).filter(|_| marks::is_marked_list(bag))?;
            return Some((bag, number));
        };
        bag = next;
    }
    None
}

/// Parses a number in a path.
pub(crate) fn position(label: &str) -> Option<i64> {
    marks::is_number(label).then(|| label.parse().ok())?
}
