//! The position of an event in the total order, in 24 bytes. The size matters because every bag node stores several
//! ranks.

use core::cell::Cell;
use core::cmp::Ordering;
use core::fmt;
use std::collections::BTreeSet;
use std::sync::{PoisonError, RwLock};

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{Event, EventDot, FeedId};
use serde::{Deserialize, Serialize};

/// The position of an event in the total order: by timestamp, then by feed and number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Written", into = "Written")]
pub(crate) struct Rank {
    pub(crate) stamp: Stamp,
    seq: u64,
    feed: KnownFeed,
}

#[derive(Serialize, Deserialize)]
struct Written {
    stamp: Stamp,
    dot: EventDot,
}

impl Rank {
    pub(crate) fn new(stamp: Stamp, dot: EventDot) -> Self {
        Self {
            stamp,
            seq: dot.seq,
            feed: KnownFeed::of(&dot.feed),
        }
    }

    pub(crate) fn of(event: &Event) -> Self {
        Self::new(event.stamp, event.dot)
    }

    /// The differences of timestamp and sequence number; `None` if the feeds differ.
    pub(crate) fn minus(&self, other: &Self) -> Option<[i64; 2]> {
        let stamp = self.stamp.to_bits().wrapping_sub(other.stamp.to_bits());
        std::ptr::eq(self.feed.0, other.feed.0)
            .then(|| [stamp, self.seq.wrapping_sub(other.seq)].map(u64::cast_signed))
    }

    /// The inverse of [`Rank::minus`].
    pub(crate) fn plus(&self, [stamp, seq]: [i64; 2]) -> Self {
        Self {
            stamp: Stamp::from_bits(self.stamp.to_bits().wrapping_add_signed(stamp)),
            seq: self.seq.wrapping_add_signed(seq),
            feed: self.feed,
        }
    }

    pub(crate) const fn dot(&self) -> EventDot {
        Dot::new(*self.feed.0, self.seq)
    }
}

impl Ord for Rank {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_feed = || self.feed.0.cmp(other.feed.0);
        (self.stamp.cmp(&other.stamp))
            .then_with(by_feed)
            .then(self.seq.cmp(&other.seq))
    }
}

impl PartialOrd for Rank {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<Written> for Rank {
    fn from(Written { stamp, dot }: Written) -> Self {
        Self::new(stamp, dot)
    }
}

impl From<Rank> for Written {
    fn from(rank: Rank) -> Self {
        Self {
            stamp: rank.stamp,
            dot: rank.dot(),
        }
    }
}

/// An interned feed id, shared by all ranks of the feed.
#[derive(Clone, Copy, PartialEq, Eq)]
struct KnownFeed(&'static FeedId);

/// The interned ids of all feeds from which this process has applied events, about 80 bytes each. They are never freed:
/// a store has far fewer feeds than events, and store limits cap the number of feeds.
static KNOWN: RwLock<BTreeSet<&'static FeedId>> = RwLock::new(BTreeSet::new());

thread_local! {
    /// The feed that this thread looked up last. The next lookup is nearly always for the same feed, and then needs no
    /// lock.
    static LAST: Cell<Option<KnownFeed>> = const { Cell::new(None) };
}

impl KnownFeed {
    fn of(feed: &FeedId) -> Self {
        let last = LAST.get().filter(|last| last.0 == feed);
        let known = last.unwrap_or_else(|| Self::look_up(feed));
        LAST.set(Some(known));
        known
    }

    fn look_up(feed: &FeedId) -> Self {
        let known = KNOWN.read().unwrap_or_else(PoisonError::into_inner);
        let found = known.get(feed).copied();
        drop(known);
        Self(found.unwrap_or_else(|| {
            let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
            // Another thread may have added the feed first.
            known.get(feed).copied().unwrap_or_else(|| {
                let feed: &'static FeedId = Box::leak(Box::new(*feed));
                known.insert(feed);
                feed
            })
        }))
    }
}

impl fmt::Debug for KnownFeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
