//! The files that a `$file` in a document can attach.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_bag::{NodeId, Tree};
use dhlrs_blob::BlobId;
use dhlrs_document::blob_of;

/// The maximum number of recent uploads that a store remembers.
const KNOWN_UPLOADS_MAX: usize = 4_096;

/// Knows the files that were uploaded recently, or that the tree refers to.
#[derive(Debug, Default)]
pub(crate) struct KnownFiles {
    /// The newest upload is last.
    pub(crate) uploads: VecDeque<BlobId>,
    /// One bag node for each file, as of the last scan. An entry can be out of date.
    holders: BTreeMap<BlobId, NodeId>,
    /// The revision of the last scan. `None`: no write has needed one.
    scanned_at: Option<u64>,
}

impl KnownFiles {
    pub(crate) fn note_upload(&mut self, blob: BlobId) {
        if self.uploads.len() == KNOWN_UPLOADS_MAX {
            self.uploads.pop_front();
        }
        self.uploads.push_back(blob);
    }

    /// Whether a write can attach the file. If the last scan does not locate the file, this scans the tree again, at most
    /// once for each revision.
    pub(crate) fn has(&mut self, blob: BlobId, tree: &Tree, revision: u64) -> bool {
        let holder = self.holders.get(&blob).and_then(|id| tree.node_by_id(*id));
        if holder.and_then(|node| blob_of(node.attributes())) == Some(blob)
            || self.uploads.contains(&blob)
        {
            return true;
        }
        if self.scanned_at.replace(revision) == Some(revision) {
            return false;
        }
        let nodes = tree.root().stored_walk().map(|visited| visited.node);
        self.holders = nodes
            .filter_map(|node| Some((blob_of(node.attributes())?, node.id())))
            .collect();
        self.holders.contains_key(&blob)
    }
}
