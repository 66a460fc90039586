//! The checkpoint of a compaction point (`Mark`): one byte string from which the feeds and the reducer can resume.

use dhlrs_blob::{Outline, OutlineBuilder, PIECE_BYTES};
use dhlrs_feed::{HomePath, Payload};
use dhlrs_reducer::{CompactionTrial, FIELD_RECORD_KINDS, Reducer};

/// Concatenates the feeds' part and the reducer's part, prefixed with the length of the feeds' part.
pub fn join(feeds: &[u8], reducer: &[u8]) -> Vec<u8> {
    let length = feeds.len() as u64;
    [&length.to_le_bytes(), feeds, reducer].concat()
}

/// Splits a checkpoint into the feeds' part and the reducer's part. `None`: the bytes are invalid.
pub fn part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk::<8>()?;
    rest.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)
}

/// Returns the hashes that verify the chunks of a checkpoint. `None`: the checkpoint is too large to be sent.
pub fn outline(bytes: &[u8]) -> Option<Outline> {
    let mut hasher = PieceHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

/// Hashes a checkpoint that arrives in parts of any size.
struct PieceHasher {
    outline: OutlineBuilder,
    piece: Vec<u8>,
    is_too_large: bool,
}

impl PieceHasher {
    fn new() -> Self {
        Self {
            outline: OutlineBuilder::new(),
            piece: Vec::new(),
            is_too_large: false,
        }
    }

    fn write(&mut self, mut bytes: &[u8]) {
        while let Some(front) = bytes.split_off(..PIECE_BYTES - self.piece.len()) {
            self.piece.extend_from_slice(front);
            self.end_piece();
        }
        self.piece.extend_from_slice(bytes);
    }

    fn end_piece(&mut self) {
        self.is_too_large |= self.outline.push(&self.piece).is_err();
        self.piece.clear();
    }

    fn finish(mut self) -> Option<Outline> {
        if !self.piece.is_empty() {
            self.end_piece();
        }
        (!self.is_too_large).then(|| self.outline.finish())
    }
}

/// A compaction point that is not written yet.
#[derive(Debug)]
pub struct NextCompaction {
    /// The feeds' part of the compaction point's checkpoint.
    pub feeds: Vec<u8>,
    pub trial: CompactionTrial,
    /// The hash of the compaction point's checkpoint. `None`: the trial compaction has not run.
    pub outcome: Option<Result<[u8; 32], Obstacle>>,
}

/// The reason why a compaction point is not written.
#[derive(Debug)]
pub enum Obstacle {
    FieldRecords,
    NoCheckpoint(String),
}

impl NextCompaction {
    /// Runs a trial compaction. Costs O(bag nodes + events since the last compaction point).
    pub fn try_out(&mut self) {
        self.outcome = Some(self.hash());
    }

    fn hash(&mut self) -> Result<[u8; 32], Obstacle> {
        if has_field_records(self.trial.before()) {
            return Err(Obstacle::FieldRecords);
        }
        let mut hasher = PieceHasher::new();
        hasher.write(&join(&self.feeds, &[]));
        self.trial
            .run_into(&mut |bytes| hasher.write(bytes))
            .map_err(|error| Obstacle::NoCheckpoint(error.to_string()))?;
        let too_large = || Obstacle::NoCheckpoint("the checkpoint is too large to be sent".into());
        let outline = hasher.finish().ok_or_else(too_large)?;
        Ok(*outline.hash().as_bytes())
    }
}

/// Whether events since the last compaction point belong to field records. A compaction point keeps only the tree.
fn has_field_records(reducer: &Reducer) -> bool {
    reducer.history().copied_log_of(&HomePath::root(), None).any(|event| matches!(&event.payload, Payload::Other { kind, .. } if FIELD_RECORD_KINDS.contains(&kind.as_str())))
}
