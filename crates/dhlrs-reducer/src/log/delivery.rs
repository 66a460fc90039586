//! Delivery: applies stored events once everything that they depend on is applied, in timestamp order.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{Event, EventDot, EventId, FeedId, PackedRun, TRANSACTION_EVENTS_MAX};
use smallvec::SmallVec;

use crate::log::control::Control;
use crate::log::recents::Recent;
use crate::log::tail::{Branch, Tail};
use crate::tree::world::World;

/// The reason why an event cannot be applied yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Waits {
    /// The event waits for the given dependency. A sequence number of `u64::MAX` means waiting for that feed to switch
    /// branch or be closed.
    For(EventDot),
    /// The event waits for control records.
    ForControl,
}

/// Blocked feeds, keyed by the event that they are waiting for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parked {
    feeds: BTreeMap<EventDot, BTreeSet<FeedId>>,
}

impl Parked {
    /// Whether any feed waits for an event of this feed.
    pub(crate) fn awaits(&self, feed: FeedId) -> bool {
        let all = Dot::new(feed, 0)..=Dot::new(feed, u64::MAX);
        self.feeds.range(all).next().is_some()
    }

    fn park(&mut self, feed: FeedId, awaited: EventDot) {
        self.feeds.entry(awaited).or_default().insert(feed);
    }

    /// Removes and returns the feeds that wait for events of `feed` up to sequence number `upto`. Costs O(log n), plus
    /// the returned feeds.
    pub(crate) fn wake(&mut self, feed: FeedId, upto: u64) -> Vec<FeedId> {
        let mut woken = Vec::new();
        while !self.feeds.is_empty() {
            let mut awaited = self.feeds.range(Dot::new(feed, 0)..=Dot::new(feed, upto));
            let Some(dot) = awaited.next().map(|(dot, _)| *dot) else {
                break;
            };
            woken.extend(self.feeds.remove(&dot).into_iter().flatten());
        }
        woken
    }
}

/// The stored events to apply, and the control state against which they are validated.
pub(crate) struct Delivery<'a> {
    pub(crate) control: &'a Control,
    pub(crate) is_rooted: bool,
    pub(crate) tail: &'a Tail,
    /// Whether the `World` may refer to any stored batch. The compacted snapshot outlives the batches, so it refers only to
    /// those that are smaller than the list of their events' ids.
    pub(crate) shares_runs: bool,
    /// The number of events after which the delivery stops, at the end of a transaction.
    pub(crate) events_max: u64,
}

impl Delivery<'_> {
    /// Applies as many events of these feeds as possible, and returns the feeds that advanced, sorted. `may_enter`
    /// validates each transaction, given the feed, the last sequence number and the greatest timestamp. A feed that
    /// depends on an event of another feed waits until that event is applied.
    pub(crate) fn run(
        &self,
        world: &mut World,
        from: &[FeedId],
        parked: &mut Parked,
        mut may_enter: impl FnMut(&FeedId, u64, Stamp) -> bool,
    ) -> SmallVec<FeedId, 1> {
        let next = |world: &World, feed: &FeedId| {
            let (event, _) = self.tail.get(feed)?.get(world.seq(feed) + 1)?;
            Some(Reverse((event.stamp, *feed)))
        };
        // A single feed needs no queue. This is the case for every locally written event.
        let mut queue: BinaryHeap<Reverse<(Stamp, FeedId)>> = BinaryHeap::new();
        let mut alone = match from {
            [only] => Some(*only),
            _ => None,
        };
        if alone.is_none() {
            queue.extend(from.iter().filter_map(|feed| next(world, feed)));
        }
        let mut taken = SmallVec::new();
        let mut events = 0;
        'feeds: while let Some(feed) =
            (alone.take()).or_else(|| queue.pop().map(|Reverse((_, feed))| feed))
        {
            let Some(branch) = self.tail.get(&feed) else {
                continue;
            };
            let begin = world.seq(&feed) + 1;
            let mut first = begin;
            while let Some(group) = Group::beginning(branch, first, self.shares_runs) {
                let (last, greatest) = (group.last(), group.greatest());
                if !may_enter(&feed, last, greatest) {
                    break;
                }
                match group.enter(world, self.control, self.is_rooted) {
                    Ok(()) => {}
                    Err(Waits::For(awaited)) => {
                        parked.park(feed, awaited);
                        break;
                    }
                    Err(Waits::ForControl) => break,
                }
                if first == begin {
                    taken.push(feed);
                }
                events += last + 1 - first;
                if events >= self.events_max {
                    break 'feeds;
                }
                first = last + 1;
                let woken = parked.wake(feed, last);
                queue.extend(woken.iter().filter_map(|feed| next(world, feed)));
                // A queued feed is applied first if its next event has an earlier timestamp.
                if let Some(other) = queue.peek() {
                    let Some((event, _)) = branch.get(first) else {
                        break;
                    };
                    let entry = Reverse((event.stamp, feed));
                    if *other > entry {
                        queue.push(entry);
                        break;
                    }
                }
            }
        }
        taken.sort_unstable();
        taken.dedup();
        taken
    }
}

/// A transaction. Most have one event.
enum Group<'a> {
    One(&'a Event, EventId),
    /// Several events, and the stored batch that contains exactly those events. The batch is `None` if no such batch
    /// exists or the `World` must not reference it.
    Many(Vec<(&'a Event, EventId)>, Option<&'a PackedRun>),
}

impl<'a> Group<'a> {
    /// Returns the transaction that begins at sequence number `first`, or `None` while some of its events are missing.
    fn beginning(branch: &'a Branch, first: u64, shares_runs: bool) -> Option<Self> {
        let (event, id) = branch.get(first)?;
        // If an event declares a transaction above the length limit, the event is invalid and is processed on its own.
        let following = match usize::from(event.following) {
            following if following < TRANSACTION_EVENTS_MAX => following,
            _ => 0,
        };
        if following == 0 {
            return Some(Self::One(event, *id));
        }
        let mut events = Vec::with_capacity(following + 1);
        while events.len() <= following {
            let stored = branch.rest_of_block(first + events.len() as u64);
            let stored = stored.filter(|stored| !stored.is_empty())?.iter();
            let stored = stored.take(following + 1 - events.len());
            events.extend(stored.map(|(event, id)| (event, *id)));
        }
        let run = branch.run_of(first..first + events.len() as u64);
        Some(Self::Many(
            events,
            run.filter(|run| {
                shares_runs || run.bytes_len() < (following + 1) * size_of::<Recent>()
            }),
        ))
    }

    fn last(&self) -> u64 {
        match self {
            Self::One(event, _) => event.dot.seq,
            Self::Many(events, _) => events.last().map_or(0, |(event, _)| event.dot.seq),
        }
    }

    fn greatest(&self) -> Stamp {
        match self {
            Self::One(event, _) => event.stamp,
            Self::Many(events, _) => {
                let stamps = events.iter().map(|(event, _)| event.stamp);
                stamps.max().unwrap_or_default()
            }
        }
    }

    fn enter(&self, world: &mut World, control: &Control, is_rooted: bool) -> Result<(), Waits> {
        match self {
            Self::One(event, id) => world.take(control, is_rooted, &[(event, *id)], None),
            Self::Many(events, run) => world.take(control, is_rooted, events, *run),
        }
    }
}
