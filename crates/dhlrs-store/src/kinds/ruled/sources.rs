//! The stores that rules read, and the order in which the rules see their states.
//!
//! The rules go from one *consistent cut* to the next: a state of each source, such that each rule store among them has
//! processed exactly these states of its own sources, and the same time. So they also follow the stores that they read only
//! through other rules. Without such rule stores, each revision makes a cut.

mod queue;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Timestamp;
use dhlrs_clock::Time;
use dhlrs_path::{Pattern, StoreName};

use crate::durable::rules::Progress;
pub(super) use crate::kinds::ruled::sources::queue::Seen;
use crate::kinds::ruled::sources::queue::{Arrival, Queue, Rank};
use crate::planted::MirrorFault;
use crate::port::provenance::{Basis, Provenance};
use crate::port::{Revised, Source};

/// The time in ms after which the wait for another rule store is a problem.
const WAIT_MS_MAX: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct Sources {
    queues: BTreeMap<StoreName, Queue>,
    /// The number of the last delivery.
    deliveries: u64,
    /// The time that the rules have reached. `None`: they have taken no step.
    time: Option<Timestamp>,
    /// `None`: no source holds the rules back.
    wait: Option<Wait>,
}

#[derive(Debug)]
struct Wait {
    store: StoreName,
    /// Monotonic time in ms at which the wait becomes a problem. `None`: it has become one.
    problem_ms: Option<u64>,
}

/// The number of states to take from each source, in the order of their names.
pub(super) struct Cut(Vec<usize>);

/// The way of one source from a cut to the next.
pub(super) struct Advance {
    pub(super) store: StoreName,
    /// `None`: this is its first state.
    pub(super) before: Option<Seen>,
    /// The revisions on the way. Some may be missing.
    pub(super) revised: Vec<Revised>,
}

impl Sources {
    /// Queues the new states of a source. With the progress of the last process, a new source begins at its revision there.
    pub(super) fn push(
        &mut self,
        now: Time,
        source: Source,
        provenance: Provenance,
        resumed: Option<&Progress>,
    ) {
        self.deliveries += 1;
        // At an earlier time, matches that have reacted could be missing, and would lose their records.
        self.time = self
            .time
            .max(resumed.map(|progress| Timestamp::from_ms(progress.wall_ms)));
        let resumes = resumed.and_then(|progress| {
            let mut revisions = progress.revisions.iter();
            let (_, revision) = revisions.find(|(store, _)| store == source.store.as_str())?;
            Some((*revision, progress.wall_ms))
        });
        let arrival = Arrival {
            number: self.deliveries,
            wall_ms: now.wall_ms,
            resumes,
        };
        let may_wait_long = resumed.is_some() || self.stalled_by().is_some();
        let queue = self.queues.entry(source.store.clone()).or_default();
        queue.push(source, provenance, arrival);
        if may_wait_long {
            queue.trim();
        }
    }

    pub(super) fn retain(&mut self, stores: &BTreeSet<StoreName>) {
        self.queues.retain(|store, _| stores.contains(store));
    }

    /// The state of a source in the present cut.
    pub(super) fn get(&self, store: &StoreName) -> Option<&Seen> {
        self.queues.get(store)?.present.as_ref()
    }

    /// The present cut.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&StoreName, &Seen)> {
        self.queues
            .iter()
            .filter_map(|(store, queue)| Some((store, queue.present.as_ref()?)))
    }

    /// The bases of the rule stores in the present cut.
    pub(super) fn bases(&self) -> impl Iterator<Item = &Basis> {
        self.iter().filter_map(|(_, seen)| seen.basis())
    }

    /// The newest revision that has arrived. `None`: the source has given no tree.
    pub(super) fn newest_revision(&self, store: &StoreName) -> Option<u64> {
        Some(self.queues.get(store)?.newest()?.revision)
    }

    pub(super) fn is_replicated(&self, store: &StoreName) -> bool {
        self.queues
            .get(store)
            .is_some_and(|queue| queue.is_replicated)
    }

    /// The last revision of a source up to which these places are known to be as in the present cut.
    pub(super) fn unchanged_upto(&self, store: &StoreName, places: &[Pattern]) -> Option<u64> {
        self.queues.get(store)?.unchanged_upto(places)
    }

    /// The time that the rules have reached.
    pub(super) fn time(&self) -> Timestamp {
        self.time.unwrap_or(Timestamp::MIN)
    }

    /// Goes to the latest time at which the present cut is known to hold, and returns it.
    pub(super) fn advance_time(&mut self, now: Time) -> Timestamp {
        const MS_NS: i64 = 1_000_000;
        let next = self
            .queues
            .values()
            .filter_map(|queue| queue.later.iter().find(|seen| seen.rank != Rank::First));
        let ends = self.bases().filter_map(|basis| {
            if basis.is_logged {
                return Some(self.time());
            }
            // Other rules wake at whole ms, and see no time between two of them.
            let last_ns = basis.until?.as_ns().saturating_sub(1);
            Some(Timestamp::from_ns(
                last_ns.saturating_sub(last_ns.rem_euclid(MS_NS)),
            ))
        });
        let wall = Timestamp::from_ms(now.wall_ms);
        let latest = next.map(|seen| seen.time).chain(ends).min().unwrap_or(wall);
        *self.time.insert(latest.max(self.time()).min(wall))
    }

    /// The smallest step towards the oldest waiting state. `None`: no state waits, or a rule store has not reached it.
    pub(super) fn next_cut(&mut self, now: Time) -> Option<Cut> {
        let next = self
            .queues
            .values()
            .enumerate()
            .filter_map(|(index, queue)| Some((queue.later.front()?.rank, index)));
        let awaited = match next.min().map(|(_, oldest)| self.cut_with(now, oldest)) {
            Some(Ok(cut)) => {
                self.wait = None;
                return Some(self.smallest_within(now, cut));
            }
            Some(Err(behind)) => self.queues.keys().nth(behind),
            None => {
                let time = Timestamp::from_ms(now.wall_ms);
                let mut present = self.iter();
                present.find_map(|(store, seen)| (seen.basis()?.until? <= time).then_some(store))
            }
        };
        let problem_ms = self
            .wait
            .as_ref()
            .map_or(Some(now.monotonic_ms + WAIT_MS_MAX), |wait| wait.problem_ms);
        self.wait = awaited.cloned().map(|store| Wait { store, problem_ms });
        None
    }

    /// A rule store may have taken a step of its own before the oldest state, and have published it later.
    fn smallest_within(&self, now: Time, cut: Cut) -> Cut {
        let size = |cut: &Cut| cut.0.iter().sum::<usize>();
        let moved = (0..cut.0.len()).filter(|index| cut.0[*index] > 0 && size(&cut) > 1);
        moved
            .filter_map(|index| self.cut_with(now, index).ok())
            .min_by_key(size)
            .unwrap_or(cut)
    }

    /// The first consistent cut with the next state of a source. The error is the index of a source that lacks a state.
    fn cut_with(&self, now: Time, source: usize) -> Result<Cut, usize> {
        let mut cut = Cut(vec![0; self.queues.len()]);
        cut.0[source] = 1;
        while let Some(behind) = self
            .behind(now, &cut)
            .filter(|_| !MirrorFault::RulesOutOfStep.is_planted())
        {
            cut.0[behind] += 1;
            self.states(&cut).nth(behind).flatten().ok_or(behind)?;
        }
        Ok(cut)
    }

    /// The index of a source whose state is too old for the others. `None`: the cut is consistent.
    fn behind(&self, now: Time, cut: &Cut) -> Option<usize> {
        self.states(cut).enumerate().find_map(|(index, seen)| {
            let basis = seen?.basis()?;
            if basis
                .until
                .is_some_and(|until| until <= self.time_of(now, cut))
            {
                return Some(index);
            }
            let mut others = self.queues.keys().zip(self.states(cut)).enumerate();
            others.find_map(|(other, (store, seen))| {
                match basis
                    .source(store)?
                    .revision
                    .cmp(&seen.map(|seen| seen.revision))
                {
                    Ordering::Less => Some(index),
                    Ordering::Equal => None,
                    Ordering::Greater => Some(other),
                }
            })
        })
    }

    fn states(&self, cut: &Cut) -> impl Iterator<Item = Option<&Seen>> {
        self.queues
            .values()
            .zip(&cut.0)
            .map(|(queue, count)| queue.after(*count))
    }

    fn time_of(&self, now: Time, cut: &Cut) -> Timestamp {
        let latest = self
            .states(cut)
            .flatten()
            .map(|seen| seen.time)
            .fold(self.time(), Ord::max);
        // The clock may have been set back.
        latest.min(Timestamp::from_ms(now.wall_ms))
    }

    /// Whether a rule or a trigger may have led to a cut.
    pub(super) fn has_cause(&self, cut: &Cut) -> bool {
        self.queues
            .values()
            .zip(&cut.0)
            .any(|(queue, count)| *count > 0 && queue.has_cause())
    }

    /// Goes to a cut and to its time.
    pub(super) fn take(&mut self, now: Time, cut: Cut) -> Vec<Advance> {
        self.time = Some(self.time_of(now, &cut));
        let moved = self
            .queues
            .iter_mut()
            .zip(cut.0)
            .filter(|(_, count)| *count > 0);
        let advances = moved.map(|((store, queue), count)| {
            let (before, revised) = queue.take(count);
            Advance {
                store: store.clone(),
                before,
                revised,
            }
        });
        advances.collect()
    }

    /// Whether the time of the rules stands still until another rule store goes on.
    pub(super) const fn waits(&self) -> bool {
        self.wait.is_some()
    }

    /// Monotonic time in ms at which the wait becomes a problem.
    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        self.wait.as_ref()?.problem_ms
    }

    /// The line for the log, if the wait has become a problem since the last call.
    pub(super) fn new_problem(&mut self, now: Time) -> Option<String> {
        self.wait
            .as_mut()?
            .problem_ms
            .take_if(|at_ms| *at_ms <= now.monotonic_ms)?;
        self.problem()
    }

    pub(super) fn problem(&self) -> Option<String> {
        let store = self.stalled_by()?;
        Some(format!(
            "the rules wait until the store {store} has processed the same changes: look at its status"
        ))
    }

    fn stalled_by(&self) -> Option<&StoreName> {
        self.wait
            .as_ref()
            .filter(|wait| wait.problem_ms.is_none())
            .map(|wait| &wait.store)
    }
}
