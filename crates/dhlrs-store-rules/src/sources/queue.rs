//! The snapshots of one source: the snapshot that the rules currently see, and the queued later snapshots.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_bag::{Snapshot, Timestamp};
use dhlrs_path::Pattern;
use dhlrs_store_core::durable::freshness::UpToDate;
use dhlrs_store_core::port::provenance::{Basis, WholeState};
use dhlrs_store_core::port::{Revised, Source};
use dhlrs_store_core::serving::readers::{BACKLOG_BYTES_MAX, BACKLOG_REVISIONS_MAX, revised_bytes};
use dhlrs_trigger::touches;

/// One state of a source.
#[derive(Debug)]
pub(crate) struct Seen {
    pub(crate) tree: Snapshot,
    pub(crate) revision: u64,
    /// When the source was last up to date. `None`: the source has no age.
    pub(crate) up_to_date: Option<UpToDate>,
    /// The source's complete rule state. `None`: the source has no rules.
    whole: Option<Arc<WholeState>>,
    /// The time at which the snapshot takes effect.
    pub(super) time: Timestamp,
    pub(super) rank: Rank,
}

/// The order in which the snapshots of all sources are processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The first state of a source.
    First,
    /// A revision with this timestamp that the previous process did not process.
    Missed(Timestamp),
    /// A snapshot that arrived in the delivery with this sequence number.
    Live(u64),
}

/// The circumstances of a delivery.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    pub(super) number: u64,
    pub(super) wall_ms: u64,
    /// Where to resume after a restart, as (last processed revision, wall-clock time in ms of the last step). `None`:
    /// the rules begin with the newest snapshot.
    pub(super) resumes: Option<(u64, u64)>,
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    /// The snapshot that the rules currently see. `None`: they have seen no snapshot yet.
    pub(super) present: Option<Seen>,
    pub(super) later: VecDeque<Seen>,
    /// The revisions after `present`. Some may be missing.
    revised: VecDeque<Revised>,
    /// The estimated memory of the changes in `revised`.
    bytes: usize,
    pub(super) is_replicated: bool,
}

impl Seen {
    pub(crate) fn basis(&self) -> Option<&Basis> {
        self.whole.as_ref().map(|whole| &whole.basis)
    }
}

impl Queue {
    /// Queues the delivered snapshots that are not yet known.
    pub(super) fn push(&mut self, mut source: Source, mut arrival: Arrival) {
        // Do not replay a source that is or depends on a mirror. Such a source does not deliver every revision, and
        // after a start it is too stale to trigger calls.
        arrival
            .resumes
            .take_if(|_| self.newest().is_some() || source.up_to_date.is_some());
        self.is_replicated = source.is_replicated;
        match source.states.take() {
            Some(states) => self.push_whole_states(&states, arrival),
            None => self.push_revisions(&source, source.up_to_date, arrival),
        }
        let oldest = self
            .present
            .as_ref()
            .or(self.later.front())
            .map(|seen| seen.revision);
        for revised in source.revised {
            if Some(number(&revised)) > oldest.max(self.revised.back().map(number)) {
                self.bytes += revised_bytes(&revised);
                self.revised.push_back(revised);
            }
        }
    }

    fn push_whole_states(&mut self, states: &[Arc<WholeState>], arrival: Arrival) {
        let last = states.len().saturating_sub(1);
        let first_new = match (
            self.newest().and_then(|seen| seen.whole.as_ref()),
            arrival.resumes,
        ) {
            (Some(known), _) => states.partition_point(|state| state.number <= known.number),
            (None, Some((revision, _))) => states
                .partition_point(|state| state.revision < revision)
                .min(last),
            (None, None) => last,
        };
        for state in &states[first_new..] {
            self.add(Seen {
                tree: state.tree.clone(),
                revision: state.revision,
                up_to_date: state.basis.up_to_date,
                whole: Some(state.clone()),
                time: state.time,
                rank: if state.basis.is_logged {
                    Rank::Missed(state.time)
                } else {
                    Rank::Live(arrival.number)
                },
            });
        }
    }

    fn push_revisions(&mut self, source: &Source, up_to_date: Option<UpToDate>, arrival: Arrival) {
        let known = self.newest().map(|seen| (seen.revision, seen.up_to_date));
        let seen = |tree: &Snapshot, revision| Seen {
            tree: tree.clone(),
            revision,
            // A source's new age takes effect only after all revisions from the same delivery have been processed.
            up_to_date: known
                .filter(|_| revision < source.revision)
                .map_or(up_to_date, |(_, earlier)| earlier),
            whole: None,
            time: Timestamp::from_ms(arrival.wall_ms),
            rank: Rank::Live(arrival.number),
        };
        let resumed = arrival
            .resumes
            .map_or(source.revision, |(revision, _)| revision);
        let mut last = known.map_or(resumed, |(revision, _)| revision);
        for revised in &source.revised {
            if number(revised) <= last {
                continue;
            }
            last = number(revised);
            if self.newest().is_none() {
                self.add(seen(&revised.before, last - 1));
            }
            let mut next = seen(&revised.after, last);
            if let Some((_, step_ms)) = arrival.resumes {
                // Conditions that use `now` see the time of each write, so that the downtime itself causes no match in
                // the missed revisions.
                let written_ms = revised
                    .changes
                    .meta
                    .stamp
                    .map_or(arrival.wall_ms, |(wall_ms, _)| wall_ms);
                next.time = next.time.min(Timestamp::from_ms(
                    written_ms.max(step_ms.saturating_add(1)),
                ));
                next.rank = Rank::Missed(next.time);
            }
            self.add(next);
        }
        let is_new = |newest: &Seen| {
            newest.revision < source.revision
                || newest.revision == source.revision && newest.up_to_date != up_to_date
        };
        if self.newest().is_none_or(is_new) {
            self.add(seen(&source.tree, source.revision));
        }
    }

    fn add(&mut self, mut seen: Seen) {
        if self.newest().is_none() {
            seen.rank = Rank::First;
            // The facts were already true before they arrived.
            if seen.whole.is_none() {
                seen.time = Timestamp::MIN;
            }
        }
        self.later.push_back(seen);
    }

    pub(super) fn newest(&self) -> Option<&Seen> {
        self.later.back().or(self.present.as_ref())
    }

    /// Returns the snapshot that would be current after advancing by `count` snapshots.
    pub(super) fn after(&self, count: usize) -> Option<&Seen> {
        count
            .checked_sub(1)
            .map_or(self.present.as_ref(), |index| self.later.get(index))
    }

    /// Advances by `count` snapshots (at least one). Returns the previous snapshot, and the known revisions between it
    /// and the new snapshot.
    pub(super) fn take(&mut self, count: usize) -> (Option<Seen>, Vec<Revised>) {
        let next = self.later.drain(..count).next_back();
        let upto = next.as_ref().map_or(0, |seen| seen.revision);
        let revised = std::iter::from_fn(|| self.pop_revised(upto)).collect();
        (std::mem::replace(&mut self.present, next), revised)
    }

    /// Undoes a [`take`](Self::take), given its result.
    pub(super) fn put_back(&mut self, before: Option<Seen>, revised: Vec<Revised>) {
        if let Some(seen) = std::mem::replace(&mut self.present, before) {
            self.later.push_front(seen);
        }
        for revised in revised.into_iter().rev() {
            self.bytes += revised_bytes(&revised);
            self.revised.push_front(revised);
        }
    }

    /// Queues the current snapshot as the first state of the source.
    pub(super) fn begin_again(&mut self) {
        if let Some(mut first) = self.present.take() {
            first.rank = Rank::First;
            self.later.push_front(first);
        }
    }

    /// Whether a rule, a trigger or a restore has led to the next revision.
    pub(super) fn has_cause(&self) -> bool {
        self.revised
            .front()
            .is_some_and(|next| !next.changes.meta.cause.is_empty() || next.is_restore())
    }

    /// Returns the last revision up to which these paths are known to be unchanged since the current snapshot.
    pub(super) fn unchanged_upto(&self, places: &[Pattern]) -> Option<u64> {
        let mut upto = self.present.as_ref()?.revision;
        for revised in &self.revised {
            let mut changes = revised.changes.list.iter();
            if number(revised) != upto + 1
                || changes.any(|change| places.iter().any(|place| touches(place, change)))
            {
                break;
            }
            upto += 1;
        }
        Some(upto)
    }

    /// Drops the oldest waiting snapshots that exceed the limits. The rules then process the changes of those snapshots
    /// in one step.
    pub(super) fn trim(&mut self) {
        while (self.revised.len() > BACKLOG_REVISIONS_MAX || self.bytes > BACKLOG_BYTES_MAX)
            && let Some(dropped) = self.pop_revised(u64::MAX)
        {
            let older = self
                .later
                .partition_point(|seen| seen.revision < number(&dropped));
            self.later
                .drain(..older.min(self.later.len().saturating_sub(1)));
        }
        self.later
            .drain(..self.later.len().saturating_sub(BACKLOG_REVISIONS_MAX + 1));
    }

    fn pop_revised(&mut self, upto: u64) -> Option<Revised> {
        let oldest = self.revised.pop_front_if(|oldest| number(oldest) <= upto)?;
        self.bytes -= revised_bytes(&oldest);
        Some(oldest)
    }
}

fn number(revised: &Revised) -> u64 {
    revised.changes.meta.revision
}
