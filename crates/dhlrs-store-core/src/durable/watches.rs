//! The replay window in a checkpoint, so that watches resume after a start that replays no earlier log.
//!
//! Replaying the older log on demand would delay each reconnecting client, and need a second tree in memory. The price
//! is about 10 MB per checkpoint for short values, and the encoding of `Changes` is a stored format.

use std::sync::Arc;

use dhlrs_trigger::{Inside, SavedWindow, WindowImage};
use serde::{Deserialize, Serialize};

use crate::error::{StoreError, StoreErrorKind};

/// A snapshot of the replay window.
#[derive(Debug)]
pub struct WatchesImage {
    pub window: WindowImage,
    /// The changed branches of the revisions that an earlier process has saved, the oldest first.
    pub(crate) packed: Vec<PackedBranches>,
    /// The changed branches of the later revisions, the oldest first.
    pub(crate) branches: Vec<(u64, Inside)>,
    /// The limit for the memory of the saved branches. Older revisions lose theirs.
    pub(crate) branch_bytes_max: u64,
}

/// The stored form of a [`WatchesImage`].
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedWatches {
    pub window: SavedWindow,
    /// The oldest first.
    pub(crate) branches: Vec<PackedBranches>,
}

/// The result of [`Inside::pack`] for one revision.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PackedBranches {
    pub(crate) revision: u64,
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "shared_bytes"
    )]
    pub(crate) bytes: Arc<[u8]>,
}

impl WatchesImage {
    pub fn encode(&self) -> Result<Vec<u8>, StoreError> {
        let mut bytes_left = self.branch_bytes_max;
        let mut branches = Vec::new();
        for (revision, inside) in self.branches.iter().rev() {
            branches.extend(inside.pack(&mut bytes_left).map(|bytes| PackedBranches {
                revision: *revision,
                bytes: bytes.into(),
            }));
        }
        let earlier = self.packed.iter().rev().take_while(|packed| {
            bytes_left = bytes_left.saturating_sub(packed.bytes.len() as u64);
            bytes_left > 0
        });
        branches.extend(earlier.cloned());
        branches.reverse();
        let window = self.window.save();
        dhlrs_codec::encode(&SavedWatches { window, branches }, usize::MAX).map_err(|error| {
            StoreError::with_source(StoreErrorKind::TooLarge, "the replay window", error)
        })
    }
}

impl SavedWatches {
    pub fn decode(bytes: &[u8]) -> Result<Self, StoreError> {
        dhlrs_codec::decode(bytes, usize::MAX).map_err(|error| {
            StoreError::with_source(StoreErrorKind::Corrupt, "the replay window", error)
        })
    }
}

fn shared_bytes<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Arc<[u8]>, D::Error> {
    dhlrs_codec::bounded_bytes::<_, { usize::MAX }>(deserializer).map(Arc::from)
}
