//! The checkpoint of a compaction point in a topic: one record that describes it, then one record for each chunk.

use dhlrs_blob::{Outline, PIECE_BYTES};
use dhlrs_codec::bounded_bytes;
use dhlrs_feed::{ControlRecord, SIGNED_RECORD_BYTES_MAX, SignedRecord};
use dhlrs_wire::BlobReply;
use serde::{Deserialize, Serialize};

use crate::durable::mark_checkpoint::{outline, part};
use crate::kinds::replicated::control::joining::{deflated, inflated};

/// The maximum number of bytes that a replica writes into one record of a topic.
pub const TOPIC_RECORD_BYTES_MAX: usize = 600 << 10;

#[derive(Serialize, Deserialize)]
struct Head {
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "bounded_bytes::<_, SIGNED_RECORD_BYTES_MAX>"
    )]
    mark: Vec<u8>,
    outline: Outline,
}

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
            dhlrs_codec::encode(&deflated(piece), TOPIC_RECORD_BYTES_MAX).unwrap_or_default()
        };
        Some(std::iter::once(head).chain((0..count).map(piece)))
    }

    /// Starts with the first record. `None`: the record describes no checkpoint, or a checkpoint that does not match
    /// its compaction point. The signature of the compaction point is not checked.
    #[must_use]
    pub fn begin(record: &[u8]) -> Option<Self> {
        let head: Head = dhlrs_codec::decode(record, TOPIC_RECORD_BYTES_MAX).ok()?;
        let mark = SignedRecord::decode(&head.mark).ok()?;
        let ControlRecord::Mark { hash, .. } = mark.record() else {
            return None;
        };
        (head.outline.hash().as_bytes() == hash).then_some(Self {
            mark,
            outline: head.outline,
            next: 0,
            begin: Vec::new(),
        })
    }

    /// Adds a chunk's record. Returns whether it was the expected next chunk.
    pub fn take(&mut self, record: &[u8]) -> bool {
        let piece = Self::piece(record).and_then(|reply| inflated(&reply));
        let Some(piece) = piece.filter(|piece| self.outline.fits(self.next, piece)) else {
            return false;
        };
        self.next += 1;
        if part(&self.begin).is_none() {
            self.begin.extend(piece);
        }
        true
    }

    /// Converts a record's chunk to a reply for a neighbour. Returns `None` if the record contains no chunk.
    #[must_use]
    pub fn piece(record: &[u8]) -> Option<BlobReply> {
        dhlrs_codec::decode(record, TOPIC_RECORD_BYTES_MAX).ok()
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
