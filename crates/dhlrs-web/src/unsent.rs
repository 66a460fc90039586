//! The records that have unsent changes, unsent attachments or drafts.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::{BagNode, Content, Tree};
use dhlrs_blob::BlobId;
use dhlrs_document::blob_of;
use dhlrs_json::document::content_json;
use dhlrs_path::{Path, Pattern};
use serde_json::json;

use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;

/// Returns the matches of a pattern that are not completely on the server, with the drafts applied. While attachments
/// are unsent, this costs O(bag nodes). With `is_whole`, all other matches are listed too.
pub(crate) fn records(handle: &Handle, pattern: &Pattern, is_whole: bool) -> Result<Instruction> {
    let (confirmed, uploads) =
        handle.with_kept(|kept| (kept.confirmed.clone(), kept.uploads.clone()));
    let rows = handle.shared.with(|process| {
        let store = process.engine.store(handle.name())?;
        let tree = store.replica().drafted_tree();
        let unsent = store
            .replica()
            .unsent_events(&confirmed)
            .map(|event| (event, false));
        let drafts = store
            .replica()
            .own_draft_events()
            .map(|event| (event, true));
        let changed = unsent.chain(drafts).filter_map(|(event, is_draft)| {
            Some((store.replica().changed_path(event)?.parse().ok()?, is_draft))
        });
        let uploading = upload_paths(&tree, &uploads).map(|path| (path, false));
        let all = is_whole.then(|| tree.stored_query(pattern));
        let all = all.into_iter().flatten().map(|node| (node.path(), false));
        let mut records = BTreeMap::new();
        for (path, is_draft) in all.chain(uploading).chain(changed) {
            if let Some(record) = record_around(&path, pattern) {
                records.insert(record.to_string(), (tree.node(&record), is_draft));
            }
        }
        let rows = records
            .into_iter()
            .map(|(path, (node, is_draft))| row_json(&path, node, is_draft));
        Some(Vec::from_iter(rows).join(","))
    });
    let rows = rows.ok_or_else(Failure::unexpected)?;
    Ok(Instruction::answer(format!("[{rows}]")))
}

fn upload_paths(tree: &Tree, uploads: &BTreeSet<BlobId>) -> impl Iterator<Item = Path<'static>> {
    let root = (!uploads.is_empty()).then(|| tree.root());
    root.into_iter()
        .flat_map(attachments)
        .filter(|(_, id)| uploads.contains(id))
        .map(|(node, _)| node.path())
}

/// Returns the outermost match at or above a path.
fn record_around<'a>(path: &'a Path<'_>, pattern: &Pattern) -> Option<Path<'a>> {
    (0..=path.depth())
        .map(|depth| path.head(depth))
        .find(|head| pattern.matches_path(head))
}

/// Formats a record as a JSON row. For a removed record, `node` is `None` and the value is null.
fn row_json(path: &str, node: Option<BagNode<'_>>, is_draft: bool) -> String {
    let record = node.map_or_else(|| "null".to_owned(), document_json);
    let files = node.into_iter().flat_map(attachments).map(|(node, id)| {
        json!({ "blob": id.hash.to_string(), "size": id.size_bytes, "path": node.path().as_str() })
    });
    format!(
        r#"{{"path":{},"record":{record},"draft":{is_draft},"attachments":{}}}"#,
        text_to_json(path),
        json!(Vec::from_iter(files)),
    )
}

fn document_json(node: BagNode<'_>) -> String {
    let value = node.value().cloned();
    let content = value.map_or_else(|| node.branch().into(), Content::Value);
    content_json(&content, node.attributes())
}

/// Returns the attachments at and below a bag node.
fn attachments(top: BagNode<'_>) -> impl Iterator<Item = (BagNode<'_>, BlobId)> {
    let below = top.stored_walk().map(|visited| visited.node);
    let nodes = [top].into_iter().chain(below);
    nodes.filter_map(|node| Some((node, blob_of(node.attributes())?)))
}
