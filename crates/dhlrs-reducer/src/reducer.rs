//! The reducer of one replica, and its interface for applying events. It delegates to its parts:
//!
//! | part | owns |
//! |---|---|
//! | [`EventLog`] | the stored events and control records |
//! | [`Scheduler`] | the feeds that wait, and the decision when to apply their events |
//! | [`World`] | the result of the applied events: the tree and its causal history |
//! | [`Compactor`] | the compacted snapshots |
//! | [`DerivedState`] | merged values, the conflict index, the state hash and cached views |
//!
//! A read borrows only the parts that it needs: `TreeView`, `EventHistory`, `CompactionStatus`, `ConflictReader` and
//! `RemovedRecords`.

mod compaction;
mod queries;
pub(crate) mod snapshots;

use dhlrs_feed::{ControlRecord, Event, EventDot, EventId, FeedId, PackedRun};
use smallvec::SmallVec;

use crate::compaction::compactor::Compactor;
use crate::log::block::StoredEvent;
use crate::log::control::{Closed, Control};
use crate::log::event_log::EventLog;
use crate::log::scheduler::Scheduler;
use crate::log::tail::Branch;
use crate::tree::pages::IS_EAGER;
use crate::tree::world::World;
use crate::view::derived_state::DerivedState;
use crate::view::previous_head::{Before, Reset};
use crate::{DeliveryStep, ViewChanges};

/// The memory of a packed bag node, with its share of the indexes.
const NODE_BYTES: u64 = 64;
/// The memory of an unpacked bag node, with its creation path.
const UNPACKED_NODE_BYTES: u64 = 224;

/// Builds a store's tree by applying the store's events.
///
/// The tree depends only on the set of applied events, not on their order of arrival, batching or duplication. An event
/// waits until all events that its author had seen are applied.
#[derive(Clone, Debug)]
pub struct Reducer {
    pub(crate) log: EventLog,
    pub(crate) scheduler: Scheduler,
    /// The current state.
    pub(crate) head: World,
    pub(crate) compactor: Compactor,
    derived: DerivedState,
}

impl Reducer {
    /// Creates a reducer for a store with a root key. Control records open and close its feeds and compact its history.
    #[must_use]
    pub fn with_root() -> Self {
        Self::of(true, World::new(), Control::default())
    }

    /// Creates a reducer for a store without a root key. Every feed is open, and nothing is compacted.
    #[must_use]
    pub fn without_root() -> Self {
        Self::of(false, World::new(), Control::default())
    }

    /// Disables compaction, so that all history is kept even across compaction points.
    #[must_use]
    pub fn retaining_all(mut self) -> Self {
        self.compactor.retains_all = true;
        self
    }

    /// Injects a fault, so that tests can show that they detect it.
    #[cfg(feature = "_planted-faults")]
    #[must_use]
    pub fn planting(mut self, fault: crate::Fault) -> Self {
        self.compactor.base.tree.planted.fault = Some(fault);
        self.head.tree.planted.fault = Some(fault);
        self
    }

    pub(crate) fn of(is_rooted: bool, base: World, base_control: Control) -> Self {
        let mut reducer = Self {
            log: EventLog::default(),
            scheduler: Scheduler::default(),
            head: base.clone(),
            compactor: Compactor::new(base, base_control),
            derived: DerivedState::default(),
        };
        reducer.log.is_rooted = is_rooted;
        reducer.log.control = reducer.compactor.base_control.clone();
        reducer.scheduler.released = reducer.head.reduced();
        reducer
    }

    /// Stores events and control records, applies those that are ready at the wall time `now_ms`, and returns the
    /// changes of the view.
    ///
    /// Each event comes with its id. An event is ignored if its feed already has an event with that sequence number,
    /// even on another branch. So after a fork, first drop the branch that lost with [`Reducer::retract`]. An event
    /// whose timestamp is ahead of `now_ms` by more than [`dhlrs_clock::STAMP_AHEAD_MS_MAX`] is held back until the
    /// clock catches up, unless a compaction point covers the event. Costs O(log n) per event, plus the bag nodes that
    /// a Remove, Clear or Move reaches and the events that a Close or compaction point applies again.
    pub fn reduce(
        &mut self,
        events: impl IntoIterator<Item = (Event, EventId)>,
        records: impl IntoIterator<Item = (u64, ControlRecord)>,
        now_ms: u64,
    ) -> ViewChanges {
        let arrived = self.store(events, now_ms);
        self.reduce_stored(&arrived, records, now_ms)
    }

    /// `arrived` lists the feeds that have new events.
    fn reduce_stored(
        &mut self,
        arrived: &[FeedId],
        records: impl IntoIterator<Item = (u64, ControlRecord)>,
        now_ms: u64,
    ) -> ViewChanges {
        let unseen = |(number, _): &(u64, ControlRecord)| *number > self.log.control.number;
        let records: Vec<_> = records.into_iter().filter(unseen).collect();
        if !records.is_empty() {
            // Retry delayed events: a future timestamp no longer delays an event that a new compaction point covers.
            self.scheduler.retry_all(&self.log);
            self.log.records.extend(records);
        }
        self.scheduler.deliver(&self.log, &mut self.head, now_ms);
        while let Some(record) = self.log.follow_next_record(&self.head) {
            self.scheduler.retry_all(&self.log);
            match record {
                ControlRecord::Open { .. } => {}
                ControlRecord::Close { .. } => self.rebuild(Reset::Withdrawal),
                ControlRecord::Mark { ends, .. } => self.reach_mark(&ends),
            }
            self.compactor.tried = None;
            self.scheduler.deliver(&self.log, &mut self.head, now_ms);
        }
        self.log.pack(&mut self.head, arrived);
        let mut changes = self.derived.settle(&mut self.head);
        changes.applied_ops = std::mem::take(&mut self.scheduler.applied_ops);
        if IS_EAGER {
            self.pack_pages();
        }
        changes
    }

    /// Stores events and applies those that are ready, but applies no control records. The next call of
    /// [`Reducer::reduce`] returns their changes; until then, do not read the view. Passing a large batch in parts
    /// keeps each part in the CPU cache.
    pub fn take_in(&mut self, events: impl IntoIterator<Item = (Event, EventId)>, now_ms: u64) {
        let arrived = self.store(events, now_ms);
        self.scheduler.deliver(&self.log, &mut self.head, now_ms);
        self.log.pack(&mut self.head, &arrived);
    }

    /// Like [`Reducer::take_in`], for a caller that also has the encoded batch: `events` must be the unpacked content
    /// of `run`. The reducer keeps the batch instead of the events, which saves time and memory for long batches.
    pub fn take_in_run(&mut self, run: PackedRun, events: Vec<(Event, EventId)>, now_ms: u64) {
        let arrived = self.store_run(Some(run), events, now_ms);
        self.take_in([], now_ms);
        self.log.pack(&mut self.head, &arrived);
    }

    /// Drops the stored events of a feed above `seq`, because another branch of the feed has won. Returns the changes
    /// of the view.
    pub fn retract(&mut self, feed: &FeedId, seq: u64, now_ms: u64) -> ViewChanges {
        self.take_back(feed, seq, now_ms);
        self.reduce([], [], now_ms)
    }

    /// Like [`Reducer::retract`], for a caller that stores the events of the other branch next: the following call of
    /// [`Reducer::reduce`] returns the changes of both steps.
    pub fn take_back(&mut self, feed: &FeedId, seq: u64, now_ms: u64) {
        if let Some(events) = self.log.tail.get_mut(feed) {
            events.drop_above(seq);
        }
        // The events that replace the dropped events have never been applied.
        self.scheduler.released.truncate(feed, seq);
        if self.head.seq(feed) > seq {
            self.rebuild(Reset::Withdrawal);
        }
        self.scheduler.deliver(&self.log, &mut self.head, now_ms);
    }

    /// Permanently closes feeds in a store without a root key, each at the given sequence number. If a feed is closed
    /// more than once, the lowest number applies.
    ///
    /// If an event after a feed's closing position was already applied, all stored events are applied again, once.
    pub fn close(
        &mut self,
        ends: impl IntoIterator<Item = (FeedId, u64)>,
        now_ms: u64,
    ) -> ViewChanges {
        let mut is_cut = false;
        for (feed, seq) in ends {
            let opened = self.log.control.feeds.entry(feed).or_default();
            let seq = opened.closed.map_or(seq, |closed| closed.seq.min(seq));
            opened.closed = Some(Closed { seq, fork: None });
            is_cut |= self.head.seq(&feed) > seq;
            // This feed gets no more events, so the feeds that wait for its events are retried.
            self.scheduler.wake_dependents(feed);
        }
        self.reduce_again(is_cut, now_ms)
    }

    /// Lets locally written events up to `dot` be applied even if their timestamps are in the future. This is safe
    /// because this replica's clock stays close to the current time. Call this before the event is applied.
    pub fn release(&mut self, dot: EventDot) {
        self.scheduler.released.advance(dot);
    }

    fn reduce_again(&mut self, is_cut: bool, now_ms: u64) -> ViewChanges {
        if is_cut {
            self.rebuild(Reset::Withdrawal);
        }
        self.reduce([], [], now_ms)
    }

    fn rebuild(&mut self, reset: Reset) {
        let replaced = (self.scheduler).restart(&self.log, &self.compactor.base, &mut self.head);
        let before = &mut self.derived.before;
        *before = Some(Before::replacing(before.take(), replaced, reset));
    }

    /// Adds events to the tail, and returns their feeds.
    fn store(
        &mut self,
        events: impl IntoIterator<Item = StoredEvent>,
        now_ms: u64,
    ) -> SmallVec<FeedId, 1> {
        let base = &self.compactor.base;
        (self.scheduler).store(&mut self.log, base, &mut self.head, events, now_ms)
    }

    /// Like `store`, but keeps the batch instead of the events if it can.
    fn store_run(
        &mut self,
        run: Option<PackedRun>,
        events: Vec<StoredEvent>,
        now_ms: u64,
    ) -> SmallVec<FeedId, 1> {
        let base = &self.compactor.base;
        let Some(run) = run.filter(|run| self.log.can_keep(base, run, &events)) else {
            return self.store(events, now_ms);
        };
        let feed = *run.feed();
        let branch = self.log.tail.entry(feed);
        let branch = branch.or_insert_with(|| Branch::after(base.seq(&feed)));
        branch.append_run(run, events);
        self.scheduler.retry(feed);
        [feed].into()
    }

    /// Packs idle bag nodes, and frees the unpacked copies of stored events. Both then use about a quarter of the memory,
    /// and are unpacked again on demand. Each call takes some milliseconds and continues where the last call stopped, so
    /// call it periodically.
    pub fn shrink(&mut self) {
        self.compactor.base.tree.nodes.pages.pack_surplus();
        self.head.tree.nodes.age();
        self.log.shrink(&mut self.head);
    }

    /// Whether thousands of bag nodes are new or were unpacked. Then
    /// [`Reducer::shrink`] does work that would delay the next reduction.
    #[must_use]
    pub fn has_grown(&self) -> bool {
        self.head.tree.nodes.has_grown()
    }

    /// Returns the events that were found invalid since the last call. An event may be listed more than once.
    #[must_use]
    pub fn take_void(&mut self) -> Vec<(Event, EventId)> {
        self.scheduler.take_void(&mut self.head)
    }
}

#[doc(hidden)]
impl Reducer {
    /// Like [`Reducer::reduce`]. Each list of events may come with its batch, as in [`Reducer::take_in_run`].
    pub fn reduce_runs(
        &mut self,
        runs: Vec<(Option<PackedRun>, Vec<StoredEvent>)>,
        records: Vec<(u64, ControlRecord)>,
        now_ms: u64,
    ) -> ViewChanges {
        let mut arrived = self.store([], now_ms);
        for (run, events) in runs {
            arrived.extend(self.store_run(run, events, now_ms));
        }
        arrived.dedup();
        self.reduce_stored(&arrived, records, now_ms)
    }

    /// Like [`reduce_runs`](Self::reduce_runs), but applies only one step. While the returned step
    /// [has more](DeliveryStep::has_more), call this again without events.
    pub fn reduce_step(
        &mut self,
        runs: Vec<(Option<PackedRun>, Vec<StoredEvent>)>,
        records: Vec<(u64, ControlRecord)>,
        now_ms: u64,
        step: DeliveryStep,
    ) -> (ViewChanges, DeliveryStep) {
        let resumed = self.scheduler.waiting.clone();
        self.scheduler.step = Some(step);
        let changes = self.reduce_runs(runs, records, now_ms);
        let step = self.scheduler.step.take().unwrap_or_default();
        self.log.pack(&mut self.head, &resumed);
        (step.paused.iter()).for_each(|feed| self.scheduler.retry(*feed));
        (changes, step)
    }

    /// Keeps a batch that was signed after its events were applied, instead of these events. Does nothing unless its last
    /// event, with the id `last`, is the last of its feed.
    pub fn keep_as_run(&mut self, run: PackedRun, last: EventId) {
        self.log.keep_as_run(&mut self.head, run, last);
    }

    /// Frees the reducer's own copy of this batch, as it has one after loading an image.
    pub fn share_run(&mut self, run: PackedRun) {
        self.log.share_run(&mut self.head, run);
    }

    /// Packs all bag nodes. They are unpacked again on demand.
    pub fn pack_pages(&mut self) {
        self.head.tree.nodes.pack();
        self.compactor.base.tree.nodes.pack();
    }

    /// Estimates the memory of the merge state, without events and long values. O(1).
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        self.head.tree.nodes.len() as u64 * NODE_BYTES
    }

    /// Estimates the further memory for removing this many bag nodes at once, and for a compaction. Both unpack bag nodes.
    #[must_use]
    pub fn reserve_bytes(&self, visible_nodes: u64) -> u64 {
        let known = self.head.tree.nodes.len() as u64;
        let compacted = if self.log.is_rooted { known } else { 0 };
        (visible_nodes + compacted) * UNPACKED_NODE_BYTES
    }
}
