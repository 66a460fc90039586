//! The calls by which a member copies the history that a snapshot has skipped.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The maximum size of one piece of a file.
pub(crate) const PIECE_BYTES_MAX: u64 = 512 << 10;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum HistoryCall {
    /// Asks for the newest span that begins before the entry with this index.
    Span { until: u64 },
    /// Asks for a piece of a file of an offered span.
    Piece {
        beginning: u64,
        file: String,
        offset: u64,
        bytes: u64,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum HistoryAnswer {
    /// `None`: the member's history does not reach that far back.
    Span(Option<OfferedSpan>),
    Piece(Bytes),
}

/// A checkpoint, and the log up to the next one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OfferedSpan {
    /// The sender's name for the span.
    pub(crate) beginning: u64,
    /// The index of the first entry after the checkpoint.
    pub(crate) start: u64,
    /// The name and the length of each file.
    pub(crate) files: Vec<(String, u64)>,
    /// When the files were last written, in ms since 1970. Retention counts from this time.
    pub(crate) written_ms: u64,
    /// Whether the span is exempt from the default retention.
    pub(crate) is_retained: bool,
}
