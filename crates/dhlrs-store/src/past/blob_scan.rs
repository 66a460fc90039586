//! Checks, without building a tree, whether a checkpoint and a log may refer to a missing blob.
//!
//! A hash is stored as a string, and every encoding writes a string as its length followed by its plain bytes.

use std::collections::BTreeSet;

use dhlrs_blob::BlobHash;
use dhlrs_store_core::durable::record::{Merged, Record};

const HASH_DIGITS: usize = 64;

/// A result of `false` only means that the tree must be checked: the hash may have been overwritten, or may not refer
/// to a blob.
#[derive(Debug)]
pub struct BlobScan {
    present: BTreeSet<BlobHash>,
}

impl BlobScan {
    #[must_use]
    pub const fn new(present: BTreeSet<BlobHash>) -> Self {
        Self { present }
    }

    /// Whether all blobs that a checkpoint chunk refers to exist.
    #[must_use]
    pub fn clears_chunk(&self, bytes: &[u8]) -> bool {
        let runs = bytes.split(|byte| !byte.is_ascii_hexdigit());
        runs.filter_map(|run| str::from_utf8(run.get(..HASH_DIGITS)?).ok()?.parse().ok())
            .all(|hash: BlobHash| self.present.contains(&hash))
    }

    /// Whether all blobs that a record refers to exist.
    #[must_use]
    pub fn clears_record(&self, bytes: &[u8]) -> bool {
        // The checkpoint of a compaction point arrives compressed.
        let is_mark = |part: &Merged| matches!(part, Merged::Mark(..));
        match Record::decode(bytes) {
            Ok(Record::Merged { parts, .. }) if parts.iter().any(is_mark) => false,
            Ok(_) => self.clears_chunk(bytes),
            Err(_) => false,
        }
    }
}
