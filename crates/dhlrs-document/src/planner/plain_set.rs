//! Adapts a plain `set` to the content that it replaces.

use std::borrow::Cow;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Bag, Content, Edit, GuardedEdit, Value, marks};

use crate::error::PlanError;
use crate::files;
use crate::scalars::{stored_scalar, untyped_plain};

/// Converts a `set` of a changed list of scalars into a save, which a replica can merge.
pub(super) fn save_of_list(tree: &Bag, edit: &Edit) -> Option<Action> {
    let Edit::Set {
        path,
        content: Some(Content::Value(list @ Value::List(_))),
        attributes: None,
        position: None,
        ..
    } = edit
    else {
        return None;
    };
    let old = tree.stored_node(path).filter(|_| path.query().is_none())?;
    let is_changed = match old.stored_value() {
        Some(stored) => stored.as_list().is_some() && stored != list,
        None => marks::is_marked_list(old),
    };
    is_changed.then(|| Action::set(Document::of_value(list)))
}

/// Makes a plain `set` of other content than null take the place of a file, instead of hiding it.
pub(super) fn replace_file(tree: &Bag, step: &mut Cow<'_, GuardedEdit>) {
    if let Edit::Set {
        path,
        content: Some(content),
        attributes: None,
        ..
    } = &step.edit
        && !matches!(content, Content::Value(Value::Null))
        && path.query().is_none()
        && let Some(file) = tree.stored_node(path)
        && files::is_file(file)
        && let Edit::Set { attributes, .. } = &mut step.to_mut().edit
    {
        *attributes = Some(files::other_attributes(file));
    }
}

/// Gives the value of a plain `set` the type of the stored value or attribute.
pub(super) fn keep_type(tree: &Bag, step: &mut Cow<'_, GuardedEdit>) -> Result<(), PlanError> {
    let Edit::Set {
        path,
        content: Some(Content::Value(value)),
        ..
    } = &step.edit
    else {
        return Ok(());
    };
    if let Some(value) = untyped_plain(path.as_str(), value, stored_scalar(tree, path))?
        && let Edit::Set { content, .. } = &mut step.to_mut().edit
    {
        *content = Some(Content::Value(value));
    }
    Ok(())
}
