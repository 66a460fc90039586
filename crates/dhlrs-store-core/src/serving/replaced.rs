//! The memory that snapshots pin: how much of a tree was replaced since each snapshot was taken.

use dhlrs_bag::{ChangeKind, Changes, Shown, Value};
use dhlrs_trigger::NODE_BYTES;

/// Estimated bytes that one change adds to an earlier snapshot: the pages of the tree that were copied for the change.
const PINNED_BYTES_PER_CHANGE: u64 = 8 << 10;

/// Estimated bytes that changes have replaced since the store was created. A snapshot from before a change keeps them alive.
#[derive(Clone, Copy, Debug, Default)]
pub struct Replaced {
    /// Bytes of replaced values and attributes, and of the nodes in removed bags.
    content: u64,
    /// Bytes of copied pages of the tree. One snapshot pins at most as many pages as its tree has.
    pages: u64,
    /// The greatest number of nodes that a published tree has had.
    nodes_max: u64,
}

impl Replaced {
    /// Records a revision that is being published. `lost_bytes` is the size of the nodes in removed bags, and `nodes`
    /// is the number of nodes that the tree has now.
    pub fn note(&mut self, changes: &Changes, lost_bytes: u64, nodes: u64) {
        self.nodes_max = self.nodes_max.max(nodes);
        self.content += lost_bytes;
        for change in &changes.list {
            self.pages += PINNED_BYTES_PER_CHANGE;
            let old = match &change.old {
                Shown::Scalar(value) => value.encoded_bytes() as u64,
                // `lost_bytes` excludes the nodes of overlays, so they are estimated here.
                Shown::Branch { nodes } if change.kind == ChangeKind::Resolve => nodes * NODE_BYTES,
                Shown::Branch { nodes } if change.kind == ChangeKind::Sort => {
                    self.pages += nodes * NODE_BYTES;
                    0
                }
                Shown::Branch { .. } | Shown::Absent => 0,
            };
            // A new branch may replace many nodes.
            if let Shown::Branch { nodes } = &change.new
                && change.kind != ChangeKind::Move
                && change.kind != ChangeKind::Rename
            {
                self.pages += nodes * NODE_BYTES;
            }
            let attributes = change
                .attributes
                .iter()
                .filter_map(|change| change.old.as_ref());
            let attributes = attributes.map(Value::encoded_bytes).sum::<usize>() as u64;
            self.content += old + attributes;
        }
    }

    /// Records that the published tree is replaced by a tree that shares no memory with it.
    pub(crate) fn note_tree(&mut self, bytes: u64) {
        self.content += bytes;
    }

    /// Returns the estimated bytes that snapshots keep alive in addition to the published tree. `snapshots` lists the
    /// value of this counter when each snapshot was taken, the newest first. Snapshots share the parts that did not
    /// change between them, so each snapshot adds only the data that was replaced before the next snapshot was taken.
    pub(crate) fn pinned_bytes(&self, snapshots: impl Iterator<Item = Self>) -> u64 {
        let (mut until, mut pages, mut content) = (*self, 0, 0);
        for taken in snapshots {
            pages += until.pages_bytes_since(&taken);
            content = self.content_bytes_since(&taken);
            until = taken;
        }
        pages + content
    }

    /// Returns the estimated bytes of the tree's pages that were copied since `earlier` was recorded. The result is
    /// capped at the tree's size.
    pub(crate) fn pages_bytes_since(&self, earlier: &Self) -> u64 {
        (self.pages - earlier.pages).min(self.nodes_max * NODE_BYTES)
    }

    /// Bytes of the content that was replaced since `earlier` was recorded.
    pub(crate) const fn content_bytes_since(&self, earlier: &Self) -> u64 {
        self.content - earlier.content
    }
}
