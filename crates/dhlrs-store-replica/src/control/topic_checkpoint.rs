//! The checkpoint of a compaction point in a topic: one record that describes it, then one record for each chunk.

use dhlrs_blob::{Outline, PIECE_BYTES};
use dhlrs_codec::{as_bytes, bounded_bytes};
use dhlrs_feed::{ControlRecord, SIGNED_RECORD_BYTES_MAX, SignedRecord};
use dhlrs_store_core::durable::compaction_checkpoint::{outline, part};
use dhlrs_wire::{BlobReply, Refusal, RefusalKind};
use serde::{Deserialize, Serialize};

use crate::control::joining::{deflated, inflated};

/// The maximum number of bytes that a replica writes into one record of a topic.
pub const TOPIC_RECORD_BYTES_MAX: usize = 600 << 10;

#[derive(Serialize, Deserialize)]
struct Head {
    #[serde(
        serialize_with = "as_bytes",
        deserialize_with = "bounded_bytes::<_, SIGNED_RECORD_BYTES_MAX>"
    )]
    mark: Vec<u8>,
    outline: Outline,
}

/// The record of one chunk.
#[derive(Serialize, Deserialize)]
struct Chunk {
    /// [`PLAIN`] or [`DEFLATED`].
    encoding: u8,
    #[serde(
        serialize_with = "as_bytes",
        deserialize_with = "bounded_bytes::<_, PIECE_BYTES>"
    )]
    bytes: Vec<u8>,
}

const PLAIN: u8 = 2;
/// Raw DEFLATE (RFC 1951).
const DEFLATED: u8 = 3;

/// A checkpoint that is being read from a topic.
#[derive(Debug)]
pub struct TopicCheckpoint {
    mark: SignedRecord,
    outline: Outline,
    /// The index of the next chunk.
    next: u32,
    /// The leading chunks, up to the chunk in which the feeds' part of the checkpoint ends.
    begin: Vec<u8>,
}

impl TopicCheckpoint {
    /// Returns the records of a checkpoint, which are encoded one by one. `None`: the checkpoint is too large to be
    /// sent.
    pub fn records(
        mark: &SignedRecord,
        bytes: Vec<u8>,
    ) -> Option<impl Iterator<Item = Vec<u8>> + use<>> {
        let head = Head {
            mark: mark.bytes().to_vec(),
            outline: outline(&bytes)?,
        };
        let count = head.outline.piece_count() as usize;
        let head = dhlrs_codec::encode(&head, TOPIC_RECORD_BYTES_MAX).ok()?;
        let piece = move |index: usize| {
            let piece = bytes.chunks(PIECE_BYTES).nth(index).unwrap_or_default();
            let (encoding, bytes) = match deflated(piece) {
                BlobReply::Deflated(bytes) => (DEFLATED, bytes),
                _ => (PLAIN, piece.to_vec()),
            };
            dhlrs_codec::encode(&Chunk { encoding, bytes }, TOPIC_RECORD_BYTES_MAX)
                .unwrap_or_default()
        };
        Some(std::iter::once(head).chain((0..count).map(piece)))
    }

    /// Starts with the first record. The signature of the compaction point is not checked.
    ///
    /// # Errors
    ///
    /// The record describes no checkpoint, or a checkpoint that does not match its compaction point.
    pub fn begin(record: &[u8]) -> Result<Self, Refusal> {
        let head: Head = dhlrs_codec::decode(record, TOPIC_RECORD_BYTES_MAX).map_err(invalid)?;
        let mark = SignedRecord::decode(&head.mark).map_err(invalid)?;
        if !matches!(mark.record(), ControlRecord::Mark { hash, .. } if head.outline.hash().as_bytes() == hash)
        {
            return Err(invalid("it does not match its compaction point"));
        }
        Ok(Self {
            mark,
            outline: head.outline,
            next: 0,
            begin: Vec::new(),
        })
    }

    /// Adds a chunk's record. Returns whether it was the expected next chunk.
    ///
    /// # Errors
    ///
    /// The record contains no chunk.
    pub fn take(&mut self, record: &[u8]) -> Result<bool, Refusal> {
        let piece =
            inflated(&Self::piece(record)?).ok_or_else(|| invalid("its compression is damaged"))?;
        if !self.outline.fits(self.next, &piece) {
            return Ok(false);
        }
        self.next += 1;
        if part(&self.begin).is_none() {
            self.begin.extend(piece);
        }
        Ok(true)
    }

    /// Converts a record's chunk to a reply for a neighbour.
    ///
    /// # Errors
    ///
    /// The record contains no chunk.
    pub fn piece(record: &[u8]) -> Result<BlobReply, Refusal> {
        let Chunk { encoding, bytes } =
            dhlrs_codec::decode(record, TOPIC_RECORD_BYTES_MAX).map_err(invalid)?;
        match encoding {
            PLAIN => Ok(BlobReply::Piece(bytes)),
            DEFLATED => Ok(BlobReply::Deflated(bytes)),
            _ => Err(invalid(format_args!("unknown encoding {encoding}"))),
        }
    }

    /// Returns the data with which the feeds continue from the compaction point. `None`: chunks are missing.
    #[must_use]
    pub fn base(&self) -> Option<&[u8]> {
        let is_whole = self.next == self.outline.piece_count();
        let (feeds, _) = part(&self.begin).filter(|_| is_whole)?;
        Some(feeds)
    }

    /// Returns the control record of the compaction point.
    #[must_use]
    pub const fn mark(&self) -> &SignedRecord {
        &self.mark
    }

    /// Returns the hashes that verify the chunks.
    #[must_use]
    pub const fn outline(&self) -> &Outline {
        &self.outline
    }
}

fn invalid(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        RefusalKind::Invalid,
        format_args!("invalid record of a checkpoint: {why}"),
    )
}
