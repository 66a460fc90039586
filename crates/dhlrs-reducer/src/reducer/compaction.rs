//! The reducer's interface for compaction points and checkpoints.

use dhlrs_clock::{Stamp, VersionVector};
use dhlrs_feed::{FeedEnd, FeedId};
use dhlrs_policy::Policies;

use crate::compaction::checkpoint::{decode, encode};
use crate::compaction::compaction_trial::TriedBase;
use crate::view::previous_head::Reset;
use crate::{CheckpointError, CompactionStatus, CompactionTrial, Reducer, ViewChanges};

impl Reducer {
    /// The coverage and the acknowledgements of the compaction points.
    #[must_use]
    pub const fn compaction(&self) -> CompactionStatus<'_> {
        CompactionStatus {
            log: &self.log,
            head: &self.head,
            marked_nodes: self.compactor.marked_nodes,
        }
    }

    /// Returns the sequence number of the newest applied compaction point, or 0 if there is none.
    /// [`Reducer::checkpoint`] returns that point's checkpoint.
    #[must_use]
    pub const fn mark(&self) -> u64 {
        self.compactor.base_control.number
    }

    /// Returns the sequence number of the second-newest compaction point. [`Reducer::checkpoint_at`] can still return
    /// its checkpoint. Returns `None` after a restart or [`Reducer::begin_at`], until another compaction point is
    /// applied.
    #[must_use]
    pub fn mark_before(&self) -> Option<u64> {
        let before = self.compactor.base_before.as_ref()?;
        Some(before.control.number).filter(|number| *number > 0)
    }

    /// Returns the greatest timestamp of the compacted events, ignoring invalid events. Individual events up to this
    /// timestamp are no longer available.
    #[must_use]
    pub const fn compacted_upto(&self) -> Stamp {
        self.compactor.base.greatest
    }

    /// Encodes the compacted snapshot and the control state at the newest compaction point. The bytes are identical on
    /// all replicas that compact.
    ///
    /// # Errors
    ///
    /// When the checkpoint is over [`CHECKPOINT_BYTES_MAX`](crate::CHECKPOINT_BYTES_MAX).
    pub fn checkpoint(&self) -> Result<Vec<u8>, CheckpointError> {
        encode(&self.compactor.base_control, &self.compactor.base)
    }

    /// Returns the checkpoint of the compaction point `mark`, or `None` unless `mark` equals [`Reducer::mark`] or
    /// [`Reducer::mark_before`].
    pub fn checkpoint_at(&self, mark: u64) -> Option<Result<Vec<u8>, CheckpointError>> {
        if mark == self.mark() {
            return Some(self.checkpoint());
        }
        let before = self.compactor.base_before.as_ref();
        let before = before.filter(|before| before.control.number == mark)?;
        Some(encode(&before.control, &before.world))
    }

    /// Computes the checkpoint that every replica will have if the next control record is a compaction point at the
    /// feed positions `ends`. Costs as much as applying the events since the last compaction point, plus encoding all
    /// bag nodes.
    ///
    /// # Errors
    ///
    /// When the checkpoint is over [`CHECKPOINT_BYTES_MAX`](crate::CHECKPOINT_BYTES_MAX), or when an event covered by
    /// `ends` depends on an event that is not covered ([`CompactionStatus::leaned_on`]).
    pub fn checkpoint_after(&self, ends: &[(FeedId, FeedEnd)]) -> Result<Vec<u8>, CheckpointError> {
        self.compaction_trial(ends.to_vec()).run()
    }

    /// Creates the reducer of a store with a root key from the checkpoint of a compaction point.
    ///
    /// This call trusts the bytes, so the caller must first verify them against the hash that the root-key node has
    /// signed.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid checkpoint.
    pub fn from_checkpoint(bytes: &[u8]) -> Result<Self, CheckpointError> {
        let (control, world) = decode(bytes)?;
        let mut reducer = Self::of(true, world, control);
        reducer.set_policies(Policies::default());
        Ok(reducer)
    }

    /// Installs a checkpoint and returns the changes of the view. Its compaction point must be newer than all control
    /// records that this replica has applied. Stored events after that compaction point are applied again on top.
    ///
    /// This call trusts the bytes, so the caller must first verify them against the hash that the root-key node has
    /// signed.
    ///
    /// # Errors
    ///
    /// When the bytes are not a checkpoint, or are the checkpoint of a compaction point that was applied already. The
    /// reducer is then unchanged.
    pub fn begin_at(&mut self, bytes: &[u8], now_ms: u64) -> Result<ViewChanges, CheckpointError> {
        let checkpoint = Self::from_checkpoint(bytes)?;
        if checkpoint.mark() <= self.log.control.number {
            return Err(CheckpointError::passed());
        }
        let policies = &self.derived.merged.policies;
        (self.compactor).install(&mut self.log, &self.head, policies, checkpoint.compactor);
        let compacted = self.compacted_events();
        self.scheduler.released.join(&compacted);
        Ok(self.reduce_again(true, now_ms))
    }

    /// Prepares a dry run of a compaction point at the feed positions `ends`. Costs as much as [`Reducer::image`].
    #[must_use]
    pub fn compaction_trial(&self, ends: Vec<(FeedId, FeedEnd)>) -> CompactionTrial {
        let compactor = &self.compactor;
        let mut before = Self::of(true, compactor.base.clone(), compactor.base_control.clone());
        (before.compactor.base_before).clone_from(&compactor.base_before);
        before.derived.merged.policies = self.policies().clone();
        before.log.tail = self.log.tail.clone();
        before.log.control = self.log.control.clone();
        before.head = self.head.clone();
        CompactionTrial {
            before,
            ends,
            after: None,
        }
    }

    /// Caches the result of a dry run. If the next control record is the compaction point that was tried, only the
    /// events after that point need to be applied again.
    ///
    /// Returns `false` if the dry run has no result, or is outdated by a control record or by withdrawn events.
    #[must_use]
    pub fn use_trial(&mut self, trial: &CompactionTrial) -> bool {
        let holds =
            self.log.control == trial.before.log.control && self.head.has_reduced(&trial.ends);
        self.compactor.tried = trial.after.as_ref().filter(|_| holds).map(|base| {
            let (ends, base) = (trial.ends.clone(), base.clone());
            Box::new(TriedBase { ends, base })
        });
        self.compactor.tried.is_some()
    }

    /// Applies a compaction point. The control state has already advanced to its record number.
    pub(crate) fn reach_mark(&mut self, ends: &[(FeedId, FeedEnd)]) {
        let policies = &self.derived.merged.policies;
        if (self.compactor).reach_mark(&mut self.log, &self.head, policies, ends) {
            self.rebuild(Reset::Mark);
        }
    }

    /// Returns the timestamp up to which conflicts may be missing, because the replica started from a checkpoint or
    /// exceeded its conflict limit. Returns `None` if no conflict is missing.
    #[must_use]
    pub fn lacks_conflicts_upto(&self) -> Option<Stamp> {
        self.compactor.base.kept.lacks_upto
    }
}

#[doc(hidden)]
impl Reducer {
    /// How full the table of kept conflicts was at the last compaction point.
    #[must_use]
    pub fn kept_conflicts_percent(&self) -> usize {
        self.compactor.base.kept.fill_percent
    }

    /// The number of open conflicts that were dropped because the table of kept conflicts was full.
    #[must_use]
    pub fn dropped_conflicts(&self) -> u64 {
        self.compactor.base.kept.dropped
    }

    /// Disables compaction: later compaction points no longer drop any history.
    pub const fn retain_all(&mut self) {
        self.compactor.retains_all = true;
    }

    /// Returns the version vector of the events that were compacted and are no longer stored individually.
    #[must_use]
    pub fn compacted_events(&self) -> VersionVector<FeedId> {
        self.compactor.base.reduced()
    }
}
