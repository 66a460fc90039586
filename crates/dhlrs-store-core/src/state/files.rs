//! The files that a `$file` in a document can attach.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_bag::{BagNode, NodeId, Tree, Value};
use dhlrs_blob::{BlobHash, BlobId};
use dhlrs_document::blob_of;
use dhlrs_path::NodeName;

/// The maximum number of recent uploads that a store remembers.
const KNOWN_UPLOADS_MAX: usize = 4_096;
/// The maximum number of delivered files that wait for their records. One message has fewer files.
const DELIVERIES_MAX: usize = 16_384;

/// Knows the files that were uploaded recently, or that the tree refers to.
#[derive(Debug, Default)]
pub struct KnownFiles {
    /// The newest upload is last.
    pub uploads: VecDeque<BlobId>,
    /// The files that a forward's source has proven to have, until it writes their bag nodes. The newest is last.
    pub delivered: VecDeque<(NodeName, BlobHash)>,
    /// One bag node for each file, as of the last scan. An entry can be out of date.
    holders: BTreeMap<BlobId, NodeId>,
    /// The revision of the last scan. `None`: no write has needed one.
    scanned_at: Option<u64>,
}

impl KnownFiles {
    pub fn note_upload(&mut self, blob: BlobId) {
        if self.uploads.len() == KNOWN_UPLOADS_MAX {
            self.uploads.pop_front();
        }
        self.uploads.push_back(blob);
    }

    pub fn note_delivery(&mut self, source: NodeName, hash: BlobHash) {
        if self.delivered.len() == DELIVERIES_MAX {
            self.delivered.pop_front();
        }
        self.delivered.push_back((source, hash));
    }

    /// Returns the index of a delivery in `delivered`.
    pub fn delivery(&self, source: &NodeName, hash: BlobHash) -> Option<usize> {
        let mut delivered = self.delivered.iter();
        delivered.position(|own| own.1 == hash && own.0 == *source)
    }

    /// Whether a write can attach the file.
    pub fn has(&mut self, blob: BlobId, tree: &Tree, revision: u64) -> bool {
        self.uploads.contains(&blob) || self.holder(blob, tree, revision).is_some()
    }

    /// Returns a bag node that refers to the file. If the last scan does not locate the file, this scans the tree again, at
    /// most once for each revision.
    pub fn holder<'a>(
        &mut self,
        blob: BlobId,
        tree: &'a Tree,
        revision: u64,
    ) -> Option<BagNode<'a>> {
        let holder = self.holders.get(&blob).and_then(|id| tree.node_by_id(*id));
        let holder = holder.filter(|node| blob_of(node.attributes()) == Some(blob));
        if holder.is_some() || self.scanned_at.replace(revision) == Some(revision) {
            return holder;
        }
        let nodes = tree.root().stored_walk().map(|visited| visited.node);
        self.holders = nodes
            .filter_map(|node| Some((blob_of(node.attributes())?, node.id())))
            .collect();
        tree.node_by_id(*self.holders.get(&blob)?)
    }
}

pub fn with_descendants(root: BagNode<'_>) -> impl Iterator<Item = BagNode<'_>> {
    std::iter::once(root).chain(root.stored_walk().map(|visited| visited.node))
}

pub fn hash_of(value: &Value) -> Option<BlobHash> {
    value.as_text()?.parse().ok()
}
