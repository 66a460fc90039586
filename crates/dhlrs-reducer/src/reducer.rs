//! The reducer of one replica.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, STAMP_AHEAD_MS_MAX, Stamp, VersionVector};
use dhlrs_feed::{ControlRecord, Dep, Event, EventDot, EventId, FeedEnd, FeedId, IdMap};
use smallvec::SmallVec;

use crate::compaction::mark_trial::TriedBase;
use crate::compaction::marks::Base;
use crate::fault::Fault;
use crate::log::control::{Closed, Control};
use crate::log::delivery::{Delivery, Parked, Waits};
use crate::log::packed::Packed;
use crate::log::step::{DeliveryStep, StepKind};
use crate::log::tail::{Branch, ShrinkCursor, Tail};
use crate::tree::pages::IS_EAGER;
use crate::tree::state_hash::{StateHash, Sum};
use crate::tree::world::World;
use crate::view::conflict_index::ConflictIndex;
use crate::view::merged_values::MergedValues;
use crate::view::previous_head::{Before, Reset};
use crate::view::{NodeView, OpKind, ViewChanges};

/// Events examined per call of `shrink`: about 1 ms. A reader that repeatedly scans all events has to unpack this many
/// again after each call.
const SHRUNK_EVENTS_MAX: u64 = 16 * 1024;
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
    pub(crate) is_rooted: bool,
    pub(crate) retains_all: bool,
    /// Control records that are not applied yet, by number.
    pub(crate) records: BTreeMap<u64, ControlRecord>,
    /// The compacted snapshot: the result of all events up to the newest compaction point.
    pub(crate) base: World,
    /// The result of the control records up to the newest compaction point.
    pub(crate) base_control: Control,
    /// The snapshot of the previous compaction point, for peers that are slightly behind. `None` until this process
    /// applies a compaction point.
    pub(crate) base_before: Option<Box<Base>>,
    /// The result of a trial of the next compaction point. `None`: no trial result is cached.
    pub(crate) tried: Option<Box<TriedBase>>,
    /// The stored events that are not in the compacted snapshot.
    pub(crate) tail: Tail,
    cursor: ShrinkCursor,
    /// The feeds that the next delivery will try to advance.
    // Invariant: sorted, without duplicates.
    pub(crate) waiting: Vec<FeedId>,
    /// The step that limits the present delivery. `None`: a delivery applies all events that are ready.
    pub(crate) step: Option<DeliveryStep>,
    /// Feeds whose next events depend on events that are not applied yet.
    parked: Parked,
    /// Feeds that are delayed because their next event has a future timestamp. Each entry starts with the wall time in
    /// ms at which the event may be applied.
    pub(crate) held: BTreeSet<(u64, FeedId)>,
    /// Whether the current state (the head) was reset to the compacted snapshot. If so, the next delivery repeats
    /// events that were reported before.
    is_rebuilt: bool,
    /// The state before the head was reset, kept during the rebuild to compute the differences. `None`: the head was
    /// not reset.
    before: Option<Box<Before>>,
    reduced_again: u64,
    /// Invalid events that were found before `head` was last rebuilt. Kept until [`Reducer::take_void`] returns them.
    void: Vec<(Event, EventId)>,
    applied_ops: SmallVec<(NodeId, OpKind), 1>,
    pub(crate) head: World,
    pub(crate) control: Control,
    /// For each feed, the sequence number up to which events are applied even if their timestamps are in the future.
    /// These events were already applied once, or were written locally.
    pub(crate) released: VersionVector<FeedId>,
    /// The visible state of bag nodes, by id. Empty until the first call of [`Reducer::node`].
    pub(crate) views: OnceLock<IdMap<Arc<NodeView>>>,
    pub(crate) merged: MergedValues,
    pub(crate) sum: Sum,
    pub(crate) conflicts: ConflictIndex,
    /// The number of known bag nodes at the newest compaction point, or else when this reducer was made.
    pub(crate) marked_nodes: usize,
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
        self.retains_all = true;
        self
    }

    /// Injects a fault, so that tests can show that they detect it.
    #[cfg(feature = "_planted-faults")]
    #[must_use]
    pub fn planting(mut self, fault: Fault) -> Self {
        self.base.tree.planted.fault = Some(fault);
        self.head.tree.planted.fault = Some(fault);
        self
    }

    pub(crate) fn of(is_rooted: bool, base: World, base_control: Control) -> Self {
        let released = base.reduced();
        Self {
            is_rooted,
            retains_all: false,
            records: BTreeMap::new(),
            tail: Tail::new(),
            cursor: ShrinkCursor::default(),
            waiting: Vec::new(),
            step: None,
            parked: Parked::default(),
            held: BTreeSet::new(),
            is_rebuilt: false,
            before: None,
            reduced_again: 0,
            void: Vec::new(),
            applied_ops: SmallVec::new(),
            marked_nodes: base.tree.nodes.len(),
            head: base.clone(),
            control: base_control.clone(),
            base,
            base_control,
            base_before: None,
            tried: None,
            released,
            views: OnceLock::new(),
            merged: MergedValues::default(),
            sum: Sum::default(),
            conflicts: ConflictIndex::default(),
        }
    }

    /// Stores events and control records, applies those that are ready at the wall time `now_ms`, and returns the
    /// changes of the view.
    ///
    /// Each event comes with its id. An event is ignored if its feed already has an event with that sequence number,
    /// even on another branch. So after a fork, first drop the branch that lost with [`Reducer::retract`]. An event
    /// whose timestamp is ahead of `now_ms` by more than [`STAMP_AHEAD_MS_MAX`] is held back until the clock catches
    /// up, unless a compaction point covers the event. Costs O(log n) per event, plus the bag nodes that a Remove,
    /// Clear or Move reaches and the events that a Close or compaction point applies again.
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
    pub(crate) fn reduce_stored(
        &mut self,
        arrived: &[FeedId],
        records: impl IntoIterator<Item = (u64, ControlRecord)>,
        now_ms: u64,
    ) -> ViewChanges {
        let unseen = |(number, _): &(u64, ControlRecord)| *number > self.control.number;
        let records: Vec<_> = records.into_iter().filter(unseen).collect();
        if !records.is_empty() {
            // Retry delayed events: a future timestamp no longer delays an event that a new compaction point covers.
            self.retry_all();
            self.records.extend(records);
        }
        self.deliver(now_ms);
        while self.follow_next_record() {
            self.deliver(now_ms);
        }
        self.pack(arrived);
        let changes = self.settle();
        if IS_EAGER {
            self.pack_pages();
        }
        changes
    }

    /// Another name for [`Reducer::reduce`].
    pub fn reduce_briefly(
        &mut self,
        events: impl IntoIterator<Item = (Event, EventId)>,
        records: impl IntoIterator<Item = (u64, ControlRecord)>,
        now_ms: u64,
    ) -> ViewChanges {
        self.reduce(events, records, now_ms)
    }

    /// Stores events and applies those that are ready, but applies no control records. The next call of
    /// [`Reducer::reduce`] returns their changes; until then, do not read the view. Passing a large batch in parts
    /// keeps each part in the CPU cache.
    pub fn take_in(&mut self, events: impl IntoIterator<Item = (Event, EventId)>, now_ms: u64) {
        let arrived = self.store(events, now_ms);
        self.deliver(now_ms);
        self.pack(&arrived);
    }

    /// Adds events to the tail, and returns their feeds.
    pub(crate) fn store(
        &mut self,
        events: impl IntoIterator<Item = (Event, EventId)>,
        now_ms: u64,
    ) -> SmallVec<FeedId, 1> {
        // The bag nodes of changes that are not reported yet will be looked up again.
        if self.applied_ops.is_empty() {
            self.head.tree.nodes.age();
        }
        // Fast path: usually no feed waits, and the next event can be applied immediately.
        let is_due =
            |held: &BTreeSet<(u64, FeedId)>| held.first().is_some_and(|(at, _)| *at <= now_ms);
        let mut is_fast_path = !self.is_rooted
            && self.step.is_none()
            && self.waiting.is_empty()
            && !is_due(&self.held);
        let visible = Stamp::new(now_ms.saturating_add(STAMP_AHEAD_MS_MAX), u16::MAX);
        // Cached from the previous event: the feed id, the feed's last compacted sequence number, and the feed's
        // uncompacted events.
        let mut into: Option<(FeedId, u64, &mut Branch)> = None;
        let mut arrived: SmallVec<FeedId, 1> = SmallVec::new();
        for stored in events {
            let (event, id) = &stored;
            let dot = event.dot;
            if into.as_ref().is_none_or(|(other, ..)| *other != dot.feed) {
                let after = self.base.seq(&dot.feed);
                if dot.seq <= after {
                    continue;
                }
                let branch = self.tail.entry(dot.feed);
                let branch = branch.or_insert_with(|| Branch::after(after));
                arrived.push(dot.feed);
                into = Some((dot.feed, after, branch));
            }
            let Some((_, after, branch)) = &mut into else {
                continue;
            };
            if dot.seq <= *after {
                continue;
            }
            is_fast_path = is_fast_path
                && !self.parked.awaits(dot.feed)
                && visible.is_none_or(|visible| event.stamp <= visible)
                && branch.ends_before(dot.seq)
                && self.head.write_over(&self.control, event, *id);
            branch.insert(stored);
            match is_fast_path {
                true => self.released.advance(dot),
                false => wait(&mut self.waiting, dot.feed),
            }
        }
        arrived
    }

    /// Packs the applied events of these feeds.
    pub(crate) fn pack(&mut self, feeds: &[FeedId]) {
        for feed in feeds {
            let progress = self.head.feeds.get_mut(feed);
            if let Some((branch, progress)) = self.tail.get_mut(feed).zip(progress) {
                branch.pack_upto(progress.seq, |packed| progress.recent.shrink(packed));
            }
        }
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
        if let Some(events) = self.tail.get_mut(feed) {
            events.drop_above(seq);
        }
        // The events that replace the dropped events have never been applied.
        self.released.truncate(feed, seq);
        if self.head.seq(feed) > seq {
            self.rebuild(Reset::Withdrawal);
        }
        self.deliver(now_ms);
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
            let opened = self.control.feeds.entry(feed).or_default();
            let seq = opened.closed.map_or(seq, |closed| closed.seq.min(seq));
            opened.closed = Some(Closed { seq, fork: None });
            is_cut |= self.head.seq(&feed) > seq;
            // This feed gets no more events, so the feeds that wait for its events are retried.
            let woken = self.parked.wake(feed, u64::MAX);
            woken.into_iter().for_each(|feed| self.retry(feed));
        }
        self.reduce_again(is_cut, now_ms)
    }

    /// Lets locally written events up to `dot` be applied even if their timestamps are in the future. This is safe
    /// because this replica's clock stays close to the current time. Call this before the event is applied.
    pub fn release(&mut self, dot: EventDot) {
        self.released.advance(dot);
    }

    pub(crate) fn reduce_again(&mut self, is_cut: bool, now_ms: u64) -> ViewChanges {
        if is_cut {
            self.rebuild(Reset::Withdrawal);
        }
        self.reduce([], [], now_ms)
    }

    pub(crate) fn retry(&mut self, feed: FeedId) {
        wait(&mut self.waiting, feed);
    }

    fn retry_all(&mut self) {
        self.waiting = self.tail.keys().copied().collect();
        self.parked = Parked::default();
        self.held.clear();
    }

    pub(crate) fn deliver(&mut self, now_ms: u64) {
        self.collect_applied_ops();
        while let Some((_, feed)) = self.held.first().copied().filter(|(at, _)| *at <= now_ms) {
            self.held.pop_first();
            self.retry(feed);
        }
        if self.waiting.is_empty() && !self.is_rebuilt {
            return;
        }
        let visible = Stamp::new(now_ms.saturating_add(STAMP_AHEAD_MS_MAX), u16::MAX);
        let (released, records) = (&self.released, &self.records);
        let (control, is_rooted) = (&self.control, self.is_rooted);
        // An event covered by a compaction point is applied even if its timestamp is in the future, because the
        // root-key node has already applied that event.
        let is_listed = |feed: &FeedId, last: u64| {
            records.values().any(|record| match record {
                ControlRecord::Mark { ends, .. } => {
                    (ends.iter()).any(|(other, end)| other == feed && last <= end.seq)
                }
                _ => false,
            })
        };
        // A rebuilt tree must be complete before it is shown.
        if let Some(step) = self.step.as_mut().filter(|_| self.is_rebuilt) {
            step.kind = Some(StepKind::Bulk);
        }
        let mut step = self.step.as_mut().filter(|_| !self.is_rebuilt);
        let (held, tail) = (&mut self.held, &self.tail);
        let may_enter = |feed: &FeedId, last: u64, stamp: Stamp| {
            let opened = control.feeds.get(feed);
            let closed = opened.and_then(|opened| opened.closed);
            let is_open = !is_rooted || opened.is_some();
            if !is_open || closed.is_some_and(|closed| last > closed.seq) {
                return false;
            }
            let is_held = visible.is_some_and(|visible| stamp > visible)
                && last > released.get(feed)
                && !is_listed(feed, last);
            if is_held {
                held.insert((stamp.wall_ms().saturating_sub(STAMP_AHEAD_MS_MAX), *feed));
            }
            let payload = || Some(&tail.get(feed)?.get(last)?.0.payload);
            !is_held
                && step
                    .as_mut()
                    .is_none_or(|step| step.admits(*feed, payload(), stamp))
        };
        let mut from = std::mem::take(&mut self.waiting);
        let delivery = Delivery {
            control,
            is_rooted,
            tail: &self.tail,
            shares_runs: true,
            events_max: u64::MAX,
        };
        let taken = delivery.run(&mut self.head, &from, &mut self.parked, may_enter);
        match std::mem::take(&mut self.is_rebuilt) {
            true => self.head.tree.applied_ops.clear(),
            false => self.collect_applied_ops(),
        }
        for feed in &taken {
            self.released.advance(Dot::new(*feed, self.head.seq(feed)));
        }
        // The remaining feeds cannot advance. Each is closed, or waits for a dependency, a future timestamp, or missing
        // events or control records.
        from.clear();
        self.waiting = from;
    }

    fn collect_applied_ops(&mut self) {
        let applied_ops = &mut self.head.tree.applied_ops;
        match self.applied_ops.is_empty() {
            true => std::mem::swap(&mut self.applied_ops, applied_ops),
            false => self.applied_ops.append(applied_ops),
        }
    }

    /// Applies the next control record, if it is stored, and returns whether it was applied. A compaction point must
    /// wait until all events that it covers are applied.
    fn follow_next_record(&mut self) -> bool {
        let number = self.control.number + 1;
        let Some(record) = self.records.get(&number) else {
            return false;
        };
        if matches!(record, ControlRecord::Mark { ends, .. } if !self.has_reduced(ends)) {
            return false;
        }
        let Some(record) = self.records.remove(&number) else {
            return false;
        };
        self.control.follow(&record);
        self.retry_all();
        match record {
            ControlRecord::Open { .. } => {}
            ControlRecord::Close { .. } => self.rebuild(Reset::Withdrawal),
            ControlRecord::Mark { ends, .. } => self.reach_mark(&ends),
        }
        self.tried = None;
        true
    }

    pub(crate) fn rebuild(&mut self, reset: Reset) {
        let again = self.tail.keys();
        // After `begin_at`, the compacted snapshot may be ahead of the current state.
        let again = again.map(|feed| self.head.seq(feed).saturating_sub(self.base.seq(feed)));
        self.reduced_again += again.sum::<u64>();
        self.void.append(&mut self.head.void);
        let replaced = std::mem::replace(&mut self.head, self.base.clone());
        self.before = Some(Before::replacing(self.before.take(), replaced, reset));
        self.retry_all();
        self.is_rebuilt = true;
    }

    /// Updates the view and returns its changes.
    pub(crate) fn settle(&mut self) -> ViewChanges {
        let head = &mut self.head;
        head.tree.settle(&head.causality);
        let mut written = std::mem::take(&mut head.tree.written);
        self.sum.outdate(head.tree.changed.iter().copied());
        self.sum.outdate(written.iter().copied());
        self.sum.outdate(head.tree.new_fields());
        let has_new_fields = head.tree.has_new_fields();
        if has_new_fields {
            self.views.take();
        }
        if self.before.is_some() {
            // After a rebuild, every bag node that is not visible in the compacted snapshot counts as new. Readers may
            // already have seen such a node, so treat its content as changed too.
            written.extend(&head.tree.changed);
        }
        let known = head.tree.nodes.len();
        self.conflicts
            .outdate(head.tree.changed.iter().copied(), known);
        let mut causes =
            (self.merged).concerned(&head.tree, head.tree.changed.iter().chain(&written));
        let mut nodes = head.tree.look(&head.causality);
        if self.before.is_some() {
            causes = self.merged.all(&head.tree);
        }
        written.extend(causes.iter().map(|(holder, _)| *holder));
        let mut holders = self.merged.update(head, causes);
        holders.retain(|id| {
            self.merged
                .get(*id)
                .is_some_and(|merged| merged.is_in_conflict())
        });
        if let Some(before) = self.before.take() {
            // A call of `node` between `take_back` and `reduce` may have cached views of a partly rebuilt tree.
            self.views.take();
            self.sum.outdate_all();
            self.conflicts = ConflictIndex::default();
            nodes = head.tree.differences(&before.tree);
            // An event that is now invalid may have been valid before the rebuild. In that case, any bag node may have
            // changed.
            match before.written.filter(|_| head.void.is_empty()) {
                Some(earlier) => written.extend(earlier),
                None => written.extend(head.tree.nodes.ids()),
            }
        }
        if let Some(views) = self.views.get_mut() {
            for (id, (_, now)) in &nodes {
                match now {
                    Some(now) => _ = views.insert(*id, now.clone()),
                    None => _ = views.remove(id),
                }
            }
        }
        written.sort_unstable();
        written.dedup();
        let viewed = nodes.iter().map(|(id, _)| id);
        self.conflicts
            .outdate(viewed.chain(&written).copied(), known);
        let mut changes = ViewChanges {
            nodes,
            has_new_fields,
            written: SmallVec::new(),
            applied_ops: std::mem::take(&mut self.applied_ops),
            merged_conflicts: holders,
            replaced: Vec::new(),
        };
        // Both lists are sorted by id.
        let mut changed = changes.nodes.iter().map(|(id, _)| *id).peekable();
        let stays = |id: &NodeId| {
            while changed.next_if(|other| *other < *id).is_some() {}
            *id == NodeId::ROOT || changed.peek() != Some(id) && head.tree.shows(*id)
        };
        written.retain(stays);
        changes.written = written;
        changes
    }

    /// Packs all bag nodes. They are unpacked again on demand.
    #[doc(hidden)]
    pub fn pack_pages(&mut self) {
        self.head.tree.nodes.pack();
        self.base.tree.nodes.pack();
    }

    /// Packs idle bag nodes, and frees the unpacked copies of stored events. Both then use about a quarter of the memory,
    /// and are unpacked again on demand. Each call takes some milliseconds and continues where the last call stopped, so
    /// call it periodically.
    pub fn shrink(&mut self) {
        self.base.tree.nodes.pages.pack_surplus();
        self.head.tree.nodes.age();
        let feeds = &mut self.head.feeds;
        let on_packed = |packed: &Packed| {
            if let Some(progress) = feeds.get_mut(packed.feed()) {
                progress.recent.shrink(packed);
            }
        };
        self.cursor
            .shrink(&mut self.tail, SHRUNK_EVENTS_MAX, on_packed);
    }

    /// Whether thousands of bag nodes are new or were unpacked. Then
    /// [`Reducer::shrink`] does work that would delay the next reduction.
    #[must_use]
    pub fn has_grown(&self) -> bool {
        self.head.tree.nodes.has_grown()
    }

    /// Estimates the memory of the merge state, without events and long values. O(1).
    #[doc(hidden)]
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        self.head.tree.nodes.len() as u64 * NODE_BYTES
    }

    /// Estimates the further memory for removing this many bag nodes at once, and for a compaction. Both unpack bag nodes.
    #[doc(hidden)]
    #[must_use]
    pub fn reserve_bytes(&self, visible_nodes: u64) -> u64 {
        let compacted = if self.is_rooted {
            self.head.tree.nodes.len() as u64
        } else {
            0
        };
        (visible_nodes + compacted) * UNPACKED_NODE_BYTES
    }

    /// The last applied event of each feed.
    #[must_use]
    pub fn frontier(&self) -> BTreeMap<FeedId, FeedEnd> {
        self.head.frontier()
    }

    /// The sequence number of the last control record that was applied; 0 before the first one.
    #[must_use]
    pub fn control_number(&self) -> u64 {
        self.control.number
    }

    /// Whether the feed accepts events. The feed must not be closed. In a store with a root key, an applied control
    /// record must also have opened the feed.
    #[must_use]
    pub fn is_open(&self, feed: &FeedId) -> bool {
        match self.control.feeds.get(feed) {
            Some(opened) => opened.closed.is_none(),
            None => !self.is_rooted,
        }
    }

    /// Whether a feed's next event has a dependency that is missing from this replica or is on another branch of a
    /// forked feed. For a local feed, this means that events the author had seen were lost or withdrawn.
    #[must_use]
    pub fn is_on_lost_branch(&self, feed: &FeedId) -> bool {
        let next = self.head.seq(feed) + 1;
        let branch = self.tail.get(feed);
        let first = branch.and_then(|branch| branch.get(next));
        let count = first.map_or(0, |(event, _)| usize::from(event.following) + 1);
        let transaction = branch
            .into_iter()
            .flat_map(|stored| stored.from(next).take(count));
        let mut deps = transaction.flat_map(|(_, (event, _))| &event.deps);
        deps.any(|dep| matches!(self.head.reach(&self.control, dep), Err(Waits::For(_))))
    }

    /// Returns the highest sequence number ever applied for each feed. Events up to these numbers are never again
    /// delayed by a future timestamp, so persist the vector across restarts.
    #[must_use]
    pub const fn reduced_once(&self) -> &VersionVector<FeedId> {
        &self.released
    }

    /// The wall time in ms at which the first event with a future timestamp may be applied; `None` if no such event is
    /// waiting. Call [`Reducer::reduce`] at that time, with or without events.
    #[must_use]
    pub fn held_until_ms(&self) -> Option<u64> {
        self.held.first().map(|(until_ms, _)| *until_ms)
    }

    /// Returns how many times events were applied again, because of a compaction point or because a feed was cut off
    /// before an already applied event.
    #[must_use]
    pub const fn reduced_again(&self) -> u64 {
        self.reduced_again
    }

    /// The greatest timestamp of the valid events applied so far.
    #[must_use]
    pub fn greatest_stamp(&self) -> Stamp {
        self.head.greatest
    }

    /// Whether the event that `dep` refers to is on the applied branch of its feed. Also `true` if the ids of that part
    /// of the feed are no longer known.
    #[must_use]
    pub fn is_on_chain(&self, dep: &Dep) -> bool {
        self.head.is_on_chain(dep)
    }

    /// Whether an event was found invalid and ignored. `None` if the event has not been processed, or compaction has
    /// dropped the result.
    #[must_use]
    pub fn is_void(&self, dot: &EventDot) -> Option<bool> {
        self.head.feeds.get(&dot.feed)?.recent.is_void(dot.seq)
    }

    /// Returns the events that were found invalid since the last call. An event may be listed more than once.
    #[must_use]
    pub fn take_void(&mut self) -> Vec<(Event, EventId)> {
        self.void.append(&mut self.head.void);
        std::mem::take(&mut self.void)
    }

    /// Returns a hash of the current state. Replicas that have applied the same events have equal hashes, regardless of
    /// compaction.
    ///
    /// Costs O(feeds). After changes, it also costs some microseconds for each changed bag node, and a pointer for each 21
    /// bag nodes.
    #[must_use]
    pub fn state_hash(&mut self) -> StateHash {
        self.sum.update(&mut self.head.tree, &self.head.causality);
        match self.head.tree.planted.has(Fault::ConstantHash) {
            true => Sum::default().finish(&self.head.frontier()),
            false => self.sum.finish(&self.head.frontier()),
        }
    }
}

/// Queues a feed for the next delivery.
fn wait(waiting: &mut Vec<FeedId>, feed: FeedId) {
    // Consecutive events usually belong to the same feed.
    if waiting.last() != Some(&feed)
        && let Err(at) = waiting.binary_search(&feed)
    {
        waiting.insert(at, feed);
    }
}
