//! The present values of a forward whose first copy is pending, as a part of its backlog.
//!
//! The first entry after the forward's beginning also holds the values before that change. The log and the spool therefore
//! keep them like any change, at each member of a strong store. While there is no such entry, the newest tree has them.
//! They form a leading message with the paths of the source, which is never sent and has no counter.
//!
//! If a restart sent the backlog without these values, the target would get parts of records.

use dhlrs_bag::{Bag, Branch, Content, Edit, GuardedEdit, Precondition, Snapshot};
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::durable::chunk::{Entry, ForwardPayload};

use crate::forward::content::MatchingPaths;

/// Returns the message with the matches of a tree and their ancestors. `None`: it would exceed `bytes_max`.
pub(super) fn message(
    pattern: &Pattern,
    tree: &Snapshot,
    bytes_max: u64,
) -> Option<Vec<GuardedEdit>> {
    let mut edits = vec![GuardedEdit {
        edit: Edit::SetAttributes {
            path: Path::ROOT,
            attributes: tree.root().attributes().clone(),
        },
        precondition: Some(Precondition::Missing),
    }];
    let mut bytes_left = usize::try_from(bytes_max).unwrap_or(usize::MAX);
    let mut previous = Path::ROOT;
    for path in MatchingPaths::new(pattern, tree.clone()) {
        let steps = path.step_texts().zip(previous.step_texts());
        let shared_depth = steps.take_while(|(own, other)| own == other).count();
        for depth in shared_depth + 1..=path.depth() {
            let edit = copy(tree, path.head(depth).into_owned())?;
            let bytes = dhlrs_codec::encoded_bytes(&edit, bytes_left).ok()?;
            bytes_left = bytes_left.checked_sub(bytes)?;
            edits.push(edit);
        }
        previous = path;
    }
    Some(edits)
}

fn copy(tree: &Snapshot, path: Path<'static>) -> Option<GuardedEdit> {
    let node = tree.stored_node(&path)?;
    let value = node.stored_value().cloned();
    let edit = Edit::Set {
        content: Some(value.map_or_else(|| Content::Branch(Branch::new()), Content::Value)),
        attributes: Some(node.attributes().clone()),
        path,
        position: None,
        overwrite: false,
    };
    Some(edit.into())
}

/// Removes the [`message`] from a payload. No other edit of a backlog has a precondition.
pub(super) fn take(payload: &mut ForwardPayload) -> Option<Vec<GuardedEdit>> {
    let is_present = payload.messages.first()?.first()?.precondition.is_some();
    is_present.then(|| payload.messages.remove(0))
}

/// Returns the tree before the change of an entry. `None`: the entry does not hold it.
pub(super) fn tree_before(entry: &Entry) -> Option<Snapshot> {
    let edits = take(&mut entry.decode().ok()??)?;
    let mut bag = Bag::new();
    for GuardedEdit { edit, .. } in edits {
        bag.edit(edit).ok()?;
    }
    Some(bag.snapshot())
}
