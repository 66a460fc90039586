//! The files that a token with scopes may attach. Without this check, it could download any file whose hash it knows.

use std::collections::BTreeSet;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{GuardedEdit, Value};
use dhlrs_json::document::written_hashes;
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
