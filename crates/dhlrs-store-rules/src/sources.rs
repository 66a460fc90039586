//! The stores that rules read, and the order in which the rules see their snapshots.
//!
//! The rules advance from one *consistent cut* to the next. A cut consists of one snapshot per source store. If a
//! source is itself a rule store, its snapshot must be derived from exactly the snapshots in the cut, at the same time.
//! The rules therefore also track stores that they read only indirectly. If no source is a rule store, each revision is
//! a cut.
//!
//! Waiting until a chain of rule stores is idle would miss short matches, and a busy store would stop all reactions.
//! Unpublished trees would let a reader act on a result that a crash rolls back.

mod queue;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::Timestamp;
use dhlrs_clock::Time;
use dhlrs_path::{Pattern, StoreName};
use dhlrs_store_core::durable::rules::Progress;
use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::provenance::Basis;
use dhlrs_store_core::port::{Revised, Source};
use dhlrs_store_core::serving::readers::{BACKLOG_BYTES_MAX, BACKLOG_REVISIONS_MAX, revised_bytes};

use crate::sources::queue::{Arrival, Queue, Rank};

pub(crate) use crate::sources::queue::Seen;

/// The time in ms after which the wait for another rule store is reported as a problem.
const WAIT_MS_MAX: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct Sources {
    queues: BTreeMap<StoreName, Queue>,
    /// The sequence number of the last delivery.
    deliveries: u64,
    /// The time that the rules have reached. `None`: they have taken no step.
    time: Option<Timestamp>,
    /// The current wait for a source. `None`: no source is blocking the rules.
    wait: Option<Wait>,
    /// The steps that a failed write to the log may undo, oldest first.
    undoable: VecDeque<Taken>,
    /// The sum of the `bytes` in `undoable`.
    undoable_bytes: usize,
}

/// The advances of one step.
#[derive(Debug)]
struct Taken {
    advances: Vec<Advance>,
    /// The sequence number of the commit group with the step's records.
    commit_group: u64,
    /// The estimated memory of the step's changes.
    bytes: usize,
}

#[derive(Debug)]
struct Wait {
    store: StoreName,
    /// Monotonic time in ms at which the wait becomes a problem. `None`: the wait is already a problem.
    problem_ms: Option<u64>,
}

/// The number of snapshots to take from each source, ordered by source name.
pub(crate) struct Cut(Vec<usize>);

/// The progress of one source from one cut to the next.
#[derive(Debug)]
pub(crate) struct Advance {
    pub(crate) store: StoreName,
    /// The source's previous snapshot. `None`: the source had no earlier snapshot.
    pub(crate) before: Option<Seen>,
    /// The revisions between the two snapshots. Some may be missing.
    pub(crate) revised: Vec<Revised>,
}

impl Sources {
    /// Queues the new snapshots of a source. If the previous process logged its progress, a new source starts at the
    /// logged revision.
    pub(crate) fn push(&mut self, now: Time, source: Source, resumed: Option<&Progress>) {
        self.deliveries += 1;
        // Never resume at a time before the logged progress. Matches that have already reacted could be missing at that
        // time, and would lose their reaction records.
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
        queue.push(source, arrival);
        if may_wait_long {
            queue.trim();
        }
    }

    pub(crate) fn retain(&mut self, stores: &BTreeSet<StoreName>) {
        self.queues.retain(|store, _| stores.contains(store));
    }

    /// Returns the snapshot of a source in the current cut.
    pub(crate) fn get(&self, store: &StoreName) -> Option<&Seen> {
        self.queues.get(store)?.present.as_ref()
    }

    /// Returns the current cut.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&StoreName, &Seen)> {
        self.queues
            .iter()
            .filter_map(|(store, queue)| Some((store, queue.present.as_ref()?)))
    }

    /// Returns the `Basis` of each rule store in the current cut: the source snapshots that it has processed.
    pub(crate) fn bases(&self) -> impl Iterator<Item = &Basis> {
        self.iter().filter_map(|(_, seen)| seen.basis())
    }

    /// Returns the newest revision that has arrived. `None`: the source has supplied no tree.
    pub(crate) fn newest_revision(&self, store: &StoreName) -> Option<u64> {
        Some(self.queues.get(store)?.newest()?.revision)
    }

    pub(crate) fn is_replicated(&self, store: &StoreName) -> bool {
        self.queues
            .get(store)
            .is_some_and(|queue| queue.is_replicated)
    }

    /// Returns the last revision of a source up to which these paths are known to be unchanged since the current cut.
    pub(crate) fn unchanged_upto(&self, store: &StoreName, places: &[Pattern]) -> Option<u64> {
        self.queues.get(store)?.unchanged_upto(places)
    }

    /// Returns the time that the rules have reached.
    pub(crate) fn time(&self) -> Timestamp {
        self.time.unwrap_or(Timestamp::MIN)
    }

    pub(crate) fn shift_time(&mut self, now: Timestamp, jump_ns: i64) {
        self.time = self
            .time
            .map(|time| Timestamp::from_ns(time.as_ns().saturating_add(jump_ns.max(0))).min(now));
    }

    /// Advances to the latest time at which the current cut is known to be valid, and returns that time.
    pub(crate) fn advance_time(&mut self, now: Time) -> Timestamp {
        const MS_NS: i64 = 1_000_000;
        let next = self
            .queues
            .values()
            .filter_map(|queue| queue.later.iter().find(|seen| seen.rank != Rank::First));
        let ends = self.bases().filter_map(|basis| {
            if basis.is_logged {
                return Some(self.time());
            }
            // Other rules wake only at whole milliseconds, and never see a time in between.
            let last_ns = basis.until?.as_ns().saturating_sub(1);
            Some(Timestamp::from_ns(
                last_ns.saturating_sub(last_ns.rem_euclid(MS_NS)),
            ))
        });
        let wall = Timestamp::from_ms(now.wall_ms);
        let latest = next.map(|seen| seen.time).chain(ends).min().unwrap_or(wall);
        *self.time.insert(latest.max(self.time()).min(wall))
    }

    /// Returns the smallest step towards the oldest waiting state. `None`: no state waits, or a rule store has not
    /// reached that state.
    pub(crate) fn next_cut(&mut self, now: Time) -> Option<Cut> {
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

    /// Returns the smallest consistent cut within `cut`. A smaller cut can exist if a rule store ran a step before the
    /// oldest queued snapshot, but published the step later.
    fn smallest_within(&self, now: Time, cut: Cut) -> Cut {
        let size = |cut: &Cut| cut.0.iter().sum::<usize>();
        let moved = (0..cut.0.len()).filter(|index| cut.0[*index] > 0 && size(&cut) > 1);
        moved
            .filter_map(|index| self.cut_with(now, index).ok())
            .min_by_key(size)
            .unwrap_or(cut)
    }

    /// Returns the first consistent cut that includes the next snapshot of `source`. If another source has not yet
    /// supplied a required snapshot, the error is that source's index.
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

    /// Returns the index of a source whose snapshot is too old to be consistent with the other sources. `None`: the cut
    /// is consistent.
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

    /// Whether a rule, a trigger or a restore may have led to a cut.
    pub(crate) fn has_cause(&self, cut: &Cut) -> bool {
        self.queues
            .values()
            .zip(&cut.0)
            .any(|(queue, count)| *count > 0 && queue.has_cause())
    }

    /// Advances to a cut and to the cut's time.
    pub(crate) fn take(&mut self, now: Time, cut: Cut) -> Vec<Advance> {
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

    /// Keeps the advances of a step until the commit group `commit_group` is durable.
    pub(crate) fn keep(&mut self, advances: Vec<Advance>, commit_group: u64) {
        let revised = advances.iter().flat_map(|advance| &advance.revised);
        let bytes = revised.map(revised_bytes).sum();
        self.undoable_bytes += bytes;
        self.undoable.push_back(Taken {
            advances,
            commit_group,
            bytes,
        });
    }

    /// Forgets the steps of the commit groups up to `durable`, and the oldest steps that exceed the limits.
    pub(crate) fn forget_steps(&mut self, durable: u64) {
        while let Some(oldest) = self.undoable.front()
            && (oldest.commit_group <= durable
                || self.undoable.len() > BACKLOG_REVISIONS_MAX
                || self.undoable_bytes > BACKLOG_BYTES_MAX)
        {
            self.undoable_bytes -= oldest.bytes;
            self.undoable.pop_front();
        }
    }

    /// Limits the snapshots that wait while the rules cannot run.
    pub(crate) fn trim(&mut self) {
        self.queues.values_mut().for_each(Queue::trim);
    }

    /// Goes back to the cut of the logged progress, or as near to it as the kept steps allow. That cut is queued as the
    /// first one.
    pub(crate) fn rewound(mut self, logged: &Progress) -> Self {
        let is_ahead = |sources: &Self| {
            logged.revisions.iter().any(|(name, revision)| {
                let mut present = sources.iter();
                present.any(|(store, seen)| store.as_str() == name && seen.revision > *revision)
            })
        };
        while is_ahead(&self)
            && let Some(taken) = self.undoable.pop_back()
        {
            for advance in taken.advances {
                if let Some(queue) = self.queues.get_mut(&advance.store) {
                    queue.put_back(advance.before, advance.revised);
                }
            }
        }
        self.queues.values_mut().for_each(Queue::begin_again);
        Self {
            queues: self.queues,
            deliveries: self.deliveries,
            time: Some(Timestamp::from_ms(logged.wall_ms)),
            ..Self::default()
        }
    }

    /// Whether the clock of the rules is paused until another rule store advances.
    pub(crate) const fn waits(&self) -> bool {
        self.wait.is_some()
    }

    /// Returns the monotonic time in ms at which the wait becomes a problem.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.wait.as_ref()?.problem_ms
    }

    /// Returns the line for the log, if the wait has become a problem since the last call.
    pub(crate) fn new_problem(&mut self, now: Time) -> Option<String> {
        self.wait
            .as_mut()?
            .problem_ms
            .take_if(|at_ms| *at_ms <= now.monotonic_ms)?;
        self.problem()
    }

    pub(crate) fn problem(&self) -> Option<String> {
        let store = self.stalled_by()?;
        Some(format!(
            "the rules wait until the store {store} has processed the same changes: check that store's status"
        ))
    }

    fn stalled_by(&self) -> Option<&StoreName> {
        self.wait
            .as_ref()
            .filter(|wait| wait.problem_ms.is_none())
            .map(|wait| &wait.store)
    }
}
