//! A dry run of a compaction on a copy of the reducer, before the root-key node writes the `Mark` record.
//!
//! The copy lets another thread do the work. Working in slices instead would need a second encoder for the bytes whose
//! hash every replica checks.

use dhlrs_feed::{ControlRecord, FeedEnd, FeedId};

use crate::compaction::checkpoint::encode_to;
use crate::compaction::compactor::Base;
use crate::{CheckpointError, Reducer};

/// A dry run of a proposed compaction point on a copy of the reducer. The dry run can execute in any thread.
///
/// The copy shares memory with the original reducer. If the trial is dropped after the real compaction, dropping it
/// frees the compacted history.
#[derive(Debug)]
pub struct CompactionTrial {
    pub(crate) before: Reducer,
    pub(crate) ends: Vec<(FeedId, FeedEnd)>,
    /// The compacted snapshot at the compaction point. `None`: the dry run has not been executed, or has failed.
    pub(crate) after: Option<Base>,
}

impl CompactionTrial {
    /// Returns the feed positions up to which the proposed compaction point covers events.
    #[must_use]
    pub fn ends(&self) -> &[(FeedId, FeedEnd)] {
        &self.ends
    }

    /// Returns the copy of the reducer as it was when the dry run was prepared. The copy has no merged values.
    #[must_use]
    pub const fn before(&self) -> &Reducer {
        &self.before
    }

    /// Returns the result of [`Reducer::checkpoint_after`], at the same cost.
    ///
    /// # Errors
    ///
    /// The same errors as [`Reducer::checkpoint_after`].
    pub fn run(&mut self) -> Result<Vec<u8>, CheckpointError> {
        let mut checkpoint = Vec::new();
        self.run_into(&mut |bytes| checkpoint.extend_from_slice(bytes))?;
        Ok(checkpoint)
    }

    /// Like [`CompactionTrial::run`], but passes the checkpoint to `sink` in small pieces.
    ///
    /// # Errors
    ///
    /// The same errors as [`Reducer::checkpoint_after`].
    pub fn run_into(&mut self, sink: &mut dyn FnMut(&[u8])) -> Result<(), CheckpointError> {
        let mut after = self.before.clone();
        after.log.control.follow(&ControlRecord::Mark {
            ends: self.ends.clone(),
            hash: [0; 32],
        });
        after.reach_mark(&self.ends);
        let after = after.compactor;
        let is_reached = |(feed, end): &(FeedId, FeedEnd)| after.base.seq(feed) >= end.seq;
        if !self.ends.iter().all(is_reached) {
            return Err(CheckpointError::open());
        }
        encode_to(&after.base_control, &after.base, sink)?;
        self.after = Some(Base {
            control: after.base_control,
            world: after.base,
        });
        Ok(())
    }
}

/// The compacted snapshot that a trial has computed for the next control record.
#[derive(Clone, Debug)]
pub(crate) struct TriedBase {
    pub(crate) ends: Vec<(FeedId, FeedEnd)>,
    pub(crate) base: Base,
}
