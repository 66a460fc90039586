//! Snapshots of a rule store, each taken after a complete rule step and kept until readers have received it.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_bag::Timestamp;

use crate::durable::rules::Progress;
use crate::port::provenance::{Basis, SourceBasis, WholeState};
use crate::serving::readers::BACKLOG_REVISIONS_MAX;
use crate::state::head::Head;

#[derive(Debug, Default)]
pub struct WholeStates {
    /// The snapshots, oldest first. The newest snapshots may not be published yet.
    list: VecDeque<Arc<WholeState>>,
    /// Snapshots rebuilt from the log. They are kept here until the first rule step has computed their dependencies
    /// (lineage).
    logged: VecDeque<WholeState>,
    /// The sequence number of the most recently created snapshot.
    made: u64,
    /// The sequence number of the last snapshot that readers have received.
    shown: u64,
}

impl WholeStates {
    /// Creates a snapshot of the newest tree (head). Readers receive the snapshot after [`push`](Self::push).
    pub fn make(&mut self, head: &Head, time: Timestamp, basis: Basis) -> WholeState {
        self.made += 1;
        WholeState {
            number: self.made,
            tree: head.bag.snapshot(),
            revision: head.revision,
            time,
            basis,
        }
    }

    pub fn push(&mut self, state: Arc<WholeState>) {
        for mut logged in std::mem::take(&mut self.logged) {
            // A source without a log, or restored from a backup, reuses revision numbers.
            let is_earlier = |then: &SourceBasis| {
                state
                    .basis
                    .source(&then.store)
                    .is_some_and(|now| then.revision <= now.revision)
            };
            if logged.basis.sources.iter().all(is_earlier) {
                logged.basis.lineage = state.basis.lineage.clone();
                self.list.push_back(Arc::new(logged));
            }
        }
        if self.list.len() >= 2 * BACKLOG_REVISIONS_MAX {
            self.list.pop_front();
        }
        self.list.push_back(state);
    }

    /// Keeps a snapshot rebuilt from the log, for rules that may have missed it. `head` must include all edits of the
    /// step `progress`, and no edit of the step `next`. Snapshots before `oldest_revision` are dropped.
    pub fn keep_logged(
        &mut self,
        head: &Head,
        [progress, next]: [&Progress; 2],
        oldest_revision: u64,
    ) {
        let sources = progress.revisions.iter().filter_map(|(store, revision)| {
            Some(SourceBasis {
                store: store.parse().ok()?,
                revision: Some(*revision),
                up_to_date: None,
            })
        });
        let basis = Basis {
            sources: sources.collect(),
            // Several steps can fall in the same millisecond, and a reader replays them 1 ms after its own last step.
            until: Some(Timestamp::from_ms(next.wall_ms.saturating_add(2))),
            is_logged: true,
            ..Basis::default()
        };
        let state = self.make(head, Timestamp::from_ms(progress.wall_ms), basis);
        self.logged.push_back(state);
        let too_old = self
            .logged
            .partition_point(|state| state.revision < oldest_revision);
        self.logged
            .drain(..too_old.max(self.logged.len().saturating_sub(BACKLOG_REVISIONS_MAX)));
    }

    /// Returns the complete snapshots up to the published revision.
    pub fn published(&self, revision: u64) -> impl DoubleEndedIterator<Item = &Arc<WholeState>> {
        self.list.range(..self.count_upto(revision))
    }

    pub fn has_unshown(&self, revision: u64) -> bool {
        self.published(revision)
            .next_back()
            .is_some_and(|state| state.number > self.shown)
    }

    /// Records that readers have the published snapshots. Unless `keeps_all` is set, only the newest snapshot is kept.
    pub fn note_shown(&mut self, revision: u64, keeps_all: bool) {
        if let Some(newest) = self.count_upto(revision).checked_sub(1) {
            self.shown = self.list[newest].number;
            self.list.drain(..if keeps_all { 0 } else { newest });
        }
    }

    /// Drops the snapshots that may never reach the disk.
    pub fn drop_unpublished(&mut self, revision: u64) {
        self.list.truncate(self.count_upto(revision));
        self.logged.clear();
    }

    fn count_upto(&self, revision: u64) -> usize {
        self.list
            .partition_point(|state| state.revision <= revision)
    }
}
