//! A long read and its result. A long read is a replica read whose cost grows with the store's size.

use std::fmt;

use dhlrs_blob::Outline;
use dhlrs_reducer::{ConflictIndex, LentHashes};
use dhlrs_wire::{Attribution, FeedsStatus, HistoryPage, ReadRow, Refusal, SignedAttribution};

/// A computation that owns its input snapshots, so that the snapshots are freed on the worker thread.
pub struct LongRead(Box<dyn FnOnce() -> Result<Computed, Refusal> + Send + Sync>);

#[derive(Debug)]
pub enum Computed {
    Feeds(Box<FeedsStatus>, LentHashes),
    History(HistoryPage),
    Attributions(Vec<Attribution>),
    SignedAttributions(Vec<SignedAttribution>),
    Pages(Vec<Vec<ReadRow>>),
    /// A listing of conflicts or its refusal, and the index that was lent for it.
    Conflicts(Result<Vec<Vec<ReadRow>>, Refusal>, ConflictIndex),
    /// The checkpoint of a compaction point, and the requested chunk. `None`: the outline was requested.
    Checkpoint {
        mark: u64,
        piece: Option<u32>,
        outline: Outline,
        bytes: Vec<u8>,
    },
}

impl LongRead {
    pub fn new(
        compute: impl FnOnce() -> Result<Computed, Refusal> + Send + Sync + 'static,
    ) -> Self {
        Self(Box::new(compute))
    }

    pub fn run(self) -> Result<Computed, Refusal> {
        self.0()
    }
}

impl fmt::Debug for LongRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LongRead")
    }
}
