//! The principals of a replica's writes, which the driver keeps beside the log.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use dhlrs_identity::PublicKey;

/// The attribution changes to store once their commit group is in the log. The store does not depend on them, so they
/// need no sync.
#[derive(Debug, Default)]
pub struct AttributionBatch {
    pub spans: Vec<AttributedSpan>,
    /// The timestamp before which the checkpoint of this batch has no attributed event. `None`: there is no
    /// checkpoint, or no event was compacted.
    pub compacted_before: Option<u64>,
}

/// Consecutive events that share one attribution. The files of 0.1 also have spans of revisions.
#[derive(Clone, Debug)]
pub struct AttributedSpan {
    /// A hash of the feed's id, or the incarnation of the revisions.
    pub feed: u64,
    /// The timestamps of the events, or the numbers of the revisions.
    pub stamps: RangeInclusive<u64>,
    /// The encoded attribution.
    pub note: Arc<[u8]>,
    /// Whether this span's events directly follow the events of the previous span, and both spans have the same
    /// principal and reason.
    pub continues: bool,
}

/// The spans that the driver has kept. Each call blocks, so the store makes none in its own thread. An error is a
/// human-readable string.
pub trait AttributionSource: fmt::Debug + Send + Sync {
    /// Returns the spans of the file that covers a timestamp, and the first timestamp of the next file. Without an
    /// `author`, these are the spans of this node's writes.
    fn read(
        &self,
        author: Option<&PublicKey>,
        stamp: u64,
    ) -> Result<(Vec<AttributedSpan>, Option<u64>), String>;

    /// Appends spans of another author.
    fn append(&self, author: &PublicKey, spans: Vec<AttributedSpan>) -> Result<(), String>;
}
