//! The attached files on the disk of a node.

use std::collections::BTreeSet;
use std::collections::btree_map::Entry;

use dhlrs_bag::{Attributes, Edit, Name, Value};
use dhlrs_blob::{BlobHash, OutlineBuilder, PIECE_BYTES};
use dhlrs_engine::{CallId, Input};
use dhlrs_path::{Path, StoreName};
use dhlrs_storage::{BlobLimits, Blobs, MemoryVfs, StorageError};
use dhlrs_wire::{BlobReply, BlobRequest, PrunedBlobs, Refusal, RefusalKind};

use crate::cluster::Cluster;
use crate::node::NodeIndex;

impl Cluster {
    /// Puts a file on the disk of a node, and attaches it to a bag node of the node's store.
    pub fn attach(&mut self, node: NodeIndex, store: &str, path: &str, bytes: &[u8]) -> CallId {
        let attributes = self.put_file(node, store, bytes);
        let path = Path::parse(path).map(Path::into_owned).unwrap_or_default();
        let target = format!("{}/{store}", self.name(node));
        self.write(
            node,
            &target,
            vec![Edit::SetAttributes { path, attributes }.into()],
            5_000,
        )
    }

    /// Puts a file on the disk of a node, and returns the attributes that refer to it. A failing disk loses the file.
    pub fn put_file(&mut self, node: NodeIndex, store: &str, bytes: &[u8]) -> Attributes {
        let mut outline = OutlineBuilder::new();
        for piece in bytes.chunks(PIECE_BYTES) {
            let _ = outline.push(piece);
        }
        let outline = outline.finish();
        if let Ok(store) = store.parse() {
            let _ = self.with_blobs(node, &store, |blobs| {
                let held = blobs.begin(0, &outline)?;
                let mut pieces = (0..).zip(bytes.chunks(PIECE_BYTES)).skip(held as usize);
                pieces.try_for_each(|(index, piece)| {
                    blobs.put(0, outline.id(), index, piece).map(drop)
                })
            });
        }
        let size = Value::Int(i64::try_from(bytes.len()).unwrap_or(i64::MAX));
        let fields = [("blob", outline.hash().to_string().into()), ("size", size)];
        let named = |(name, value): (&str, Value)| Some((Name::new(name).ok()?, value));
        fields.into_iter().filter_map(named).collect()
    }

    /// Returns the file of a published bag node. `None`: it refers to no file, or the node's disk lacks the file.
    #[must_use]
    pub fn file_at(&self, node: NodeIndex, store: &str, path: &str) -> Option<Vec<u8>> {
        let holder = self
            .published(node, store)?
            .stored_node(&Path::parse(path).ok()?)?;
        let file = format!("{store}-blobs/{}", holder.attribute("blob")?.as_text()?);
        self.disk(node)?.read(std::path::Path::new(&file)).ok()
    }

    pub(crate) fn blob_job(
        &mut self,
        node: NodeIndex,
        store: &StoreName,
        job: u64,
        request: BlobRequest,
    ) {
        let now_ms = self.now_ms;
        let held = |pieces| Some(BlobReply::Held { pieces });
        let result = self.with_blobs(node, store, |blobs| {
            Ok(match request {
                BlobRequest::Find(id) | BlobRequest::Revive(id) => {
                    blobs.has(id)?.then_some(BlobReply::Found)
                }
                BlobRequest::Outline { id, .. } => blobs.outline(id)?.map(BlobReply::Outline),
                BlobRequest::Piece { id, index, .. } => {
                    blobs.piece(id, index)?.map(BlobReply::Piece)
                }
                BlobRequest::Offer(outline) => held(blobs.begin(now_ms, &outline)?),
                BlobRequest::Put { id, index, bytes } => {
                    held(blobs.put(now_ms, id, index, &bytes)?)
                }
            })
        });
        self.input_at(now_ms + 1, node, Input::Blob { job, result });
    }

    pub(crate) fn prune_job(
        &mut self,
        node: NodeIndex,
        store: &StoreName,
        job: u64,
        named: &BTreeSet<BlobHash>,
        dry_run: bool,
    ) {
        let result = self.with_blobs(node, store, |blobs| {
            let mut pruned = PrunedBlobs::default();
            for id in blobs
                .list()?
                .into_iter()
                .filter(|id| !named.contains(&id.hash))
            {
                pruned.blobs += 1;
                if !dry_run {
                    blobs.remove(id)?;
                }
            }
            Ok(pruned)
        });
        self.input_at(self.now_ms + 1, node, Input::PrunedBlobs { job, result });
    }

    fn with_blobs<T>(
        &mut self,
        node: NodeIndex,
        store: &StoreName,
        job: impl FnOnce(&mut Blobs<MemoryVfs>) -> Result<T, StorageError>,
    ) -> Result<T, Refusal> {
        let unavailable =
            |error: StorageError| Refusal::new(RefusalKind::Unavailable, error.to_string());
        let own = self.nodes.get_mut(node.0);
        let own = own.ok_or_else(|| Refusal::new(RefusalKind::NoRoute, "there is no such node"))?;
        let blobs = match own.blobs.entry(store.clone()) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(entry) => {
                let opened = Blobs::open(
                    own.vfs.clone(),
                    format!("{store}-blobs"),
                    BlobLimits::default(),
                );
                entry.insert(opened.map_err(unavailable)?)
            }
        };
        job(blobs).map_err(unavailable)
    }
}
