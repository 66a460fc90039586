//! The checkpoint of a compaction point (`Mark`): one byte string from which the feeds and the reducer can resume.

use dhlrs_blob::{Outline, OutlineBuilder, PIECE_BYTES};
use dhlrs_feed::Payload;
use dhlrs_reducer::{FIELD_RECORD_KINDS, MarkTrial, Reducer, Verdict};

/// Concatenates the feeds' part and the reducer's part, prefixed with the length of the feeds' part.
pub(crate) fn join(feeds: &[u8], reducer: &[u8]) -> Vec<u8> {
    let length = feeds.len() as u64;
    [&length.to_le_bytes(), feeds, reducer].concat()
}

/// Splits a checkpoint into the feeds' part and the reducer's part. `None`: the bytes are invalid.
pub(crate) fn part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<8>()?;
    rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)
}

/// Returns the hashes that verify the chunks of a checkpoint. `None`: the checkpoint is too large to be sent.
pub(crate) fn outline(bytes: &[u8]) -> Option<Outline> {
    let mut outline = OutlineBuilder::new();
    for piece in bytes.chunks(PIECE_BYTES) {
        outline.push(piece).ok()?;
    }
    Some(outline.finish())
}

/// A compaction point that is not written yet.
#[derive(Debug)]
pub(crate) struct NextMark {
    /// The feeds' part of the compaction point's checkpoint.
    pub(crate) feeds: Vec<u8>,
    pub(crate) trial: MarkTrial,
    /// The hash of the compaction point's checkpoint. `None`: the trial compaction has not run.
    pub(crate) outcome: Option<Result<[u8; 32], Obstacle>>,
}

/// The reason why a compaction point is not written.
#[derive(Debug)]
pub(crate) enum Obstacle {
    FieldRecords,
    NoCheckpoint(String),
}

impl NextMark {
    /// Runs a trial compaction. Costs O(bag nodes + events since the last compaction point).
    pub(crate) fn try_out(&mut self) {
        self.outcome = Some(self.hash());
    }

    fn hash(&mut self) -> Result<[u8; 32], Obstacle> {
        if has_field_records(self.trial.before()) {
            return Err(Obstacle::FieldRecords);
        }
        let tree = self.trial.run();
        let tree = tree.map_err(|error| Obstacle::NoCheckpoint(error.to_string()))?;
        let too_large = || Obstacle::NoCheckpoint("the checkpoint is too large to be sent".into());
        let outline = outline(&join(&self.feeds, &tree)).ok_or_else(too_large)?;
        Ok(*outline.hash().as_bytes())
    }
}

/// Whether events since the last compaction point belong to field records. A compaction point keeps only the tree.
fn has_field_records(reducer: &Reducer) -> bool {
    let feeds = reducer.reduced_feeds();
    let mut events = feeds.flat_map(|(feed, _)| reducer.events_of(feed, 0));
    events.any(|stored| match &stored.event.payload {
        Payload::Other { kind, .. } => {
            stored.verdict == Verdict::Counts && FIELD_RECORD_KINDS.contains(&kind.as_str())
        }
        _ => false,
    })
}
