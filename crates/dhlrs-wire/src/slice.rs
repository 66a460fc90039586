//! Slices. Each piece (chunk) of an attachment or checkpoint is split into slices whose size suits the link's speed.

use dhlrs_blob::PIECE_BYTES;
use dhlrs_codec::{as_bytes, bounded_bytes};
use serde::{Deserialize, Serialize};

use crate::blob::{BlobReply, BlobRequest};

use crate::message::Message;
use crate::reply::Reply;
use crate::request::Request;

/// The maximum size in bytes of a message, excluding the blob chunk in its payload.
const HEAD_BYTES_MAX: usize = 4 << 10;

/// Identifies a blob chunk by its content, so that its transfer can resume through another request, link or neighbour.
pub type PieceKey = [u8; 16];

/// The content of a [`Message::Slice`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SliceMessage {
    /// A part of a blob chunk. The receiver acknowledges each slice with a [`Held`](Self::Held).
    Slice {
        /// The key of the piece. `None`: the slice contains the whole piece.
        key: Option<PieceKey>,
        offset: usize,
        /// In the last slice, the bytes that precede the piece in the original message. Empty in all other slices.
        #[serde(
            serialize_with = "as_bytes",
            deserialize_with = "bounded_bytes::<_, HEAD_BYTES_MAX>"
        )]
        head: Vec<u8>,
        #[serde(
            serialize_with = "as_bytes",
            deserialize_with = "bounded_bytes::<_, PIECE_BYTES>"
        )]
        bytes: Vec<u8>,
    },
    /// Acknowledges a slice with the offset from which the sender should continue. `None`: the message is complete.
    Held(Option<usize>),
}

impl Message {
    /// Returns the size of the blob piece at the end of the encoded message, or `None` if the message carries no piece.
    #[must_use]
    pub fn piece_bytes(&self) -> Option<usize> {
        match self {
            Self::Request(message)
                if let Request::Blob(request) | Request::File { request, .. } =
                    &message.request
                    && let BlobRequest::Put { bytes, .. } = &**request =>
            {
                Some(bytes.len())
            }
            Self::Reply {
                result: Ok(reply), ..
            } if let Reply::Blob(reply) = &**reply
                && let BlobReply::Piece(bytes) | BlobReply::Deflated(bytes) = &**reply =>
            {
                Some(bytes.len())
            }
            _ => None,
        }
    }
}
