//! Attachments in documents. An attachment reads as `{"$file":{"name","type","size","hash"}}`, and in Rust as `None`.

use dhlrs_bag::document::Document;
use dhlrs_bag::{Attributes, BagNode, marks};

use crate::digest::digest;
use crate::error::{PlanError, invalid};

/// The attributes that describe an attachment.
const FILE_ATTRIBUTES: [&str; 4] = ["blob", "size", "mime", "file"];

pub(crate) fn is_file(node: BagNode<'_>) -> bool {
    marks::file_fields(node.value(), node.attributes()).is_some()
}

pub(crate) fn has_file(row: BagNode<'_>) -> bool {
    is_file(row) || row.walk().any(|visited| is_file(visited.node))
}

pub(crate) fn is_description(document: &Document) -> bool {
    matches!(document, Document::Object(members) if members.len() == 1 && members[0].0.as_str() == marks::FILE)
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
        .filter(|(name, _)| !FILE_ATTRIBUTES.contains(&name.as_str()));
    others
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

pub(crate) fn not_attached(label: &str) -> PlanError {
    invalid(format!(
        "`{label}` refers to a file that is not attached at that path: read the document again, or attach the file"
    ))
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
