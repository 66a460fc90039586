//! The trial of a Mark: its reduction on a copy of the reducer, before the root writes the record.

use dhlrs_feed::{ControlRecord, FeedEnd, FeedId};

use crate::compaction::marks::Base;
use crate::{CheckpointError, Reducer};

/// A Mark that may be the next control record, with a copy of the reducer. It can run in any thread.
///
/// The copy shares its memory with the original. If the trial outlives the Mark, then it frees the history that the Mark drops.
#[derive(Debug)]
pub struct MarkTrial {
    before: Reducer,
    ends: Vec<(FeedId, FeedEnd)>,
    /// The base at the Mark. `None`: the trial has not run, or has failed.
    after: Option<Base>,
}

impl MarkTrial {
    /// The ends that the Mark lists.
    #[must_use]
    pub fn ends(&self) -> &[(FeedId, FeedEnd)] {
        &self.ends
    }

    /// The events and the tree as they were when the trial was made. Policies are not part of the copy.
    #[must_use]
    pub const fn before(&self) -> &Reducer {
        &self.before
    }

    /// Returns the result of [`Reducer::checkpoint_after`], at the same cost.
    ///
    /// # Errors
    ///
    /// Those of [`Reducer::checkpoint_after`].
    pub fn run(&mut self) -> Result<Vec<u8>, CheckpointError> {
        let mut after = self.before.clone();
        after.control.follow(&ControlRecord::Mark {
            ends: self.ends.clone(),
            hash: [0; 32],
        });
        after.reach_mark(&self.ends);
        let is_reached = |(feed, end): &(FeedId, FeedEnd)| after.base.seq(feed) >= end.seq;
        if !self.ends.iter().all(is_reached) {
            return Err(CheckpointError::open());
        }
        let checkpoint = after.checkpoint()?;
        self.after = Some(Base {
            control: after.base_control,
            world: after.base,
        });
        Ok(checkpoint)
    }
}

/// The base that a trial has computed for the next control record.
#[derive(Clone, Debug)]
pub(crate) struct TriedBase {
    pub(crate) ends: Vec<(FeedId, FeedEnd)>,
    pub(crate) base: Base,
}

impl Reducer {
    /// The trial of a Mark with these ends. Costs as much as [`Reducer::image`].
    #[must_use]
    pub fn mark_trial(&self, ends: Vec<(FeedId, FeedEnd)>) -> MarkTrial {
        let mut before = Self::of(true, self.base.clone(), self.base_control.clone());
        before.base_before.clone_from(&self.base_before);
        before.tail = self.tail.clone();
        before.head = self.head.clone();
        before.control = self.control.clone();
        MarkTrial {
            before,
            ends,
            after: None,
        }
    }

    /// Keeps the result of a trial. If its Mark is the next control record, only the events above the Mark are reduced again.
    ///
    /// Returns `false` if the trial has no result, or is outdated by a control record or by withdrawn events.
    #[must_use]
    pub fn use_trial(&mut self, trial: &MarkTrial) -> bool {
        let holds = self.control == trial.before.control && self.has_reduced(&trial.ends);
        self.tried = trial.after.as_ref().filter(|_| holds).map(|base| {
            let (ends, base) = (trial.ends.clone(), base.clone());
            Box::new(TriedBase { ends, base })
        });
        self.tried.is_some()
    }
}
