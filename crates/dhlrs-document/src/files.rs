//! Attachments in documents. An attachment reads as `{"$file":{"name","type","size","hash"}}`, and in Rust as `None`.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::{Action, Document, NewItem};
use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Attributes, BagNode, Content, Edit, Name, Text, Value, marks};
use dhlrs_blob::BlobId;
use dhlrs_path::Path;

use crate::base::by_key;
use crate::digest::digest;
use crate::error::{PlanError, invalid};
use crate::item_matcher::id;
use crate::planted::{Planted, PlantedContent};

pub(crate) fn is_file(node: BagNode<'_>) -> bool {
    marks::file_hash(node).is_some()
}

pub(crate) fn has_file(row: BagNode<'_>) -> bool {
    is_file(row) || row.walk().any(|visited| is_file(visited.node))
}

/// Whether one of the new items could keep a file of one of the old items. Null keeps a file. With `omits`, so does a field
/// that the item lacks.
pub(crate) fn may_keep<'a>(
    old: impl IntoIterator<Item = BagNode<'a>>,
    items: &[Document],
    omits: bool,
) -> bool {
    let keeps_itself = items.contains(&Document::NULL);
    let keeps_inner = items.iter().any(|item| {
        !matches!(item, Document::Scalar(_)) && (omits || item.has(|part| *part == Document::NULL))
    });
    old.into_iter().any(|node| {
        if is_file(node) {
            keeps_itself
        } else {
            keeps_inner && has_file(node)
        }
    })
}

pub(crate) fn is_description(document: &Document) -> bool {
    fields(document).is_some()
}

/// Whether a document describes the file of this bag node.
pub(crate) fn describes(document: &Document, file: BagNode<'_>) -> bool {
    is_description(document) && digest(&Document::of(file)) == digest(document)
}

/// Returns the attributes that a bag node keeps when it gets new content.
pub(crate) fn other_attributes(node: BagNode<'_>) -> Attributes {
    if !is_file(node) {
        return node.attributes().clone();
    }
    let others = node
        .attributes()
        .iter()
        .filter(|(name, _)| !marks::FILE_ATTRIBUTES.contains(&name.as_str()));
    others
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

/// Refuses a step that would hide a file behind other content.
pub(crate) fn refuse_file(node: BagNode<'_>) -> Result<(), PlanError> {
    if !is_file(node) {
        return Ok(());
    }
    let path = node.path();
    Err(invalid(format!(
        "`{path}` is a file, which this write would hide: write a field beside it or an attribute such as \
         `{path}?caption`, or remove the file first"
    )))
}

/// Returns the edit that makes room for a file: an empty text or bag is a form's placeholder. Other content would hide the file.
pub(crate) fn vacate(node: BagNode<'_>) -> Result<Option<Edit>, PlanError> {
    let path = node.path();
    match node.stored_value() {
        Some(Value::Null) => Ok(None),
        value if value.map_or(node.is_empty(), |value| value.as_text() == Some("")) => {
            Ok(Some(Edit::set(path, Value::Null)))
        }
        _ => Err(invalid(format!(
            "`{path}` has content, which would hide the file: attach the file to a field of its own, or remove the \
             content first"
        ))),
    }
}

/// Returns the file that the attributes of a bag node refer to.
#[must_use]
pub fn blob_of(attributes: &Attributes) -> Option<BlobId> {
    Some(BlobId {
        hash: attributes.get("blob")?.as_text()?.parse().ok()?,
        size_bytes: attributes.get("size")?.as_int()?.try_into().ok()?,
    })
}

/// Returns the file and the attributes that a description stands for. `None`: it is malformed.
pub(crate) fn parse(description: &Document) -> Option<(BlobId, Attributes)> {
    let mut attributes = Attributes::new();
    for (field, value) in fields(description)? {
        let name = match field.as_str() {
            "name" => "file",
            "type" => "mime",
            "size" => "size",
            "hash" => "blob",
            _ => return None,
        };
        let value = value.clone().into_value()?;
        if !value.is_null() {
            attributes.insert(Name::new(name).ok()?, value);
        }
    }
    Some((blob_of(&attributes)?, attributes))
}

/// Refuses a description with further keys. It would read like a file, and have none.
pub(crate) fn refuse_extended(members: &[(Text, Document)]) -> Result<(), PlanError> {
    let mut described = members
        .iter()
        .filter(|(key, _)| key.as_str() == marks::FILE);
    if described.any(|member| parse(&Document::Object(vec![member.clone()].into())).is_some()) {
        return Err(invalid(
            "`$file` must be the only key of its object: put the other fields beside that object",
        ));
    }
    Ok(())
}

fn fields(description: &Document) -> Option<&[(Text, Document)]> {
    match description {
        Document::Object(members)
            if let [(key, Document::Object(fields))] = &members[..]
                && key.as_str() == marks::FILE =>
        {
            Some(fields)
        }
        _ => None,
    }
}

/// Returns the strings that the edit may write to `blob` attributes.
#[must_use]
pub fn written_hashes(edit: &Edit) -> BTreeSet<&str> {
    let names_blob = edit
        .path()
        .query()
        .is_some_and(|query| query.includes(BLOB));
    let mut values = Vec::new();
    let mut rows = &[][..];
    match edit {
        Edit::Document { action, .. } => match &**action {
            Action::Insert {
                item: NewItem::Content(content),
                placement,
                ..
            } => {
                values.extend(placement.attributes.as_ref().and_then(|own| own.get(BLOB)));
                if let Content::Branch(branch) = content {
                    rows = branch.rows();
                }
            }
            Action::Set(Document::Scalar(value), _)
            | Action::Update(Document::Scalar(value))
            | Action::Patch(Document::Scalar(value))
                if names_blob =>
            {
                values.push(value);
            }
            action => return attached_hashes(action),
        },
        Edit::Set {
            content,
            attributes,
            ..
        } => {
            values.extend(attributes.as_ref().and_then(|own| own.get(BLOB)));
            match content {
                Some(Content::Branch(branch)) => rows = branch.rows(),
                Some(Content::Value(value)) if names_blob => values.push(value),
                _ => {}
            }
        }
        Edit::SetAttributes { attributes, .. } => values.extend(attributes.get(BLOB)),
        Edit::Replace { branch, .. } | Edit::Merge { branch, .. } => rows = branch.rows(),
        _ => {}
    }
    values.extend(rows.iter().filter_map(|row| row.attributes.get(BLOB)));
    values.into_iter().filter_map(Value::as_text).collect()
}

/// Returns the hashes of all files that a step can attach, other than those of the content that it replaces.
fn attached_hashes(action: &Action) -> BTreeSet<&str> {
    match action {
        Action::Set(document, _)
        | Action::Update(document)
        | Action::Patch(document)
        | Action::Insert {
            item: NewItem::Document(document),
            ..
        } => changed_hashes(None, document),
        Action::Save { base, value } => changed_hashes(Some(base), value),
        Action::Insert { .. }
        | Action::Move { .. }
        | Action::Add(_)
        | Action::Import(_)
        | Action::Whole
        | Action::RequireNoChildren => BTreeSet::new(),
    }
}

/// Returns the hashes of the descriptions in the parts of `document` that differ from `base`.
pub(crate) fn changed_hashes<'a>(
    base: Option<&Document>,
    document: &'a Document,
) -> BTreeSet<&'a str> {
    let mut hashes = BTreeSet::new();
    let mut left = vec![(base, document)];
    while let Some((base, document)) = left.pop() {
        match (base, document) {
            _ if base == Some(document) => {}
            (_, Document::Scalar(_)) => {}
            _ if let Some(fields) = fields(document) => {
                hashes.extend(fields.iter().filter_map(|(key, field)| match field {
                    Document::Scalar(hash) if key.as_str() == "hash" => hash.as_text(),
                    _ => None,
                }));
            }
            (Some(Document::Object(base)), Document::Object(members)) => {
                let base = by_key(base);
                left.extend(
                    members
                        .iter()
                        .map(|(key, member)| (base.get(key).copied(), member)),
                );
            }
            (Some(Document::List(base)), Document::List(items)) => {
                let base =
                    BTreeMap::from_iter(base.iter().filter_map(|item| Some((id(item)?, item))));
                left.extend(
                    items
                        .iter()
                        .map(|item| (id(item).and_then(|id| base.get(&id).copied()), item)),
                );
            }
            (_, Document::Object(members)) => {
                left.extend(members.iter().map(|(_, member)| (None, member)))
            }
            (_, Document::List(items)) => left.extend(items.iter().map(|item| (None, item))),
        }
    }
    hashes
}

/// Writes all attributes of each replaced file again. A replica skips unchanged ones, so the winner of two concurrent files
/// could otherwise end up with the other's size.
pub(crate) fn rewrite_replaced(
    path: &Path<'static>,
    planted: &Planted<'_>,
    edits: &mut Vec<Edit>,
) -> Result<(), PlanError> {
    match &planted.content {
        PlantedContent::Bag(children) => {
            for child in children
                .iter()
                .filter(|child| !matches!(child.content, PlantedContent::Kept(_)))
            {
                rewrite_replaced(&path.child(&child.label)?, child, edits)?;
            }
        }
        PlantedContent::Value(Value::Null)
            if planted.origin.is_some() && blob_of(&planted.attributes).is_some() =>
        {
            let removed = marks::FILE_ATTRIBUTES
                .iter()
                .filter_map(|name| Some((Name::new(name).ok()?, Value::Null)));
            for attributes in [removed.collect(), planted.attributes.clone()] {
                let path = path.clone();
                edits.push(Edit::SetAttributes { path, attributes });
            }
        }
        _ => {}
    }
    Ok(())
}

/// Returns the document with a null in place of each file.
pub(crate) fn undescribed(document: &Document) -> Document {
    match document {
        _ if is_description(document) => Document::NULL,
        Document::Scalar(_) => document.clone(),
        Document::List(items) => Document::List(items.iter().map(undescribed).collect()),
        Document::Object(members) => Document::Object(
            members
                .iter()
                .map(|(key, member)| (key.clone(), undescribed(member)))
                .collect(),
        ),
    }
}
