//! Slices: the pieces of attachments and checkpoints cross each link in parts that suit its speed.

use dhlrs_blob::PIECE_BYTES;
use dhlrs_codec::{as_bytes, bounded_bytes};
use serde::{Deserialize, Serialize};

use crate::blob::{BlobReply, BlobRequest};
use crate::envelope::Envelope;
use crate::message::Message;
use crate::opaque::{FIRST_VARIANT, decode_variant, encode_variant};
use crate::reply::Reply;
use crate::request::Request;

/// Maximum size in bytes of a message without its piece.
const HEAD_BYTES_MAX: usize = 4 << 10;

/// Names a piece by its content, so that another request, link or neighbour can continue it.
#[doc(hidden)]
pub type PieceKey = [u8; 16];

/// A message between two neighbours of [`THIN_LEVEL`](crate::THIN_LEVEL). It is never passed on. Its variants have the
/// numbers from 64 on, behind those of [`Message`].
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SliceMessage {
    /// A part of a piece. One [`Held`](Self::Held) answers it.
    Slice {
        /// `None`: the slice is the whole piece.
        key: Option<PieceKey>,
        offset: usize,
        /// In the last slice, the bytes of the message before its piece. Otherwise it is empty.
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
    /// The offset at which the piece goes on. `None`: its message is complete.
    Held(Option<usize>),
}

impl SliceMessage {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        // Cannot fail: a piece is a quarter of the largest message.
        encode_variant(self).unwrap_or_default()
    }

    /// `None`: the bytes are another message, or invalid.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        bytes.first().filter(|kind| **kind >= FIRST_VARIANT)?;
        decode_variant(bytes.to_vec())
    }
}

impl Envelope {
    /// The size of the piece with which the encoded message ends. `None`: it carries none.
    #[must_use]
    pub fn piece_bytes(&self) -> Option<usize> {
        match self {
            Self::Plain(Message::Request(message))
                if let Request::Blob(request) = &message.request
                    && let BlobRequest::Put { bytes, .. } = &**request =>
            {
                Some(bytes.len())
            }
            Self::Plain(Message::Reply {
                result: Ok(reply), ..
            }) if let Reply::Blob(reply) = &**reply
                && let BlobReply::Piece(bytes) | BlobReply::Deflated(bytes) = &**reply =>
            {
                Some(bytes.len())
            }
            _ => None,
        }
    }
}
