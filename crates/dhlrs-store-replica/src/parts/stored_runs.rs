//! The signed event batches that a replica keeps in wire format.
//!
//! The batches stay in memory. An index into the log's files would save a tenth of a replica's memory, but would add a
//! second reader of the log, which races with pruning.

use std::collections::BTreeMap;

use dhlrs_clock::Stamp;
use dhlrs_feed::{Event, EventId, FeedEnd, FeedId, FeedSet, PackedRun, Run, RunHeader, StoreId};
use dhlrs_reducer::Reducer;
use dhlrs_store_core::durable::stored_run::StoredRun;

#[derive(Debug)]
pub(crate) struct StoredRuns {
    id: StoreId,
    /// Each feed's batches, keyed by the sequence number of the event before the batch.
    pub(crate) by_feed: BTreeMap<FeedId, BTreeMap<u64, StoredRun>>,
    /// Bytes of all stored signed event batches.
    pub(crate) bytes: usize,
    /// The estimated memory of all stored events.
    pub(crate) memory_bytes: usize,
}

impl StoredRuns {
    pub(crate) const fn new(id: StoreId) -> Self {
        Self {
            id,
            by_feed: BTreeMap::new(),
            bytes: 0,
            memory_bytes: 0,
        }
    }

    /// Stores a batch, so that it can be sent to peers that request it. Returns [`StoredRun::shared`].
    pub(crate) fn insert(&mut self, run: &Run) -> Option<PackedRun> {
        let stored = StoredRun::of(run);
        self.bytes += stored.bytes.len();
        self.memory_bytes += stored.memory_bytes();
        let shared = stored.shared(&self.id, *run.feed());
        let feed = self.by_feed.entry(*run.feed()).or_default();
        feed.insert(run.claim().header.first - 1, stored);
        shared
    }

    /// Stores a batch of local events, which the reducer has already.
    pub(crate) fn insert_own(&mut self, reducer: &mut Reducer, run: &Run) {
        if let Some(shared) = self.insert(run) {
            reducer.keep_as_run(shared, run.claim().last);
        }
    }

    /// Counts the sizes of all batches again.
    pub(crate) fn recount(&mut self) {
        let stored = || self.by_feed.values().flat_map(BTreeMap::values);
        self.bytes = stored().map(|run| run.bytes.len()).sum();
        self.memory_bytes = stored().map(StoredRun::memory_bytes).sum();
    }

    /// Returns the feed's stored run that follows `after`, if any.
    pub(crate) fn after(&self, feed: &FeedId, after: &FeedEnd) -> Option<Vec<u8>> {
        let stored = self.by_feed.get(feed)?.get(&after.seq)?;
        (stored.prev == after.id).then(|| stored.bytes.to_vec())
    }

    /// Whether a batch of events that we signed is still stored. Invalidated batches are not stored.
    pub(crate) fn contains(&self, run: &Run) -> bool {
        let runs = self.by_feed.get(run.feed());
        let stored = runs.and_then(|runs| runs.get(&(run.claim().header.first - 1)));
        stored.is_some_and(|stored| *stored.bytes == *run.bytes())
    }

    /// Returns the stored signed batches of one of our feeds after event number `above`, with their events.
    pub(crate) fn read_above(
        &self,
        feed: &FeedId,
        above: u64,
    ) -> impl Iterator<Item = (Run, Vec<(Event, EventId)>)> {
        let runs = self.by_feed.get(feed).into_iter();
        let runs = runs.flat_map(move |runs| runs.range(above..));
        let read = runs.map(|(_, run)| run.read(&self.id, feed));
        // Each run was valid when it was stored.
        read.filter_map(Result::ok)
    }

    /// Returns the end of the last stored signed batch of a feed, and the timestamp of its last event.
    pub(crate) fn signed_end(&self, feed: &FeedId) -> (FeedEnd, Option<Stamp>) {
        let runs = self.by_feed.get(feed);
        let last = runs.and_then(|runs| runs.values().next_back());
        let Some((run, events)) = last.and_then(|run| run.read(&self.id, feed).ok()) else {
            let id = EventId::NONE;
            return (FeedEnd { seq: 0, id }, None);
        };
        let stamp = events.last().map(|(event, _)| event.stamp);
        (run.claim().end(), stamp)
    }

    /// Removes a feed's batches that have events after `at`. Returns the end that precedes them, and their events.
    pub(crate) fn remove_above(
        &mut self,
        feed: &FeedId,
        at: u64,
    ) -> (Option<FeedEnd>, Vec<(Event, EventId)>) {
        let mut above = BTreeMap::new();
        if let Some(runs) = self.by_feed.get_mut(feed) {
            let ends_above = |run: &StoredRun| {
                RunHeader::peek(&run.bytes).is_ok_and(|header| header.last() > at)
            };
            let reaching = runs.iter().rev().take_while(|(_, run)| ends_above(run));
            if let Some((&first, _)) = reaching.last() {
                above = runs.split_off(&first);
            }
        }
        self.bytes -= above.values().map(|run| run.bytes.len()).sum::<usize>();
        self.memory_bytes -= above.values().map(StoredRun::memory_bytes).sum::<usize>();
        let first = above.first_key_value();
        let after = first.map(|(seq, run)| FeedEnd {
            seq: *seq,
            id: run.prev,
        });
        // Each run was valid when it was stored.
        let read = above.values().map(|run| run.read(&self.id, feed));
        let events = read.flatten().flat_map(|(_, events)| events);
        (after, events.collect())
    }

    /// Drops the signed batches of events that precede the newest pruned compaction point.
    pub(crate) fn drop_settled(&mut self, set: &FeedSet) {
        for (feed, runs) in &mut self.by_feed {
            *runs = runs.split_off(&set.base(feed).seq);
        }
        self.by_feed.retain(|_, runs| !runs.is_empty());
        self.recount();
    }
}
