//! Decides which writes a nearly full cluster still accepts.

use dhlrs_bag::{Attributes, Bag, Content, Edit, Value};
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Intent};

use crate::kinds::cluster_layout::BAGS_OF_MEMBERS;

/// The maximum size in bytes of a replacement value or of new attributes. Larger writes would fill the log.
const SMALL_BYTES_MAX: usize = 256;
/// The size limit in bytes for the cluster members' own records, and for the metadata of a job.
const RECORD_BYTES_MAX: usize = 4 << 10;

/// Whether a write may add bag nodes, or more than a few bytes to existing bag nodes.
pub(super) fn may_grow(bag: &Bag, intent: &Intent, extras: &[Extra]) -> bool {
    let edits = || intent.edits.iter().map(|guarded| &guarded.edit);
    // A queue moves an item into a bag that it creates, and records the attempts there.
    let moved_to = edits().find_map(|edit| {
        if let Edit::Move { to, .. } = edit {
            Some(to)
        } else {
            None
        }
    });
    let exists = |path: &Path<'_>| {
        bag.stored_node(&path.without_query()).is_some()
            || moved_to.is_some_and(|to| to.strip_prefix(path).is_some())
    };
    let is_small = |value: &Value| value.encoded_bytes() <= SMALL_BYTES_MAX;
    let are_small = |attributes: &Attributes| attributes.encoded_bytes() <= SMALL_BYTES_MAX;
    let is_harmless = |edit: &Edit| match edit {
        Edit::Remove { .. }
        | Edit::Clear { .. }
        | Edit::Move { .. }
        | Edit::Rename { .. }
        | Edit::Invalidate { .. } => true,
        _ if is_record_of_members(edit) => true,
        Edit::Set {
            path,
            content,
            attributes,
            ..
        } => {
            let is_small =
                |content: &Content| matches!(content, Content::Value(value) if is_small(value));
            exists(path)
                && content.as_ref().is_none_or(is_small)
                && attributes.as_ref().is_none_or(are_small)
        }
        Edit::SetAttributes { path, attributes } if moved_to == Some(path) => {
            attributes.encoded_bytes() <= RECORD_BYTES_MAX
        }
        Edit::SetAttributes { path, attributes } => exists(path) && are_small(attributes),
        Edit::Merge { path, branch } | Edit::Replace { path, branch } => {
            exists(path) && branch.is_empty()
        }
        _ => false,
    };
    !edits().all(is_harmless) || !Extra::adds(extras).all(|(path, _)| exists(path))
}

/// Whether an edit writes the cluster members' own records. Such edits must work on a nearly full disk, or no program
/// could start in order to remove data. Users may keep data in the same bags, so the edit must also be small.
fn is_record_of_members(edit: &Edit) -> bool {
    let top = edit.path().step_texts().next();
    top.is_some_and(|top| BAGS_OF_MEMBERS.contains(&top))
        && dhlrs_codec::encoded_bytes(edit, RECORD_BYTES_MAX).is_ok()
}
