//! JSON Merge Patch (RFC 7386) on documents.

use dhlrs_bag::document::{Document, Placement};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Edit};
use dhlrs_path::Path;

use crate::content::{Writer, by_labels};
use crate::error::{PlanError, invalid};
use crate::files;
use crate::items::marking;
use crate::labels::key_label;
use crate::scalars::with_stored_type;

pub(crate) fn patch(
    writer: &mut Writer<'_>,
    path: &Path<'static>,
    document: &Document,
) -> Result<(), PlanError> {
    let old = writer.tree.stored_node(path);
    let path = &by_labels(path, old);
    let members = match document {
        Document::Scalar(value) => {
            let value = with_stored_type(value, old.and_then(|old| old.stored_value()), false);
            return replace(writer, path, &Document::Scalar(value));
        }
        Document::Object(members) if !files::is_description(document) => members,
        _ => return replace(writer, path, document),
    };
    if let Some(file) = old.filter(|old| path.query().is_none() && files::is_file(*old)) {
        return members.first().map_or(Ok(()), |_| files::refuse_file(file));
    }
    let is_list = old.is_some_and(|old| match old.stored_value() {
        Some(value) => value.as_list().is_some(),
        None => marks::is_marked_list(old),
    });
    if is_list
        && members
            .iter()
            .any(|(key, _)| !key.is_empty() && marks::is_item(key))
    {
        return Err(invalid(format!(
            "`{path}` is a list, and this patch would replace it by an object: patch the item itself, as in `{path}.#0`"
        )));
    }
    let Some(object) = old.filter(|old| !is_list && old.stored_value().is_none()) else {
        return replace(writer, path, &without_nulls(document));
    };
    // The labels of an unmarked bag decide whether it reads as a list, and the patch changes them.
    let may_be_list = match Shape::of(object.attributes()) {
        Some(shape) => shape == Shape::List,
        None => object.child("0").is_none() && members.iter().any(|(key, _)| key.as_str() == "0"),
    };
    if may_be_list {
        writer.edits.push(marking(path.clone(), Shape::Object));
    }
    for (key, member) in members {
        let label = key_label(key.as_str())?;
        let path = path.child(&label)?;
        if object.child(&label).is_none() {
            refuse_path_as_key(object, key.as_str())?;
        }
        if *member == Document::NULL {
            writer.edits.push(Edit::Remove { path });
            continue;
        }
        patch(writer, &path, member)?;
        if label.as_str() != key.as_str() {
            let attributes = marks::attribute(marks::KEY, key.clone());
            writer.edits.push(Edit::SetAttributes { path, attributes });
        }
    }
    Ok(())
}

/// Gives a field new content. Unlike the path of a `set`, the field keeps its TTL.
fn replace(
    writer: &mut Writer<'_>,
    path: &Path<'static>,
    document: &Document,
) -> Result<(), PlanError> {
    writer.set(path, document, &Placement::default())?;
    if let Some(has_ttl) = writer.style.context.has_ttl
        && path.query().is_none()
        && let Some(old) = writer.tree.stored_node(path)
        && has_ttl(old.id())
    {
        writer.cleared.pop_if(|(_, id)| *id == old.id());
        writer.updated.push(path.clone());
    }
    Ok(())
}

/// Returns the result of a patch on nothing.
fn without_nulls(patch: &Document) -> Document {
    match patch {
        Document::Object(members) if !files::is_description(patch) => {
            let members = members
                .iter()
                .filter(|(_, member)| *member != Document::NULL);
            let members = members.map(|(key, member)| (key.clone(), without_nulls(member)));
            Document::Object(members.collect())
        }
        _ => patch.clone(),
    }
}

/// Refuses a new key that would name an existing field if it were a path.
fn refuse_path_as_key(object: BagNode<'_>, key: &str) -> Result<(), PlanError> {
    let mut steps = key.split(['/', '.']);
    match steps.try_fold(object, |bag, label| bag.child(label)) {
        Some(field) => Err(invalid(format!(
            "the key `{key}` of the patch is one field name, but `{}` exists. To change that field, nest the objects. \
             To create the key, use `set`",
            field.path()
        ))),
        None => Ok(()),
    }
}
