//! Feeds that wait for ever, because they depend on events that were lost with a disk.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_feed::{Dep, FeedId};
use dhlrs_store::Store;

/// Returns the feeds that are blocked, directly or through other feeds, by an event that this replica lacks. If all
/// replicas have the same events, these feeds are blocked for ever.
#[must_use]
pub fn orphans(store: &Store) -> BTreeSet<FeedId> {
    let held: BTreeMap<FeedId, u64> = (store.replica().feeds_held())
        .map(|(feed, state)| (feed, state.end.seq))
        .collect();
    let closed: BTreeMap<FeedId, u64> = store.replica().feeds_closed().collect();
    let reduced = store.replica().reduced();
    let done = |feed: &FeedId| reduced.get(feed).map_or(0, |end| end.seq);
    let mut orphans = BTreeSet::new();
    loop {
        let is_out_of_reach = |dep: &Dep| {
            let (feed, seq) = (&dep.dot.feed, dep.dot.seq);
            let is_lost = seq > held.get(feed).copied().unwrap_or(0) && !closed.contains_key(feed);
            is_lost || orphans.contains(feed) && seq > done(feed)
        };
        let is_orphan = |feed: &&FeedId| {
            // Only the first event of a transaction lists dependencies.
            let mut events = store.replica().events_of(feed);
            let next = events.find(|stored| stored.event.dot.seq > done(feed));
            next.is_some_and(|next| next.event.deps.iter().any(is_out_of_reach))
        };
        let found: BTreeSet<FeedId> = held.keys().filter(is_orphan).copied().collect();
        if found == orphans {
            return orphans;
        }
        orphans = found;
    }
}
