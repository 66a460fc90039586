//! The part of an earlier state that a restore needs. A node sends it to the process that runs the restore.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Attributes, Bag, Bytes, ImageCounters, ImageError, ImageRow, NodeId, Value};
use dhlrs_codec as codec;
use dhlrs_path::Path;
use dhlrs_store_core::durable::deadline::Deadline;
use dhlrs_wire::{PAGE_BYTES_MAX, ReadRow, Refusal, RefusalKind, Revision};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::kinds::KindName;
use crate::past::PastStore;

/// The maximum number of former siblings by which a restore finds the position of a removed branch.
pub const NEIGHBOURS_MAX: usize = 16;
/// The maximum size in bytes of an earlier branch that a node sends.
const SENT_BYTES_MAX: usize = 256 << 20;

/// A branch of an earlier state, with its ancestors and the siblings before it.
#[derive(Debug, Serialize, Deserialize)]
pub struct PastBranch {
    pub revision: Revision,
    /// The time of the state in ms since 1970. `None`: it is unknown.
    pub wall_ms: Option<u64>,
    pub is_replica: bool,
    /// The log does not tell a strong store from an owned one, so the owner of the log sets this field.
    pub is_strong: bool,
    /// Whether the tree is produced by rules or mirrored from a source.
    pub follows_others: bool,
    pub deadlines: BTreeMap<NodeId, Deadline>,
    counters: ImageCounters,
    rows: Vec<ImageRow>,
}

impl PastBranch {
    /// Takes the branch at `path`. If the state lacks it, the tree has only its root.
    #[must_use]
    pub fn new(state: &PastStore, path: &Path<'_>, is_strong: bool) -> Self {
        let tree = state.tree();
        let top = tree.stored_node(path);
        let mut around = BTreeSet::from([NodeId::ROOT]);
        if let Some(top) = top {
            let earlier = (0..top.index()).rev().take(NEIGHBOURS_MAX);
            let neighbours = earlier.filter_map(|at| top.parent()?.child_at(at.try_into().ok()?));
            around.extend(top.ancestors().chain(neighbours).map(|node| node.id()));
        }
        // The depth of the branch's top row, while the rows are in the branch.
        let mut top_depth = None;
        let rows = Vec::from_iter(tree.image().filter(|row| {
            let is_top = top.is_some_and(|top| top.id() == row.id);
            top_depth = top_depth
                .filter(|depth| row.depth > *depth)
                .or(is_top.then_some(row.depth));
            top_depth.is_some() || around.contains(&row.id)
        }));
        let deadline = |row: &ImageRow| Some((row.id, state.head.deadlines.get(row.id)?.1));
        Self {
            revision: state.revision(),
            wall_ms: state.wall_ms,
            is_replica: state.kind == KindName::Replicated,
            is_strong,
            follows_others: matches!(state.kind, KindName::RuleStore | KindName::Mirror),
            deadlines: rows.iter().filter_map(deadline).collect(),
            counters: tree.image_counters(),
            rows,
        }
    }

    /// Builds the tree, and frees the rows.
    pub fn take_tree(&mut self) -> Result<Bag, ImageError> {
        Bag::restore(self.counters, std::mem::take(&mut self.rows))
    }
}

/// Encodes a value as the pages of a read. Each page has one row, whose value is a piece of the bytes.
pub(crate) fn encode_pages(value: &impl Serialize) -> Result<Vec<Vec<ReadRow>>, Refusal> {
    let bytes = codec::encode(value, SENT_BYTES_MAX).map_err(|_| {
        let message = format!(
            "the earlier branch is larger than {} MiB: restore its parts, or restore it from a backup",
            SENT_BYTES_MAX >> 20
        );
        Refusal::new(RefusalKind::TooLarge, message)
    })?;
    let row = |piece: &[u8]| ReadRow {
        depth: 0,
        name: String::new(),
        value: Some(Value::Bytes(Bytes::new(piece))),
        attributes: Attributes::new(),
        resolver: None,
        revision: 0,
        children: 0,
    };
    let pieces = bytes.chunks(PAGE_BYTES_MAX);
    Ok(pieces.map(|piece| vec![row(piece)]).collect())
}

/// Collects the rows that answer a read of `ReadTree::Restorable` or `ReadTree::LastChanges`.
#[derive(Debug, Default)]
pub struct EncodedAnswer(Vec<u8>);

impl EncodedAnswer {
    /// Returns whether the answer is still within its limit.
    pub fn push(&mut self, row: &ReadRow) -> bool {
        if let Some(Value::Bytes(piece)) = &row.value {
            self.0.extend_from_slice(piece.as_slice());
        }
        self.0.len() <= SENT_BYTES_MAX
    }

    pub fn decode<T: DeserializeOwned>(self) -> Result<T, codec::DecodeError> {
        codec::decode(&self.0, SENT_BYTES_MAX)
    }
}
