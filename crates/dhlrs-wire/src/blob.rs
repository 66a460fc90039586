//! Requests and replies for downloading and uploading blobs.

use dhlrs_blob::{BlobId, Outline, PIECE_BYTES};
use dhlrs_codec::{as_bytes, bounded_bytes, bounded_vec};
use serde::{Deserialize, Serialize};

/// The maximum number of blobs that one [`PrunedBlobs`] lists.
pub const PRUNED_LISTED_MAX: usize = 4_096;

/// A request about a blob of a store. Blob requests never change the tree, and are safe to retry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlobRequest {
    /// Asks whether the process has the complete blob. Answered by [`BlobReply::Found`].
    Find(BlobId),
    /// Asks for the hashes of a blob's pieces (chunks). Answered by [`BlobReply::Outline`].
    Outline {
        /// The blob.
        id: BlobId,
        /// Whether the process fetches the blob from other processes if it is missing locally.
        fetch: bool,
    },
    /// Downloads one piece of a blob. Answered by [`BlobReply::Piece`].
    Piece {
        /// The blob.
        id: BlobId,
        /// The index of the piece, starting at 0.
        index: u32,
        /// Whether the process fetches the blob from other processes if it is missing locally.
        fetch: bool,
    },
    /// Starts an upload. Answered by [`BlobReply::Held`], which specifies the piece to start from.
    Offer(Outline),
    /// Uploads the next piece of an offered blob. Answered by [`BlobReply::Held`]. The answer to the last piece waits
    /// until the blob is on disk.
    Put {
        /// The blob.
        id: BlobId,
        /// The index of the piece, starting at 0.
        index: u32,
        /// The bytes of the piece, at most [`PIECE_BYTES`].
        #[serde(
            serialize_with = "as_bytes",
            deserialize_with = "bounded_bytes::<_, PIECE_BYTES>"
        )]
        bytes: Vec<u8>,
    },
    /// Like `Find`, but first takes a pruned blob back from the kept history.
    Revive(BlobId),
}

/// The answer to a [`BlobRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlobReply {
    /// The process has the complete blob.
    Found,
    /// The hashes of the blob's pieces.
    Outline(Outline),
    /// The bytes of one piece, at most [`PIECE_BYTES`].
    Piece(
        #[serde(
            serialize_with = "as_bytes",
            deserialize_with = "bounded_bytes::<_, PIECE_BYTES>"
        )]
        Vec<u8>,
    ),
    /// A piece of a checkpoint, compressed with raw DEFLATE (RFC 1951), because checkpoints contain many repeated
    /// names.
    Deflated(
        #[serde(
            serialize_with = "as_bytes",
            deserialize_with = "bounded_bytes::<_, PIECE_BYTES>"
        )]
        Vec<u8>,
    ),
    /// The progress of an upload. If the count covers all pieces, the blob is complete and on disk.
    Held {
        /// The number of leading pieces that the process has.
        pieces: u32,
    },
}

/// The unreferenced blobs of a store. They were deleted, unless this was a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PrunedBlobs {
    /// The number of unreferenced blobs.
    pub blobs: u64,
    /// The total size of the blobs, in bytes.
    pub bytes: u64,
    /// The first [`PRUNED_LISTED_MAX`] blobs, sorted by hash.
    #[serde(deserialize_with = "bounded_vec::<_, _, PRUNED_LISTED_MAX>")]
    pub listed: Vec<BlobId>,
}
