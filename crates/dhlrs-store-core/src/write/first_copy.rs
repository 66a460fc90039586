//! The first copy of a forward, at its target: only the data that the target lacks is written.
//!
//! The source marks each edit with [`Precondition::Missing`]. The target compares, so the source needs no right to read, and
//! no other writer comes between the comparison and the write.

use dhlrs_bag::{Attributes, Content, Edit, GuardedEdit, Precondition, Tree, Value};
use dhlrs_wire::{Intent, Refusal, RefusalKind, WriteOrigin};

use crate::edits::messages::written_path;

/// Returns a message of a first copy without the data that the tree has, and the first difference. `None`: the intent is no
/// such message.
pub(super) fn lacking(intent: &Intent, tree: &Tree) -> Option<(Intent, Option<Refusal>)> {
    let is_marked = |edit: &GuardedEdit| edit.precondition == Some(Precondition::Missing);
    if intent.origin() != WriteOrigin::Forward || !intent.edits.iter().any(is_marked) {
        return None;
    }
    let mut rest = intent.clone();
    let mut difference = None;
    rest.edits.retain_mut(|guarded| {
        if !is_marked(guarded) {
            return true;
        }
        guarded.precondition = None;
        let path = written_path(&guarded.edit).into_owned();
        let mut differs = || {
            let refusal = || Refusal::new(RefusalKind::Exists, format!("`{path}` differs"));
            difference.get_or_insert_with(refusal);
        };
        let Some(node) = tree.stored_node(&path) else {
            let mut above =
                (0..path.depth()).filter_map(|depth| tree.stored_node(&path.head(depth)));
            let is_blocked = above.any(|node| node.stored_value().is_some());
            if is_blocked {
                differs();
            }
            return !is_blocked;
        };
        let (value, attributes) = content(&guarded.edit);
        let (present, absent): (Vec<_>, Vec<_>) = (attributes.iter().flat_map(|own| own.iter()))
            .partition(|(name, _)| node.attributes().get(name.as_str()).is_some());
        let has_other_value = !path.is_root() && node.stored_value() != value;
        if has_other_value
            || (present.iter())
                .any(|(name, own)| node.attributes().get(name.as_str()) != Some(*own))
        {
            differs();
            return false;
        }
        let attributes: Attributes = (absent.into_iter())
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        let lacks_attributes = !attributes.is_empty();
        guarded.edit = Edit::SetAttributes { path, attributes };
        lacks_attributes
    });
    Some((rest, difference))
}

/// Returns the value and the attributes of the one bag node that an edit copies. A bag has no value.
fn content(edit: &Edit) -> (Option<&Value>, Option<&Attributes>) {
    match edit {
        Edit::Set {
            content: Some(Content::Value(value)),
            attributes,
            ..
        } => (Some(value), attributes.as_ref()),
        Edit::Set { attributes, .. } => (None, attributes.as_ref()),
        Edit::Merge { branch, .. } => (None, branch.rows().first().map(|row| &row.attributes)),
        // An archive gets a Null in this form.
        Edit::SetAttributes { attributes, .. } => (Some(&Value::Null), Some(attributes)),
        _ => (None, None),
    }
}
