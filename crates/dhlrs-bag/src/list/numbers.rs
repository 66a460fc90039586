//! Numbers the items of a list whose labels are not 0, 1, 2 …, so that programs can use paths
//! such as `list.1`.
//!
//! The attribute [`NUMBERS`] of a list is `true`, or lists the numbers of removed items in ascending order. The
//! remaining numbers are assigned to the items in order.

use dhlrs_path::Path;

use crate::marks::{self, NUMBERS};
use crate::slot::View;
use crate::{AttributesWrite, BagNode, Edit, GuardedEdit, List, Op, Precondition, Tree, Value};

/// A list loses its numbering after this many removals. The limit exists because each removal rewrites the whole list
/// of removed numbers.
const REMOVED_NUMBERS_MAX: usize = 64;

/// Returns the item of a list that has this number.
pub fn by_number<'a>(list: BagNode<'a>, label: &str) -> Option<BagNode<'a>> {
    let has_numbers = || list.children().any(|item| marks::is_number(item.label()));
    let is_position = marks::is_number(label) && marks::is_marked_list(list) && !has_numbers();
    marks::child_at(list, label.parse().ok().filter(|_| is_position)?)
}

/// Resolves item numbers in a path, such as the `1` in `list.1`, to the items' labels. A number that is itself an
/// existing label is kept. Returns `None` if the path is unchanged.
pub fn by_numbers(tree: &Tree, path: &Path<'_>) -> Option<Path<'static>> {
    path.step_texts().find(|step| marks::is_number(step))?;
    let mut bag = tree.root();
    for (depth, step) in path.steps().enumerate() {
        if let Some(at) = tree.step(bag.at, View::Shown, &step) {
            bag = tree.seen(at);
            continue;
        }
        let path = marks::with_label(path, depth, by_number(bag, step.label()?)?.label())?;
        return by_numbers(tree, &path).or(Some(path));
    }
    None
}

/// Applies [`by_numbers`] to an edit. If the edit is a check or creates a bag node, the path's last step is taken as a
/// literal label.
pub fn edit_by_numbers(tree: &Tree, guarded: &GuardedEdit) -> Option<GuardedEdit> {
    let above = |path: &Path<'_>| by_numbers(tree, &path.parent()?)?.join(&path.tail(1)).ok();
    let own = guarded.edit.path();
    let means_label = guarded.precondition == Some(Precondition::Missing)
        || matches!(
            guarded.edit,
            Edit::Set {
                content: None,
                attributes: None,
                ..
            } | Edit::Set {
                position: Some(_),
                ..
            }
        );
    let placed = if means_label && own.query().is_none() {
        above(own)
    } else {
        by_numbers(tree, own)
    };
    let destination = match &guarded.edit {
        Edit::Move { to, .. } if to == own => placed.clone(),
        Edit::Move { to, .. } => above(to),
        _ => None,
    };
    placed.as_ref().or(destination.as_ref())?;
    let mut edited = guarded.clone();
    if let (Edit::Move { to, .. }, Some(destination)) = (&mut edited.edit, destination) {
        *to = destination;
    }
    let (Edit::Set { path, .. }
    | Edit::Document { path, .. }
    | Edit::SetAttributes { path, .. }
    | Edit::SetResolver { path, .. }
    | Edit::Remove { path }
    | Edit::Move { path, .. }
    | Edit::Rename { path, .. }
    | Edit::Sort { path, .. }
    | Edit::Clear { path }
    | Edit::Replace { path, .. }
    | Edit::Merge { path, .. }
    | Edit::Invalidate { path }
    | Edit::Materialise { path }) = &mut edited.edit;
    *path = placed.unwrap_or_else(|| own.clone());
    Some(edited)
}

/// Adds the ops that prevent an item's number from being reassigned to another item. A removal leaves a gap. Any other
/// change of the order disables numbering for that list. `is_rewritten` selects the lists whose numbering the writer
/// has already set.
pub fn keep_numbers(tree: &Tree, ops: &mut Vec<Op>, is_rewritten: impl Fn(BagNode<'_>) -> bool) {
    let around = |id| tree.node_by_id(id)?.parent();
    let (lists, leaving) = match ops.first() {
        Some(Op::Remove { id }) => ([around(*id), None], tree.node_by_id(*id)),
        Some(Op::Move { id, parent, .. }) => ([around(*id), tree.node_by_id(*parent)], None),
        Some(Op::Rename { id, .. }) => ([around(*id), None], None),
        Some(Op::Sort { id, .. }) => ([tree.node_by_id(*id), None], None),
        Some(Op::Insert {
            parent, attributes, ..
        }) if attributes.get(marks::POSITION).is_some() => ([tree.node_by_id(*parent), None], None),
        Some(Op::Write {
            id,
            attributes: Some(AttributesWrite::Merge(written)),
            ..
        }) if written.get(marks::POSITION).is_some() => ([around(*id), None], None),
        _ => return,
    };
    for list in lists.into_iter().flatten() {
        if let Some(removed) = removed_numbers(list).filter(|_| !is_rewritten(list)) {
            let numbers = leaving.and_then(|item| with_gap(removed, marks::index_of(item) as i64));
            ops.push(Op::Write {
                id: list.id(),
                content: None,
                attributes: Some(AttributesWrite::Merge(marks::attribute(
                    NUMBERS,
                    numbers.unwrap_or_default(),
                ))),
                resolver: None,
                autocreated: false,
            });
        }
    }
}

fn with_gap(mut removed: Vec<i64>, index: i64) -> Option<Value> {
    removed.push(
        removed
            .iter()
            .fold(index, |number, gap| number + i64::from(*gap <= number)),
    );
    removed.sort_unstable();
    let list = List::new(removed.into_iter().map(Value::Int).collect()).ok()?;
    (list.items().len() <= REMOVED_NUMBERS_MAX).then(|| list.into())
}

/// Returns the numbers of the list's removed items; `None` if the bag is not a numbered list.
fn removed_numbers(list: BagNode<'_>) -> Option<Vec<i64>> {
    let numbers = list
        .attribute(NUMBERS)
        .filter(|_| marks::is_marked_list(list))?;
    numbers
        .as_list()
        .unwrap_or_default()
        .iter()
        .map(Value::as_int)
        .collect()
}
