//! Decides when a stored event is applied.

use std::collections::BTreeSet;

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, STAMP_AHEAD_MS_MAX, Stamp, VersionVector};
use dhlrs_feed::{Event, EventId, FeedId};
use smallvec::SmallVec;

use crate::log::delivery::Parked;
use crate::log::event_log::EventLog;
use crate::log::step::{DeliveryStep, StepKind};
use crate::log::tail::Branch;
use crate::tree::world::World;
use crate::view::OpKind;

/// The feeds that have events to apply, and the results of deliveries that are not reported yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scheduler {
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
    /// For each feed, the sequence number up to which events are applied even if their timestamps are in the future.
    /// These events were already applied once, or were written locally.
    pub(crate) released: VersionVector<FeedId>,
    /// Whether the current state (the head) was reset to the compacted snapshot. If so, the next delivery repeats
    /// events that were reported before.
    is_rebuilt: bool,
    pub(crate) reduced_again: u64,
    /// Invalid events that were found before the head was last reset.
    void: Vec<(Event, EventId)>,
    /// The bag node and the kind of each op since the last report.
    pub(crate) applied_ops: SmallVec<(NodeId, OpKind), 1>,
}

impl Scheduler {
    /// Adds events to the tail, and returns their feeds.
    pub(crate) fn store(
        &mut self,
        log: &mut EventLog,
        base: &World,
        head: &mut World,
        events: impl IntoIterator<Item = (Event, EventId)>,
        now_ms: u64,
    ) -> SmallVec<FeedId, 1> {
        // The bag nodes of changes that are not reported yet will be looked up again.
        if self.applied_ops.is_empty() {
            head.tree.nodes.age();
        }
        // Fast path: usually no feed waits, and the next event can be applied immediately.
        let is_due =
            |held: &BTreeSet<(u64, FeedId)>| held.first().is_some_and(|(at, _)| *at <= now_ms);
        let mut is_fast_path =
            !log.is_rooted && self.step.is_none() && self.waiting.is_empty() && !is_due(&self.held);
        let visible = Stamp::new(now_ms.saturating_add(STAMP_AHEAD_MS_MAX), u16::MAX);
        // Cached from the previous event: the feed id, the feed's last compacted sequence number, and the feed's
        // uncompacted events.
        let mut into: Option<(FeedId, u64, &mut Branch)> = None;
        let mut arrived: SmallVec<FeedId, 1> = SmallVec::new();
        for stored in events {
            let (event, id) = &stored;
            let dot = event.dot;
            if into.as_ref().is_none_or(|(other, ..)| *other != dot.feed) {
                let after = base.seq(&dot.feed);
                if dot.seq <= after {
                    continue;
                }
                let branch = log.tail.entry(dot.feed);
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
                && head.write_over(&log.control, event, *id);
            branch.insert(stored);
            match is_fast_path {
                true => self.released.advance(dot),
                false => wait(&mut self.waiting, dot.feed),
            }
        }
        arrived
    }

    /// Applies the stored events that are ready at the wall time `now_ms`.
    pub(crate) fn deliver(&mut self, log: &EventLog, head: &mut World, now_ms: u64) {
        self.collect_applied_ops(head);
        while let Some((_, feed)) = self.held.first().copied().filter(|(at, _)| *at <= now_ms) {
            self.held.pop_first();
            self.retry(feed);
        }
        if self.waiting.is_empty() && !self.is_rebuilt {
            return;
        }
        let visible = Stamp::new(now_ms.saturating_add(STAMP_AHEAD_MS_MAX), u16::MAX);
        // A rebuilt tree must be complete before it is shown.
        if let Some(step) = self.step.as_mut().filter(|_| self.is_rebuilt) {
            step.kind = Some(StepKind::Bulk);
        }
        let mut step = self.step.as_mut().filter(|_| !self.is_rebuilt);
        let may_enter = |feed: &FeedId, last: u64, stamp: Stamp| {
            let opened = log.control.feeds.get(feed);
            let closed = opened.and_then(|opened| opened.closed);
            let is_open = !log.is_rooted || opened.is_some();
            if !is_open || closed.is_some_and(|closed| last > closed.seq) {
                return false;
            }
            // An event covered by a compaction point is applied even if its timestamp is in the future, because the
            // root-key node has already applied that event.
            let is_held = visible.is_some_and(|visible| stamp > visible)
                && last > self.released.get(feed)
                && !log.is_in_pending_mark(feed, last);
            if is_held {
                let until_ms = stamp.wall_ms().saturating_sub(STAMP_AHEAD_MS_MAX);
                self.held.insert((until_ms, *feed));
            }
            let payload = || Some(&log.tail.get(feed)?.get(last)?.0.payload);
            let step = step.as_mut();
            !is_held && step.is_none_or(|step| step.admits(*feed, payload(), stamp))
        };
        let mut from = std::mem::take(&mut self.waiting);
        let delivery = log.delivery(true);
        let taken = delivery.run(head, &from, &mut self.parked, may_enter);
        match std::mem::take(&mut self.is_rebuilt) {
            true => head.tree.applied_ops.clear(),
            false => self.collect_applied_ops(head),
        }
        for feed in &taken {
            self.released.advance(Dot::new(*feed, head.seq(feed)));
        }
        // The remaining feeds cannot advance. Each is closed, or waits for a dependency, a future timestamp, or missing
        // events or control records.
        from.clear();
        self.waiting = from;
    }

    fn collect_applied_ops(&mut self, head: &mut World) {
        let applied_ops = &mut head.tree.applied_ops;
        match self.applied_ops.is_empty() {
            true => std::mem::swap(&mut self.applied_ops, applied_ops),
            false => self.applied_ops.append(applied_ops),
        }
    }

    pub(crate) fn retry(&mut self, feed: FeedId) {
        wait(&mut self.waiting, feed);
    }

    pub(crate) fn retry_all(&mut self, log: &EventLog) {
        self.waiting = log.tail.keys().copied().collect();
        self.parked = Parked::default();
        self.held.clear();
    }

    /// Retries the feeds that wait for events of `feed`.
    pub(crate) fn wake_dependents(&mut self, feed: FeedId) {
        let woken = self.parked.wake(feed, u64::MAX);
        woken.into_iter().for_each(|feed| self.retry(feed));
    }

    /// Resets `head` to `base`, so that the next delivery applies all stored events again. Returns the old head.
    pub(crate) fn restart(&mut self, log: &EventLog, base: &World, head: &mut World) -> World {
        let again = log.tail.keys();
        // After `begin_at`, the compacted snapshot may be ahead of the current state.
        let again = again.map(|feed| head.seq(feed).saturating_sub(base.seq(feed)));
        self.reduced_again += again.sum::<u64>();
        self.void.append(&mut head.void);
        self.retry_all(log);
        self.is_rebuilt = true;
        std::mem::replace(head, base.clone())
    }

    pub(crate) fn take_void(&mut self, head: &mut World) -> Vec<(Event, EventId)> {
        self.void.append(&mut head.void);
        std::mem::take(&mut self.void)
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
