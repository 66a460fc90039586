//! The blobs that a store references: they must not be deleted, and the rights to their paths decide who may read them.

use std::collections::BTreeSet;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Attributes, BagNode, Branch, Edit, Name, Value};
use dhlrs_blob::{BlobHash, BlobId};
use dhlrs_document::{blob_of, written_hashes};
use dhlrs_feed::{Cell, Payload, TreeOp};
use dhlrs_path::{NodeName, Path, StoreAddress};
use dhlrs_reducer::{FieldRecords, Verdict};
use dhlrs_wire::{BlobRequest, Extra, Intent, Refusal, RefusalKind};

use crate::machine::Store;
use crate::request::Caller;
use crate::serving::forward::translate::Way;

impl Store {
    /// Lets a `$file` attach a blob that has just arrived in full.
    pub fn note_upload(&mut self, blob: BlobId) {
        self.state.files.get_mut().note_upload(blob);
    }

    /// Forgets the recent uploads. Call this before unreferenced blobs are deleted.
    pub fn forget_uploads(&mut self) {
        self.state.files.get_mut().uploads.clear();
    }

    /// Checks a request for the file at a path. Returns whether the sender may learn that the store has the file. An
    /// upload must first prove that its sender has the file, because anyone can name a hash.
    ///
    /// # Errors
    ///
    /// [`NoBlob`](RefusalKind::NoBlob) if a download names another file than the bag node does.
    pub fn check_file(
        &mut self,
        source: &NodeName,
        path: &Path<'_>,
        request: &BlobRequest,
    ) -> Result<bool, Refusal> {
        let node = self.state.published.tree.stored_node(path);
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
                let message = format!("{}/{path} does not refer to this file", self.state.address);
                return Err(Refusal::new(RefusalKind::NoBlob, message));
            }
        };
        if is_proven {
            self.state
                .files
                .get_mut()
                .note_delivery(source.clone(), id.hash);
        }
        Ok(is_proven)
    }

    /// Whether the store is a mirror, which fetches files from its source.
    #[must_use]
    pub fn fetches_from_source(&self) -> bool {
        self.kind.mirror().is_some()
    }

    /// Returns the store and the path from which a mirror fetches a file. `None`: no bag node refers to the file.
    #[must_use]
    pub fn source_of_file(&self, blob: BlobId) -> Option<(StoreAddress, Path<'static>)> {
        let (source, head) = (self.kind.mirror()?.source()?, &self.state.head);
        let holder = self
            .state
            .files
            .borrow_mut()
            .holder(blob, &head.bag, head.revision)?;
        Some((source.clone(), holder.path()))
    }

    /// Removes the references to files that a forward with scopes has skipped, so that its records arrive. A bag node keeps
    /// the file that it already has.
    pub(super) fn drop_skipped_files(&self, caller: &Caller, intent: &mut Intent) {
        if !intent.extras.contains(&Extra::SkippedFiles)
            || file_scopes(intent).next().is_none()
            || self.kind.strong().is_some()
        {
            return;
        }
        let (files, tree) = (self.state.files.borrow(), &self.state.head.bag);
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
                    let (mut way, mut rows) = (Way::new(path), branch.rows().to_vec());
                    for row in &mut rows {
                        if let Some(path) = way.to(row) {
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
    pub(super) fn check_written_files(
        &mut self,
        caller: &Caller,
        intent: &Intent,
    ) -> Result<(), Refusal> {
        let (files, tree) = (self.state.files.get_mut(), &self.state.head.bag);
        let is_scoped = file_scopes(intent).next().is_some();
        if files.delivered.is_empty() && !is_scoped || self.kind.strong().is_some() {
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
            .flat_map(whole);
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

    /// Returns the hashes referenced by any bag node, backlog, delivery, conflict, draft, waiting event or field record. Trees
    /// that are not on disk yet are included, because any of them may survive a crash. `O(bag nodes + events)`.
    ///
    /// # Errors
    ///
    /// [`Unavailable`](RefusalKind::Unavailable) if a part of the store cannot be read now.
    pub fn named_blobs(&mut self) -> Result<BTreeSet<BlobHash>, Refusal> {
        let is_returning = self.is_returning();
        let state = &mut self.state;
        if !state.is_open() {
            return Err(state.unavailable());
        }
        let mut roots = vec![state.published.tree.root()];
        let unsynced = state.tickets.unsynced.as_ref();
        roots.extend(unsynced.map(|unsynced| unsynced.after_tree.root()));
        if !state.tickets.is_idle() {
            roots.extend(state.tickets.tree_in_flight().map(|tree| tree.root()));
            roots.push(state.head.bag.root());
        }
        let nodes = roots.into_iter().flat_map(whole);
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
        self.serving.forwards.add_queued_files(&mut named)?;
        let (Some(replica), Ok(blob)) = (self.kind.replica(), Name::new(BLOB)) else {
            return Ok(named);
        };
        if replica.awaits_events() || is_returning {
            let message = "the store is catching up with a peer, and changes that it has not received yet may refer \
                to attachments";
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        let (reducer, blob) = (&replica.reducer, Cell::Attribute(blob));
        named.extend(reducer.live_values(&blob).filter_map(|value| hash(&value)));

        named.extend(
            reducer
                .overruled_hashes()
                .iter()
                .filter_map(|(_, value)| hash(value)),
        );
        let mut views = state.config.views.iter_mut();
        let records = views.find(|view| view.name().as_str() == FieldRecords::VIEW);
        let records = records.and_then(|view| view.tree(reducer, None));
        let records = records.ok_or_else(|| {
            let message = "the records of the store cannot be read: restart the node";
            Refusal::new(RefusalKind::Unavailable, message)
        })?;
        named.extend(whole(records.root()).filter_map(|node| hash(node.stored_value()?)));

        let feeds = replica.feeds.set().frontier();
        let idle = feeds.flat_map(|(feed, _)| reducer.idle_events_of(&feed).collect::<Vec<_>>());
        let waiting = idle.filter(|stored| stored.verdict == Verdict::Waits);
        let drafts = replica.drafts.values().flat_map(|draft| &draft.events);
        for event in drafts.chain(waiting.map(|stored| stored.event)) {
            match &event.payload {
                Payload::Tree(TreeOp::Write { cell, value, .. }) if *cell == blob => {
                    named.extend(hash(value));
                }
                // A field record references its attachment by a string in JSON.
                Payload::Other { bytes, .. } => {
                    let text = String::from_utf8_lossy(bytes);
                    let texts = text.split('"');
                    named.extend(texts.filter_map(|text| text.parse::<BlobHash>().ok()));
                }
                _ => {}
            }
        }
        Ok(named)
    }
}

fn file_scopes(intent: &Intent) -> impl Iterator<Item = &Path<'static>> {
    intent.extras.iter().filter_map(|extra| match extra {
        Extra::FileScope(scope) => Some(scope),
        _ => None,
    })
}

fn hash_in(attributes: &Attributes) -> Option<BlobHash> {
    hash(attributes.get(BLOB)?)
}

fn whole(root: BagNode<'_>) -> impl Iterator<Item = BagNode<'_>> {
    std::iter::once(root).chain(root.stored_walk().map(|visited| visited.node))
}

fn hash(value: &Value) -> Option<BlobHash> {
    value.as_text()?.parse().ok()
}
