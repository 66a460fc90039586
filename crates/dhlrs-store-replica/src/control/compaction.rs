//! Compaction at the root-key node: wait until a compaction point is due, compute its checkpoint in the background, and
//! write the record.

use dhlrs_bag::Meta;
use dhlrs_clock::Time;
use dhlrs_feed::{ControlRecord, FeedEnd, FeedId, Payload, SignedRecord};
use dhlrs_store_core::durable::mark_checkpoint::{NextMark, Obstacle, join};
use dhlrs_store_core::port::memory::MemoryPressure;
use dhlrs_store_core::port::work::{Task, Work};
use dhlrs_store_core::port::{Output, Outputs};

use crate::replica::Replica;
use crate::replicated::{ReplicaContext, Replicated};

/// The interval at which the root-key node checks whether a compaction point is due, in ms.
const MARK_LOOK_MS: u64 = 1_000;
/// After this many checks without new events, the store is idle.
const IDLE_LOOKS: u8 = 10;
/// The interval between the checks of an idle store, in ms.
const IDLE_LOOK_MS: u64 = 30_000;
/// Bag nodes per ms of cool-down between compactions. The cool-down is about ten times as long as a compaction.
const NODES_A_REST_MS: u64 = 20;
/// Number of new bag nodes between two checks that indicates an import. Compaction waits until the import ends, because
/// it could drop none of that data.
const IMPORT_NODES_MIN: u64 = 10_000;
/// The maximum number of markers of overruled edits that one check writes.
const MARKERS_MAX: usize = 1_024;

/// The root-key node's progress towards its next compaction point. It is not persisted.
#[derive(Debug, Default)]
pub(crate) struct Marking {
    /// Monotonic time in ms of the next check whether a compaction point is due. `None`: no check is scheduled.
    pub(crate) next_look_ms: Option<u64>,
    /// Monotonic time in ms of the end of the last trial compaction, or of the first check. `None`: there was no check
    /// yet.
    marked_ms: Option<u64>,
    /// The number of bag nodes in the store at the last check.
    nodes_at_look: u64,
    /// The result of [`Replicated::progress`] at the last check.
    progress_at_look: (u64, u64),
    /// The number of successive checks that found nothing new to compact.
    quiet_looks: u8,
    /// Whether a trial compaction is running.
    is_trying: bool,
    /// Whether compaction is disabled because the root-key node has found field records, which must stay in the
    /// history.
    keeps_history: bool,
}

impl Replicated {
    /// Whether compaction ever drops the history of this replica.
    pub fn can_compact(&self) -> bool {
        self.replica.is_rooted()
            && !self.replica.replication.retains_all
            && !self.marking.keeps_history
    }

    /// Resumes the frequent checks if an idle store has new events.
    pub(crate) fn resume_looks(&mut self, now: Time) {
        if self.marking.quiet_looks >= IDLE_LOOKS
            && self.progress() != self.marking.progress_at_look
            && self.replica.reducer.wants_mark()
        {
            self.marking.quiet_looks = 0;
            self.marking.next_look_ms = Some(now.monotonic_ms.saturating_add(MARK_LOOK_MS));
        }
    }

    /// Returns two counts, which change with new control records and new events.
    fn progress(&self) -> (u64, u64) {
        let reducer = &self.replica.reducer;
        (reducer.control_number(), reducer.events_since_mark())
    }

    /// Starts compaction if it is due and this process holds the root key.
    pub(crate) fn look_for_mark(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) {
        if !self.is_mark_due(cx, now) || self.mark_overruled(cx, now) {
            return;
        }
        let log = self.replica.feeds.set().control();
        if log.is_some_and(|log| self.replica.is_alone(log)) {
            _ = self.drive(cx, now, out, |machine, outputs| {
                machine.list_own(outputs);
                Ok(())
            });
        }
        let replica = &self.replica;
        let Some((_, log, _)) = replica.governed() else {
            return;
        };
        let ends = replica.mark_ends(log);
        let waits_for = replica.awaited(&ends);
        if !waits_for.is_empty() {
            if let Some(record) = replica.eviction(now, &waits_for) {
                self.govern(cx, now, record, out);
            }
            return;
        }
        let Some(feeds) = replica.feeds_at_mark(&ends).filter(|_| !ends.is_empty()) else {
            return;
        };
        let mark = Box::new(NextMark {
            feeds,
            trial: replica.reducer.mark_trial(ends),
            outcome: None,
        });
        self.marking.is_trying = true;
        out.push(Output::Work(Work(Task::Try(mark))));
    }

    /// Writes the markers of overruled edits, which the next checkpoint must have. Returns whether it has written any.
    fn mark_overruled(&mut self, cx: &mut ReplicaContext<'_>, now: Time) -> bool {
        let ops = self.replica.reducer.overruled_marker_ops();
        let markers = Vec::from_iter(
            ops.iter()
                .take(MARKERS_MAX)
                .map(|op| vec![Payload::Tree(op.clone())]),
        );
        // A marker that has no effect must not delay compaction for good.
        !markers.is_empty()
            && self
                .write_own(cx, now, Meta::default(), markers, Vec::new())
                .is_ok()
            && self.replica.reducer.overruled_marker_ops().len() < ops.len()
    }

    fn is_mark_due(&mut self, cx: &ReplicaContext<'_>, now: Time) -> bool {
        let is_early = self.marking.next_look_ms > Some(now.monotonic_ms);
        let Some(keeper) = &self.replica.replication.keeper else {
            return false;
        };
        if is_early || self.marking.keeps_history {
            return false;
        }
        let (progress, wants_mark) = (self.progress(), self.replica.reducer.wants_mark());
        let marking = &mut self.marking;
        let is_first = marking.marked_ms.is_none();
        let marked_ms = *marking.marked_ms.get_or_insert(now.monotonic_ms);
        let since_ms = now.monotonic_ms.saturating_sub(marked_ms);
        let nodes = cx.state.head.bag.snapshot().len();
        let grown = nodes.saturating_sub(std::mem::replace(&mut marking.nodes_at_look, nodes));
        let rest_ms = nodes / NODES_A_REST_MS;
        // A short-lived process exits before its second check, so its cool-down has begun in an earlier process.
        let is_rested = if is_first {
            self.replica
                .since_mark_ms(now)
                .is_none_or(|since_ms| since_ms >= rest_ms)
        } else {
            grown < IMPORT_NODES_MIN && since_ms >= rest_ms
        };
        // A store is idle too while it waits for its interval or for an absent writer, as most stores of a template do.
        let is_unchanged = std::mem::replace(&mut marking.progress_at_look, progress) == progress;
        let is_quiet = progress.0 > 0 && (!wants_mark || is_unchanged && is_rested);
        marking.quiet_looks = if is_quiet {
            marking.quiet_looks.saturating_add(1)
        } else {
            0
        };
        let pause_ms = if marking.quiet_looks < IDLE_LOOKS {
            MARK_LOOK_MS
        } else {
            let due_ms = keeper.mark_interval_ms.checked_sub(since_ms);
            let waits = [due_ms, keeper.evict_after_ms].into_iter().flatten();
            let waits = waits.filter(|_| wants_mark);
            waits.fold(IDLE_LOOK_MS, u64::min).max(MARK_LOOK_MS)
        };
        marking.next_look_ms = Some(now.monotonic_ms.saturating_add(pause_ms));
        // A single event can remove or replace much data, which only compaction frees.
        let is_urgent = is_rested && cx.state.memory.pressure != MemoryPressure::Normal;
        !marking.is_trying
            && (self.replica.has_much_to_mark(nodes, is_rested, since_ms)
                || is_urgent && wants_mark)
    }

    /// Writes a compaction point after its trial compaction has finished. If the trial's result is outdated, a new
    /// trial begins after the usual cool-down.
    pub fn write_mark(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        mut mark: Box<NextMark>,
        out: &mut Outputs,
    ) {
        (self.marking.is_trying, self.marking.marked_ms) = (false, Some(now.monotonic_ms));
        match mark.outcome.take().filter(|_| cx.state.is_open()) {
            Some(Ok(hash)) => {
                let ends = mark.trial.ends().to_vec();
                let holds = self.replica.feeds_at_mark(&ends).as_ref() == Some(&mark.feeds);
                if holds && self.replica.reducer.use_trial(&mark.trial) {
                    self.govern(cx, now, ControlRecord::Mark { ends, hash }, out);
                }
            }
            Some(Err(Obstacle::FieldRecords)) => {
                (self.marking.keeps_history, self.marking.next_look_ms) = (true, None);
                let warning = "history is not compacted, because that would drop the records of `dhlrs record`: keep \
                               them in a store of their own";
                out.push(Output::Warning(warning.to_owned()));
            }
            Some(Err(Obstacle::NoCheckpoint(why))) => {
                out.push(Output::Warning(format!("history is not compacted: {why}")));
            }
            None => {}
        }
        // With the plain port, this output is dropped instead of executed. Dropping it frees the memory too.
        out.push(Output::Work(Work(Task::Free(mark))));
    }

    fn govern(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        record: ControlRecord,
        out: &mut Outputs,
    ) {
        if self.write_record(cx, now, record, out) {
            self.follow_control(cx, now, out);
        }
    }
}

impl Replica {
    /// Returns the feed data for the checkpoint of a compaction point at `ends`, assuming that the point is the next
    /// control record. `None`: this process may not write that compaction point.
    fn feeds_at_mark(&self, ends: &[(FeedId, FeedEnd)]) -> Option<Vec<u8>> {
        let (set, log, _) = self.governed()?;
        set.mark_base(log.number() + 1, ends).ok()
    }

    /// Returns the checkpoint of a compaction point. `None`: this replica does not have it.
    pub(crate) fn checkpoint_of(&self, mark: u64) -> Option<Vec<u8>> {
        let feeds = self.feeds_of_mark(mark)?;
        Some(join(&feeds, &self.reducer.checkpoint_at(mark)?.ok()?))
    }

    /// Returns the feeds' part of the checkpoint of a compaction point. `None`: this replica does not have it.
    pub(crate) fn feeds_of_mark(&self, mark: u64) -> Option<Vec<u8>> {
        let set = self.feeds.set();
        let record = set.control()?.record(mark).map(SignedRecord::record)?;
        let ControlRecord::Mark { ends, .. } = record else {
            return None;
        };
        set.mark_base(mark, ends).ok()
    }
}
