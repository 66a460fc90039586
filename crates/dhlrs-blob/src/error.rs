//! Errors for invalid hashes and outlines.

use core::fmt;

use crate::{BLOB_BYTES_MAX, PIECE_BYTES};

/// The string is not a valid blob hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ParseHashError {
    bytes: usize,
}

impl ParseHashError {
    pub(crate) const fn new(bytes: usize) -> Self {
        Self { bytes }
    }
}

impl fmt::Display for ParseHashError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.bytes {
            64 => f.write_str("invalid blob hash: it has a character that is not a hex digit"),
            bytes => write!(f, "invalid blob hash: {bytes} bytes, not 64 hex digits"),
        }
    }
}

/// The reason why an outline is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OutlineErrorKind {
    /// The blob is larger than [`BLOB_BYTES_MAX`]. Split the file into several blobs.
    #[error("a blob must have at most {BLOB_BYTES_MAX} bytes")]
    TooLarge,
    /// A piece other than the last is not [`PIECE_BYTES`] long.
    #[error("each piece but the last must have {PIECE_BYTES} bytes")]
    BadPiece,
    /// The number of hashes differs from the number of pieces that the size implies.
    #[error("an outline must have one hash for each piece of the blob")]
    BadCount,
}

/// The error for pieces or hashes that do not form a valid outline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{kind}")]
pub struct OutlineError {
    kind: OutlineErrorKind,
}

impl OutlineError {
    pub(crate) const fn new(kind: OutlineErrorKind) -> Self {
        Self { kind }
    }

    /// Returns the kind of the error.
    #[must_use]
    pub const fn kind(&self) -> OutlineErrorKind {
        self.kind
    }
}
