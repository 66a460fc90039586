//! The memory that snapshots pin: how much of a tree was replaced since they were taken.

use dhlrs_bag::{ChangeKind, Changes, Shown, Value};

use crate::durable::lost::NODE_BYTES;

/// Estimated bytes that one change adds to a snapshot from before it: the pages of the tree that were copied for the change.
const PINNED_BYTES_PER_CHANGE: u64 = 8 << 10;

/// Estimated bytes that changes have replaced since the store was created. A snapshot from before a change keeps them alive.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Replaced {
    /// Bytes of replaced values and attributes, and of the nodes in removed bags.
    content: u64,
    /// Bytes of copied pages of the tree. One snapshot pins at most as many as its tree has.
    pages: u64,
    /// The greatest number of nodes that a published tree has had.
    nodes_max: u64,
}

impl Replaced {
    /// Notes a revision that is being published. `lost_bytes` are those of the nodes in removed bags, and `nodes` is the
    /// number of nodes that the tree has now.
    pub(crate) fn note(&mut self, changes: &Changes, lost_bytes: u64, nodes: u64) {
        self.nodes_max = self.nodes_max.max(nodes);
        self.content += lost_bytes;
        for change in &changes.list {
            self.pages += PINNED_BYTES_PER_CHANGE;
            let old = match &change.old {
                Shown::Scalar(value) => value.encoded_bytes() as u64,
                // `lost_bytes` lacks the nodes of overlays, so they are estimated here.
                Shown::Branch { nodes } if change.kind == ChangeKind::Resolve => nodes * NODE_BYTES,
                Shown::Branch { nodes } if change.kind == ChangeKind::Sort => {
                    self.pages += nodes * NODE_BYTES;
                    0
                }
                Shown::Branch { .. } | Shown::Absent => 0,
            };
            // A new branch may take the places of many nodes.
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

    /// Notes that the published tree is replaced by one that shares no memory with it.
    pub(crate) fn note_tree(&mut self, bytes: u64) {
        self.content += bytes;
    }

    /// Estimated bytes that snapshots keep alive beside the published tree. `snapshots` has the state of this counter when
    /// each of them was taken, the newest first. Snapshots share the parts that did not change between them, so each adds
    /// only what was replaced until the next one was taken.
    pub(crate) fn pinned_bytes(&self, snapshots: impl Iterator<Item = Self>) -> u64 {
        let (mut until, mut pages, mut content) = (*self, 0, 0);
        for taken in snapshots {
            pages += until.pages_bytes_since(&taken);
            content = self.content_bytes_since(&taken);
            until = taken;
        }
        pages + content
    }

    /// Estimated bytes of the tree's pages that were copied since an earlier state. They are no more than the tree has.
    pub(crate) fn pages_bytes_since(&self, earlier: &Self) -> u64 {
        (self.pages - earlier.pages).min(self.nodes_max * NODE_BYTES)
    }

    /// Bytes of the content that was replaced since an earlier state.
    pub(crate) const fn content_bytes_since(&self, earlier: &Self) -> u64 {
        self.content - earlier.content
    }
}
