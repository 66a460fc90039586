//! The checkpoint of a Mark: the data with which the feeds and the reducer continue from there, as one byte string.

use dhlrs_blob::{Outline, OutlineBuilder, PIECE_BYTES};
use dhlrs_feed::{ControlRecord, FeedEnd, FeedId, SignedRecord};

use crate::kinds::replicated::replica::Replica;

/// Joins both parts. The length of the first one stands before them.
pub(crate) fn join(feeds: &[u8], reducer: &[u8]) -> Vec<u8> {
    let length = feeds.len() as u64;
    [&length.to_le_bytes(), feeds, reducer].concat()
}

/// Splits a checkpoint into the part of the feeds and that of the reducer. `None`: the bytes are invalid.
pub(crate) fn part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<8>()?;
    rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)
}

/// The hashes that prove the pieces of a checkpoint. `None`: the checkpoint is too large to be sent.
pub(crate) fn outline(bytes: &[u8]) -> Option<Outline> {
    let mut outline = OutlineBuilder::new();
    for piece in bytes.chunks(PIECE_BYTES) {
        outline.push(piece).ok()?;
    }
    Some(outline.finish())
}

impl Replica {
    /// The checkpoint that every replica will have at a Mark with these ends, if the Mark is the next control record.
    pub(crate) fn next_checkpoint(&self, ends: &[(FeedId, FeedEnd)]) -> Option<Vec<u8>> {
        let set = self.feeds.set();
        let number = set.control()?.number() + 1;
        let feeds = set.mark_base(number, ends).ok()?;
        Some(join(&feeds, &self.reducer.checkpoint_after(ends).ok()?))
    }

    /// The checkpoint of a Mark. `None`: this replica does not have it.
    pub(crate) fn checkpoint_of(&self, mark: u64) -> Option<Vec<u8>> {
        let set = self.feeds.set();
        let record = set.control()?.record(mark).map(SignedRecord::record)?;
        let ControlRecord::Mark { ends, .. } = record else {
            return None;
        };
        let reducer = self.reducer.checkpoint_at(mark)?.ok()?;
        Some(join(&set.mark_base(mark, ends).ok()?, &reducer))
    }
}
