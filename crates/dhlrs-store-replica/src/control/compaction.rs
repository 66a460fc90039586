//! Compaction at the root-key node: wait until a compaction point is due, compute its checkpoint in the background, and
//! write the record.

use dhlrs_clock::Time;
use dhlrs_feed::{ControlRecord, Payload};
use dhlrs_reducer::Reducer;
use dhlrs_store_core::durable::compaction_checkpoint::{NextCompaction, Obstacle};
use dhlrs_store_core::port::Output;
use dhlrs_store_core::port::memory::MemoryPressure;
use dhlrs_store_core::port::work::{Task, Work};
use dhlrs_store_core::state::State;

use crate::control::ControlFollower;
use crate::exchange::Exchange;
use crate::recorder::Recorder;
use crate::replica::Replica;

/// The interval at which the root-key node checks whether a compaction point is due, in ms.
const CHECK_MS: u64 = 1_000;
/// After this many checks without new events, the store is idle.
const IDLE_CHECKS: u8 = 10;
/// The interval between the checks of an idle store, in ms.
const IDLE_CHECK_MS: u64 = 30_000;
/// Bag nodes per ms of cool-down between compactions. The cool-down is about ten times as long as a compaction.
const NODES_A_COOL_DOWN_MS: u64 = 20;
/// Number of new bag nodes between two checks that indicates an import. Compaction waits until the import ends, because
/// it could drop none of that data.
const IMPORT_NODES_MIN: u64 = 10_000;
/// The maximum number of markers of overruled edits that one check writes.
const MARKERS_MAX: usize = 1_024;

/// The root-key node's progress towards its next compaction point. It is not persisted.
#[derive(Debug, Default)]
pub(crate) struct Compaction {
    /// Monotonic time in ms of the next check whether a compaction point is due. `None`: no check is scheduled.
    pub(crate) next_check_ms: Option<u64>,
    /// Monotonic time in ms of the end of the last trial compaction, or of the first check. `None`: there was no check
    /// yet.
    compacted_ms: Option<u64>,
    /// The number of bag nodes in the store at the last check.
    nodes_at_check: u64,
    /// The result of [`progress`] at the last check.
    progress_at_check: (u64, u64),
    /// The number of successive checks that found nothing new to compact.
    quiet_checks: u8,
    /// Whether a trial compaction is running.
    is_trying: bool,
    /// Whether compaction is disabled because the root-key node has found field records, which must stay in the
    /// history.
    keeps_history: bool,
}

impl Compaction {
    /// Whether compaction ever drops the history of this replica.
    pub(crate) fn can_compact(&self, replica: &Replica) -> bool {
        replica.is_rooted() && !replica.replication.retains_all && !self.keeps_history
    }

    /// Resumes the frequent checks if an idle store has new events.
    pub(crate) fn resume_checks(&mut self, reducer: &Reducer, now: Time) {
        if self.quiet_checks >= IDLE_CHECKS
            && progress(reducer) != self.progress_at_check
            && reducer.compaction().wants_compaction()
        {
            self.quiet_checks = 0;
            self.next_check_ms = Some(now.monotonic_ms.saturating_add(CHECK_MS));
        }
    }

    /// Starts compaction if it is due and this process holds the root key.
    pub(crate) fn check(
        &mut self,
        exchange: &mut Exchange<'_, '_>,
        follower: &mut ControlFollower,
    ) {
        let recorder = &mut exchange.recorder;
        if !self.is_due(recorder.replica, recorder.cx.state, recorder.now)
            || write_overruled_markers(recorder)
        {
            return;
        }
        let log = recorder.replica.feeds.control();
        if log.is_some_and(|log| recorder.replica.ledger().is_alone(log)) {
            _ = exchange.drive(|anti_entropy, outputs| {
                anti_entropy.list_own(outputs);
                Ok(())
            });
        }
        let ledger = exchange.recorder.replica.ledger();
        let Some((_, log, _)) = ledger.writable_log() else {
            return;
        };
        let ends = ledger.compaction_ends(log);
        let blocking = ledger.blocking_feeds(&ends);
        if !blocking.is_empty() {
            if let Some(record) = ledger.eviction(exchange.recorder.now, &blocking) {
                follower.write_and_follow(exchange, record);
            }
            return;
        }
        let feeds = ledger.feeds_of_next_checkpoint(&ends);
        let Some(feeds) = feeds.filter(|_| !ends.is_empty()) else {
            return;
        };
        let mark = Box::new(NextCompaction {
            feeds,
            trial: ledger.reducer.compaction_trial(ends),
            outcome: None,
        });
        self.is_trying = true;
        exchange.out.push(Output::Work(Work(Task::Try(mark))));
    }

    fn is_due(&mut self, replica: &Replica, state: &State, now: Time) -> bool {
        let is_early = self.next_check_ms > Some(now.monotonic_ms);
        let Some(keeper) = &replica.replication.keeper else {
            return false;
        };
        if is_early || self.keeps_history {
            return false;
        }
        let (progress, wants_compaction) = (
            progress(&replica.reducer),
            replica.reducer.compaction().wants_compaction(),
        );
        let ledger = replica.ledger();
        let is_first = self.compacted_ms.is_none();
        let compacted_ms = *self.compacted_ms.get_or_insert(now.monotonic_ms);
        let since_ms = now.monotonic_ms.saturating_sub(compacted_ms);
        let nodes = state.head.bag.snapshot().len();
        let grown = nodes.saturating_sub(std::mem::replace(&mut self.nodes_at_check, nodes));
        let cool_down_ms = nodes / NODES_A_COOL_DOWN_MS;
        // A short-lived process exits before its second check, so its cool-down has begun in an earlier process.
        let has_cooled_down = if is_first {
            let since_ms = ledger.since_compaction_ms(now);
            since_ms.is_none_or(|since_ms| since_ms >= cool_down_ms)
        } else {
            grown < IMPORT_NODES_MIN && since_ms >= cool_down_ms
        };
        // A store is idle too while it waits for its interval or for an absent writer, as most stores of a template do.
        let is_unchanged = std::mem::replace(&mut self.progress_at_check, progress) == progress;
        let is_quiet = progress.0 > 0 && (!wants_compaction || is_unchanged && has_cooled_down);
        self.quiet_checks = if is_quiet {
            self.quiet_checks.saturating_add(1)
        } else {
            0
        };
        let pause_ms = if self.quiet_checks < IDLE_CHECKS {
            CHECK_MS
        } else {
            let due_ms = keeper.mark_interval_ms.checked_sub(since_ms);
            let waits = [due_ms, keeper.evict_after_ms].into_iter().flatten();
            let waits = waits.filter(|_| wants_compaction);
            waits.fold(IDLE_CHECK_MS, u64::min).max(CHECK_MS)
        };
        self.next_check_ms = Some(now.monotonic_ms.saturating_add(pause_ms));
        // A single event can remove or replace much data, which only compaction frees.
        let is_urgent = has_cooled_down && state.memory.pressure != MemoryPressure::Normal;
        !self.is_trying
            && (ledger.is_compaction_due(nodes, has_cooled_down, since_ms)
                || is_urgent && wants_compaction)
    }

    /// Writes a compaction point after its trial compaction has finished. If the trial's result is outdated, a new
    /// trial begins after the usual cool-down.
    pub(crate) fn finish_trial(
        &mut self,
        exchange: &mut Exchange<'_, '_>,
        follower: &mut ControlFollower,
        mut mark: Box<NextCompaction>,
    ) {
        let recorder = &mut exchange.recorder;
        (self.is_trying, self.compacted_ms) = (false, Some(recorder.now.monotonic_ms));
        match mark.outcome.take().filter(|_| recorder.cx.state.is_open()) {
            Some(Ok(hash)) => {
                let ends = mark.trial.ends().to_vec();
                let feeds = recorder.replica.ledger().feeds_of_next_checkpoint(&ends);
                let holds = feeds.as_ref() == Some(&mark.feeds);
                if holds && recorder.replica.reducer.use_trial(&mark.trial) {
                    follower.write_and_follow(exchange, ControlRecord::Mark { ends, hash });
                }
            }
            Some(Err(Obstacle::FieldRecords)) => {
                (self.keeps_history, self.next_check_ms) = (true, None);
                let warning = "history is not compacted, because that would drop the records of `dhlrs record`: keep \
                               them in a store of their own";
                exchange.out.push(Output::Warning(warning.to_owned()));
            }
            Some(Err(Obstacle::NoCheckpoint(why))) => {
                let warning = format!("history is not compacted: {why}");
                exchange.out.push(Output::Warning(warning));
            }
            None => {}
        }
        // With the plain port, this output is dropped instead of executed. Dropping it frees the memory too.
        exchange.out.push(Output::Work(Work(Task::Free(mark))));
    }
}

/// Returns two counts, which change with new control records and new events.
fn progress(reducer: &Reducer) -> (u64, u64) {
    (
        reducer.control_number(),
        reducer.compaction().events_since_compaction(),
    )
}

/// Writes the markers of overruled edits, which the next checkpoint must have. Returns whether it has written any.
fn write_overruled_markers(recorder: &mut Recorder<'_, '_>) -> bool {
    let ops = recorder
        .replica
        .reducer
        .removed_records()
        .overruled_marker_ops();
    let first = ops.iter().take(MARKERS_MAX);
    let markers = Vec::from_iter(first.map(|op| vec![Payload::Tree(op.clone())]));
    // A marker that has no effect must not delay compaction for good.
    !markers.is_empty()
        && recorder.write_plain(markers).is_ok()
        && recorder
            .replica
            .reducer
            .removed_records()
            .overruled_marker_ops()
            .len()
            < ops.len()
}
