//! The files that a token with scopes may attach. Without this check, it could download any file whose hash it knows.

use std::collections::BTreeSet;

use dhlrs_bag::document::{Action, Document, NewItem};
use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Content, Edit, GuardedEdit, Value};
use dhlrs_json::document::attached_hashes;
use dhlrs_path::Path;
use dhlrs_wire::View;
use dhlrs_wire::access::Right;

use crate::response::failure::Failure;
use crate::write::Writer;

/// Refuses edits that refer to a file, unless the caller has uploaded that file or may read it. The caller must be able to
/// write the paths of the edits.
pub(super) async fn check(writer: &Writer<'_>, edits: &[GuardedEdit]) -> Result<(), Failure> {
    let name = writer.target.store.store();
    let readable = writer.principal.scope(Right::Read, writer.target.is_here);
    if readable.covers(name, &Path::ROOT) {
        return Ok(());
    }
    // Most files stay where they are, so the written paths are searched before all that the caller may read.
    let mut places = BTreeSet::new();
    let mut hashes = BTreeSet::new();
    for GuardedEdit { edit, .. } in edits {
        for hash in written_hashes(edit) {
            places.insert(edit.path().without_query().into_owned());
            hashes.insert(hash);
        }
    }
    hashes.retain(|hash| !writer.senders.has_sent(writer.request, hash));
    for place in places
        .into_iter()
        .chain(Vec::from_iter(readable.places_in(name.as_str()).cloned()))
    {
        if hashes.is_empty() {
            break;
        }
        let mut rows = writer.store.read(place).view(View::Stored).await?;
        while !hashes.is_empty()
            && let Some(row) = rows.next().await?
        {
            if let Some(hash) = row.attributes.get(BLOB).and_then(Value::as_text) {
                hashes.remove(hash);
            }
        }
    }
    if hashes.is_empty() {
        return Ok(());
    }
    Err(
        Failure::denied("the token may not read a file that this write refers to")
            .hint("upload the file again"),
    )
}

/// Returns the strings that the edit may write to [`BLOB`] attributes.
fn written_hashes(edit: &Edit) -> BTreeSet<&str> {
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
        Edit::Replace { branch, .. } | Edit::Merge { branch, .. } => rows = branch.rows(),
        _ => {}
    }
    values.extend(rows.iter().filter_map(|row| row.attributes.get(BLOB)));
    values.into_iter().filter_map(Value::as_text).collect()
}
