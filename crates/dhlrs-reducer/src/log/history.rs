//! History queries over the stored events: by feed, by bag node, and by point in time.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{
    Dep, Epoch, Event, EventDot, EventId, FeedId, HomePath, HomeStep, Payload, TreeOp,
};
use dhlrs_identity::PublicKey;
use dhlrs_policy::Policies;

use crate::log::block::StoredEvent;
use crate::log::branch_filter::BranchFilter;
use crate::log::delivery::{Parked, Waits};
use crate::log::event_log::EventLog;
use crate::log::rank::Rank;
use crate::log::tail::Tail;
use crate::tree::Tree;
use crate::tree::world::World;

/// A stored event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored<'a> {
    /// The event.
    pub event: &'a Event,
    /// The event's id.
    pub id: EventId,
    /// The event's effect on this replica.
    pub verdict: Verdict,
}

/// The effect of an event on this replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verdict {
    /// The event was processed and took effect.
    Counts,
    /// The event will never have an effect. It is malformed, is not authorised, has a timestamp no later than its
    /// causal history, or lies after the end of a closed feed.
    Void,
    /// The event is held back because its timestamp is in the future, or waits for other events or for control records.
    Waits,
}

/// The position of an event in the total order of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Logged {
    /// The event's timestamp.
    pub stamp: Stamp,
    /// The event's feed and sequence number.
    pub dot: EventDot,
}

impl Logged {
    /// The position of this event.
    #[must_use]
    pub const fn of(event: &Event) -> Self {
        Self {
            stamp: event.stamp,
            dot: event.dot,
        }
    }
}

/// The stored events of a replica, with their verdicts.
#[derive(Clone, Copy, Debug)]
pub struct EventHistory<'a> {
    pub(crate) log: &'a EventLog,
    pub(crate) base: &'a World,
    pub(crate) head: &'a World,
    pub(crate) policies: &'a Policies,
}

impl<'a> EventHistory<'a> {
    /// The feeds of an author that have stored events.
    pub fn feeds_of(self, author: PublicKey) -> impl Iterator<Item = &'a FeedId> {
        let from = self.log.tail.range(FeedId::new(author, Epoch::default())..);
        let feeds = from.map(|(feed, _)| feed);
        feeds.take_while(move |feed| feed.author == author)
    }

    /// Returns the stored events of a feed after sequence number `above`, in order. Compacted events are no longer
    /// stored.
    pub fn events_of(self, feed: &FeedId, above: u64) -> impl Iterator<Item = Stored<'a>> {
        self.with_verdicts(feed, above, |_| true)
    }

    /// Returns the stored events of a feed that are invalid or still waiting, without unpacking the other events.
    pub fn idle_events_of(self, feed: &FeedId) -> impl Iterator<Item = Stored<'a>> {
        self.with_verdicts(feed, 0, |verdict| verdict != Verdict::Counts)
    }

    fn with_verdicts(
        self,
        feed: &FeedId,
        above: u64,
        is_wanted: fn(Verdict) -> bool,
    ) -> impl Iterator<Item = Stored<'a>> {
        let closed = self.log.control.closed(feed);
        let progress = self.head.feeds.get(feed);
        let verdict = move |seq| match progress.and_then(|progress| progress.recent.is_void(seq)) {
            Some(false) => Verdict::Counts,
            Some(true) => Verdict::Void,
            None if closed.is_some_and(|closed| seq > closed.seq) => Verdict::Void,
            None => Verdict::Waits,
        };
        let branch = self.log.tail.get(feed);
        let numbers = branch
            .into_iter()
            .flat_map(move |stored| stored.above(above));
        numbers.filter_map(move |seq| {
            let verdict = Some(verdict(seq)).filter(|verdict| is_wanted(*verdict))?;
            let (event, id) = branch?.stored(seq)?;
            Some(Stored {
                event,
                id: *id,
                verdict,
            })
        })
    }

    /// Whether a valid, applied event changes anything. For example, a Move that would create a cycle has no effect.
    /// Costs O(log Moves). Always `true` for events that a compaction point has settled.
    #[must_use]
    pub fn has_effect(self, event: &Event) -> bool {
        let entry = self.head.tree.moves.entries.get(&Rank::of(event));
        entry.is_none_or(|entry| entry.replaced.is_some())
    }

    /// Returns the timestamp of the feed's last valid applied event, and the count of the feed's invalid events.
    /// Ignores compacted events.
    #[must_use]
    pub fn reduced_of(self, feed: &FeedId) -> (Stamp, u64) {
        let Some(progress) = self.head.feeds.get(feed) else {
            return (Stamp::ZERO, 0);
        };
        let recent = &progress.recent;
        let mut stamps = (recent.upto(progress.seq).rev()).filter_map(|(_, recent)| recent.stamp);
        let last = stamps.next().unwrap_or_default();
        (last, recent.void_count() as u64)
    }

    /// Returns the stored events that affected a bag node or its descendants, newest first. Descendants are determined
    /// by creation path. A Move also counts for its destination bag. An event of a custom kind counts for the tree's
    /// root.
    ///
    /// Returns only events older than `before`, the last position that the caller has read. If `before` is `None`,
    /// starts at the newest event. The iterator is lazy, and costs O(log feeds) per event scanned.
    pub fn log_of(
        self,
        node: &'a HomePath,
        before: Option<Logged>,
    ) -> impl Iterator<Item = Stored<'a>> {
        // Within a feed, valid events have increasing timestamps. To find the newest event overall, compare only the
        // last valid event of each feed.
        let last = move |feed: &FeedId, below: u64| -> Option<Stored<'a>> {
            let progress = self.head.feeds.get(feed)?;
            let events = self.log.tail.get(feed)?;
            let upto = below.saturating_sub(1);
            let mut counting = events.upto(upto).rev().filter_map(|(seq, stored)| {
                (progress.recent.is_void(seq) == Some(false)).then_some(stored)
            });
            let (event, id) = match before {
                Some(before) => counting.find(|(event, _)| Logged::of(event) < before)?,
                None => counting.next()?,
            };
            Some(Stored {
                event,
                id: *id,
                verdict: Verdict::Counts,
            })
        };
        let mut open: BTreeSet<Logged> = BTreeSet::new();
        for feed in self.log.tail.keys() {
            open.extend(last(feed, u64::MAX).map(|stored| Logged::of(stored.event)));
        }
        let all = std::iter::from_fn(move || {
            let dot = open.pop_last()?.dot;
            let stored = last(&dot.feed, dot.seq + 1)?;
            open.extend(last(&dot.feed, dot.seq).map(|stored| Logged::of(stored.event)));
            Some(stored)
        });
        all.filter(move |stored| concerns(&self.head.tree, &stored.event.payload, node))
    }

    /// Like [`Self::log_of`], but returns copies of the events. Keeps only one block per feed unpacked at a time,
    /// skips the blocks of other branches, and finds `before` in O(log events). An event counts as older if its first part is.
    #[doc(hidden)]
    pub fn copied_log_of(
        self,
        node: &'a HomePath,
        before: Option<Logged>,
    ) -> impl Iterator<Item = Event> {
        let events = self.copied_log(before, &BranchFilter::of(node));
        events.filter(move |event| concerns(&self.head.tree, &event.payload, node))
    }

    /// Like [`Self::copied_log_of`], and with the events that removed or cleared an ancestor of the bag node.
    #[doc(hidden)]
    pub fn copied_log_of_removed(
        self,
        node: &'a HomePath,
        before: Option<Logged>,
    ) -> impl Iterator<Item = Event> {
        let tree = &self.head.tree;
        let events = self.copied_log(before, &BranchFilter::of(node));
        events.filter(move |event| {
            concerns(tree, &event.payload, node) || removes_ancestor(tree, &event.payload, node)
        })
    }

    /// Returns at least the valid events before `before` that the filter selects, the newest first.
    pub(crate) fn copied_log(
        self,
        before: Option<Logged>,
        filter: &BranchFilter,
    ) -> impl Iterator<Item = Event> + use<'a> {
        let counts = move |event: &Event| self.head.is_void(&event.dot) == Some(false);
        let is_older = move |event: &Event| {
            before
                .is_none_or(|before| (event.first_stamp(), event.dot) < (before.stamp, before.dot))
        };
        let too_new = move |block: &[StoredEvent]| {
            let first = block.first();
            first.is_some_and(|(event, _)| counts(event) && !is_older(event))
        };
        // The newest remaining event of each feed, with an iterator over the feed's older events.
        let mut feeds = BTreeMap::new();
        for branch in self.log.tail.values() {
            let events = branch
                .copies_backwards(before.map(|_| too_new), filter)
                .map(|(event, _)| event);
            let mut events = Box::new(events.filter(move |event| counts(event) && is_older(event)));
            let next = events.next();
            feeds.extend(next.map(|event| (Logged::of(&event), (event, events))));
        }
        std::iter::from_fn(move || {
            let (_, (newest, mut events)) = feeds.pop_last()?;
            let next = events.next();
            feeds.extend(next.map(|event| (Logged::of(&event), (event, events))));
            Some(newest)
        })
    }

    /// Returns, for each other feed, the last event seen by `event` or by an earlier event of its own feed. Omits
    /// events that are not stored.
    #[must_use]
    pub fn seen_by(self, event: &EventDot) -> Vec<Dep> {
        let seen = self.head.causality.seen_by(event);
        let named = seen.filter_map(|(feed, seq)| {
            let stored = self.events_of(&feed, seq.saturating_sub(1)).next()?;
            (stored.event.dot.seq == seq).then_some(Dep {
                dot: Dot::new(feed, seq),
                id: stored.id,
            })
        });
        named.collect()
    }

    /// Like [`Self::seen_by`], but includes the events that are no longer stored.
    #[doc(hidden)]
    pub fn all_seen_by(self, event: &EventDot) -> impl Iterator<Item = Dep> {
        let seen = self.head.causality.seen_by(event);
        seen.map(move |(feed, seq)| self.head.dep(Dot::new(feed, seq)))
    }

    /// Whether a feed's next event has a dependency that is missing from this replica or is on another branch of a
    /// forked feed. For a local feed, this means that events the author had seen were lost or withdrawn.
    #[must_use]
    pub fn is_on_lost_branch(self, feed: &FeedId) -> bool {
        let next = self.head.seq(feed) + 1;
        let branch = self.log.tail.get(feed);
        let first = branch.and_then(|branch| branch.get(next));
        let count = first.map_or(0, |(event, _)| usize::from(event.following) + 1);
        let transaction = branch
            .into_iter()
            .flat_map(|stored| stored.from(next).take(count));
        let mut deps = transaction.flat_map(|(_, (event, _))| &event.deps);
        deps.any(|dep| matches!(self.head.reach(&self.log.control, dep), Err(Waits::For(_))))
    }

    /// Returns the last timestamp of the transactions that contain `stamp`. An earlier tree has only whole transactions.
    #[doc(hidden)]
    #[must_use]
    pub fn end_of_transaction(self, stamp: Stamp) -> Stamp {
        let mut end = stamp;
        let branches = self.log.tail.iter();
        for (_, branch) in branches.filter(|(feed, _)| self.head.seq(feed) > 0) {
            let mut last = 0;
            for (event, _) in branch.copies_around(stamp) {
                if event.first_stamp() <= stamp {
                    last = event.dot.seq + u64::from(event.following);
                } else if event.dot.seq > last {
                    break;
                }
                end = end.max(event.stamp);
            }
        }
        end
    }

    /// Applies the locally applied events with timestamps up to `stamp` to `past`, and returns these events.
    pub(crate) fn replay_upto(self, stamp: Stamp, past: &mut World) -> Tail {
        let all: Vec<FeedId> = self.log.tail.keys().copied().collect();
        let may_enter = |feed: &FeedId, last, greatest| {
            self.head.feeds.get(feed).is_some_and(|progress| {
                let recent = progress.recent.get(last);
                let is_void = recent.is_some_and(|recent| recent.stamp.is_none());
                last <= progress.seq && (greatest <= stamp || is_void)
            })
        };
        let delivery = self.log.delivery(false);
        delivery.run(past, &all, &mut Parked::default(), may_enter);
        let mut tail = self.log.tail.clone();
        tail.retain(|feed, events| {
            events.drop_above(past.seq(feed));
            !events.is_empty()
        });
        tail
    }
}

fn concerns(tree: &Tree, payload: &Payload, node: &HomePath) -> bool {
    let op = match payload {
        Payload::Tree(op) => op,
        // These events target no bag node, so they appear in the history of the tree's root.
        Payload::Other { .. } => return node.is_root(),
        Payload::Seen => return false,
    };
    is_within(tree, op.node(), node)
        || match (op, node.home()) {
            (TreeOp::Move { parent, .. }, _) => is_within(tree, parent, node),
            (TreeOp::Record { .. }, Some((bag, _))) => {
                is_same_path(tree, op.node(), bag)
                    && op.parts().any(|part| is_same_path(tree, part.node(), node))
            }
            _ => false,
        }
}

fn removes_ancestor(tree: &Tree, payload: &Payload, node: &HomePath) -> bool {
    matches!(
        payload,
        Payload::Tree(TreeOp::Remove { node: removed, .. } | TreeOp::Clear { node: removed, .. })
            if is_within(tree, node, removed)
    )
}

fn is_within(tree: &Tree, node: &HomePath, branch: &HomePath) -> bool {
    let mut way = std::iter::successors(Some(node), |at| at.home().map(|(parent, _)| parent));
    way.any(|at| is_same_path(tree, at, branch))
}

/// Whether two creation paths are equal, or differ only because a record was removed and created again.
fn is_same_path(tree: &Tree, mut one: &HomePath, mut other: &HomePath) -> bool {
    let has_left = |home: &HomePath| {
        tree.nodes.find(home).is_some_and(|node| {
            node.parent() != node.home_parent() || node.rare().renamed.is_some()
        })
    };
    while one != other {
        let Some((bag, HomeStep::Labelled { label, .. })) = one.home() else {
            return false;
        };
        let Some((other_bag, HomeStep::Labelled { label: rival, .. })) = other.home() else {
            return false;
        };
        if label != rival || has_left(one) || has_left(other) {
            return false;
        }
        (one, other) = (bag, other_bag);
    }
    true
}
