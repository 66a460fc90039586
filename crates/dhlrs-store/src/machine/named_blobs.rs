//! The blobs that a store references: they must not be deleted, and the rights to their paths decide who may read them.

use std::collections::BTreeSet;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Attributes, Branch, Edit, Name, Value};
use dhlrs_blob::BlobHash;
use dhlrs_document::{blob_of, written_hashes};
use dhlrs_path::{NodeName, Path};
use dhlrs_store_core::edits::messages::RowPaths;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::files::{hash_of, with_descendants};
use dhlrs_wire::{BlobRequest, Extra, Intent, Refusal, RefusalKind};

use crate::kinds::Kind;
use crate::serving::Serving;

pub(crate) fn check_file(
    state: &mut State,
    source: &NodeName,
    path: &Path<'_>,
    request: &BlobRequest,
) -> Result<bool, Refusal> {
    let node = state.published.tree.stored_node(path);
    let attached = node.and_then(|node| blob_of(node.attributes()));
    let (id, is_proven) = match request {
        BlobRequest::Outline { id, .. } | BlobRequest::Piece { id, .. }
            if attached == Some(*id) =>
        {
            return Ok(true);
        }
        // The outline of a single piece is only its hash.
        BlobRequest::Offer(outline) => {
            let id = outline.id();
            (
                id,
                outline.piece_count() > 1 || outline.fits(0, &[]) || attached == Some(id),
            )
        }
        BlobRequest::Put { id, bytes, .. }
            if blake3::hash(bytes).as_bytes() == id.hash.as_bytes() =>
        {
            (*id, true)
        }
        BlobRequest::Put { .. } => return Ok(true),
        _ => {
            let message = format!("{}/{path} does not refer to this file", state.address);
            return Err(Refusal::new(RefusalKind::NoBlob, message));
        }
    };
    if is_proven {
        state.files.get_mut().note_delivery(source.clone(), id.hash);
    }
    Ok(is_proven)
}

/// Removes the references to files that a forward with scopes has skipped, so that its records arrive. A bag node keeps
/// the file that it already has.
pub(crate) fn drop_skipped_files(state: &State, kind: &Kind, caller: &Caller, intent: &mut Intent) {
    if !intent.extras.contains(&Extra::SkippedFiles)
        || file_scopes(intent).next().is_none()
        || kind.strong().is_some()
    {
        return;
    }
    let (files, tree) = (state.files.borrow(), &state.head.bag);
    let drop_unproven = |path: &Path<'_>, attributes: &mut Attributes| {
        let stored = tree
            .stored_node(path)
            .and_then(|node| hash_in(node.attributes()));
        let written = hash_in(attributes).filter(|hash| Some(*hash) != stored);
        if written.is_some_and(|hash| files.delivery(&caller.source, hash).is_none()) {
            attributes.remove(BLOB);
            // An earlier file must not stay under the new name.
            if let (Some(_), Ok(name)) = (stored, Name::new(BLOB)) {
                attributes.insert(name, Value::Null);
            }
        }
    };
    for guarded in &mut intent.edits {
        match &mut guarded.edit {
            Edit::Set {
                path,
                attributes: Some(attributes),
                ..
            }
            | Edit::SetAttributes { path, attributes } => drop_unproven(path, attributes),
            Edit::Merge { path, branch } => {
                let (mut row_paths, mut rows) = (RowPaths::new(path), branch.rows().to_vec());
                for row in &mut rows {
                    if let Some(path) = row_paths.to(row) {
                        drop_unproven(path, &mut row.attributes);
                    }
                }
                if let Ok(rest) = Branch::from_rows(rows) {
                    *branch = rest;
                }
            }
            _ => {}
        }
    }
}

/// Refuses a write with scopes that refers to a file, unless the writer has delivered that file or may read it. A mirror or
/// a forward would hand the file out. `O(bag nodes in the scopes)` if a file is neither delivered nor at a written path.
pub(crate) fn check_written_files(
    state: &mut State,
    kind: &Kind,
    caller: &Caller,
    intent: &Intent,
) -> Result<(), Refusal> {
    let (files, tree) = (state.files.get_mut(), &state.head.bag);
    let is_scoped = file_scopes(intent).next().is_some();
    if files.delivered.is_empty() && !is_scoped || kind.strong().is_some() {
        return Ok(());
    }
    let mut unproven = BTreeSet::new();
    let mut written_paths = Vec::new();
    for edit in intent.edits.iter().map(|guarded| &guarded.edit) {
        let texts = written_hashes(edit).into_iter();
        for written in texts.filter_map(|text| text.parse::<BlobHash>().ok()) {
            if let Some(index) = files.delivery(&caller.source, written) {
                files.delivered.remove(index);
            } else if is_scoped {
                unproven.insert(written);
                written_paths.push(edit.path().without_query().into_owned());
            }
        }
    }
    written_paths.dedup();
    let paths = written_paths.iter().chain(file_scopes(intent));
    let mut readable = paths
        .filter_map(|path| tree.stored_node(path))
        .flat_map(with_descendants);
    while !unproven.is_empty() {
        let node = readable.next().ok_or_else(|| {
            let message = "the key may not read a file that this write refers to";
            Refusal::new(RefusalKind::NoBlob, message)
        })?;
        if let Some(hash) = hash_in(node.attributes()) {
            unproven.remove(&hash);
        }
    }
    Ok(())
}

pub(crate) fn named_blobs(
    state: &mut State,
    serving: &Serving,
    kind: &Kind,
) -> Result<BTreeSet<BlobHash>, Refusal> {
    if !state.is_open() {
        return Err(state.unavailable());
    }
    let mut roots = vec![state.published.tree.root()];
    let unsynced = state.commit_groups.unsynced.as_ref();
    roots.extend(unsynced.map(|unsynced| unsynced.after_tree.root()));
    if !state.commit_groups.is_idle() {
        roots.extend(state.commit_groups.tree_in_flight().map(|tree| tree.root()));
        roots.push(state.head.bag.root());
    }
    let nodes = roots.into_iter().flat_map(with_descendants);
    let mut named: BTreeSet<BlobHash> = nodes
        .filter_map(|node| hash_in(node.attributes()))
        .collect();
    named.extend(
        state
            .files
            .get_mut()
            .delivered
            .iter()
            .map(|(_, hash)| *hash),
    );
    serving.forwards.add_queued_files(&mut named)?;
    #[cfg(feature = "replicated")]
    if let Kind::Replicated(own) = kind {
        own.add_named_blobs(state, &mut named)?;
    }
    Ok(named)
}

fn file_scopes(intent: &Intent) -> impl Iterator<Item = &Path<'static>> {
    intent.extras.iter().filter_map(|extra| match extra {
        Extra::FileScope(scope) => Some(scope),
        _ => None,
    })
}

fn hash_in(attributes: &Attributes) -> Option<BlobHash> {
    hash_of(attributes.get(BLOB)?)
}
