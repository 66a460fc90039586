//! Attachments in documents. An attachment reads as null, or with the option `files` as
//! `{"$file":{"name","type","size","hash"}}`.

use dhlrs_bag::{BagNode, Value, marks};
use dhlrs_wire::{Refusal, RefusalKind};

use super::Document;

pub(super) fn is_file(node: BagNode<'_>) -> bool {
    marks::file_fields(node.value(), node.attributes()).is_some()
}

pub(super) fn has_file(row: BagNode<'_>) -> bool {
    is_file(row) || row.walk().any(|visited| is_file(visited.node))
}

pub(super) fn description(node: BagNode<'_>) -> Option<Document> {
    let fields = marks::file_fields(node.value(), node.attributes())?;
    let fields = fields.map(|(name, value)| (name.into(), Document::Scalar(value)));
    Some(Document::Object(vec![(
        marks::FILE.into(),
        Document::Object(fields.into()),
    )]))
}

pub(super) fn is_description(document: &Document) -> bool {
    matches!(document, Document::Object(members) if members.len() == 1 && members[0].0.as_str() == marks::FILE)
}

/// Refuses a `$file` description unless it matches the file stored at that path. A document cannot attach, copy or rename a
/// file.
pub(super) fn check(
    label: &str,
    described: &Document,
    stored: Option<BagNode<'_>>,
) -> Result<(), Refusal> {
    let digest = super::item_matcher::digest;
    if stored
        .and_then(description)
        .is_some_and(|stored| digest(&stored) == digest(described))
    {
        return Ok(());
    }
    let message = format!(
        "`{label}` refers to a file that is not attached at that path: read the document again, or attach the file"
    );
    Err(Refusal::new(RefusalKind::Invalid, message))
}

/// Returns whether a part of a document may represent a stored file.
pub(super) fn may_be_file(document: &Document) -> bool {
    *document == Document::Scalar(Value::Null) || is_description(document)
}

/// Returns the document as it reads without the option `files`.
pub(super) fn undescribed(document: &Document) -> Document {
    match document {
        _ if is_description(document) => Document::Scalar(Value::Null),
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
