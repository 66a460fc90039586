//! The signed event batches that a replica keeps for its peers, and their size.
//!
//! The batches stay in memory. An index into the log's files would save a tenth of a replica's memory, but would add a
//! second reader of the log, which races with pruning.

use std::collections::BTreeMap;

use dhlrs_feed::{Event, EventId, FeedEnd, FeedId, PackedRun, Run, RunError, RunHeader, StoreId};

use crate::durable::replica::StoredRun;
use crate::kinds::replicated::replica::Replica;

/// The memory of a batch in the indexes of the replica and of the feeds.
const INDEX_BYTES: usize = 250;
/// The memory with which the reducer refers to a batch.
const REFERENCE_BYTES: usize = 500;
/// The memory of an event's id and timestamp, if the reducer has its own copy of the event.
const EVENT_BYTES: usize = 42;

impl StoredRun {
    pub(crate) fn of(run: &Run) -> Self {
        Self {
            prev: run.claim().prev,
            bytes: run.bytes().into(),
        }
    }

    /// Decodes the signed batch and its events. Fails if the batch does not belong to this feed.
    pub(crate) fn read(
        &self,
        store: &StoreId,
        feed: &FeedId,
    ) -> Result<(Run, Vec<(Event, EventId)>), RunError> {
        Run::read_own(store, feed, &self.prev, &self.bytes)
    }

    /// Returns the batch for the reducer to share. `None`: a copy of its events takes about as little memory.
    pub(crate) fn shared(&self, store: &StoreId, feed: FeedId) -> Option<PackedRun> {
        self.is_worth_sharing()
            .then(|| PackedRun::within(store, feed, &self.prev, &self.bytes))?
    }

    /// Estimates the memory of the batch, with its events in the reducer.
    pub(crate) fn memory_bytes(&self) -> usize {
        let in_reducer = if self.is_worth_sharing() {
            REFERENCE_BYTES
        } else {
            self.copy_bytes()
        };
        INDEX_BYTES + self.bytes.len() + in_reducer
    }

    /// A shared batch also cuts the reducer's block of copied events in two.
    fn is_worth_sharing(&self) -> bool {
        self.copy_bytes() > 3 * REFERENCE_BYTES / 2
    }

    fn copy_bytes(&self) -> usize {
        let events = RunHeader::peek(&self.bytes).map_or(0, |header| header.count);
        self.bytes.len() + usize::from(events) * EVENT_BYTES
    }
}

impl Replica {
    /// Stores a batch, so that it can be sent to peers that request it. Returns [`StoredRun::shared`].
    pub(crate) fn store_run(&mut self, run: &Run) -> Option<PackedRun> {
        let stored = StoredRun::of(run);
        self.run_bytes += stored.bytes.len();
        self.history_memory_bytes += stored.memory_bytes();
        let shared = stored.shared(&self.id, *run.feed());
        let feed = self.runs.entry(*run.feed()).or_default();
        feed.insert(run.claim().header.first - 1, stored);
        shared
    }

    /// Stores a batch of local events, which the reducer has already.
    pub(crate) fn store_own_run(&mut self, run: &Run) {
        if let Some(shared) = self.store_run(run) {
            self.reducer.keep_as_run(shared, run.claim().last);
        }
    }

    /// Counts the sizes of all batches again.
    pub(crate) fn count_runs(&mut self) {
        let stored = || self.runs.values().flat_map(BTreeMap::values);
        self.run_bytes = stored().map(|run| run.bytes.len()).sum();
        self.history_memory_bytes = stored().map(StoredRun::memory_bytes).sum();
    }

    /// Returns the feed's stored run that follows `after`, if any.
    pub(crate) fn run_after(&self, feed: &FeedId, after: &FeedEnd) -> Option<Vec<u8>> {
        let stored = self.runs.get(feed)?.get(&after.seq)?;
        (stored.prev == after.id).then(|| stored.bytes.to_vec())
    }

    /// Whether a batch of events that we signed is still stored. Invalidated batches are not stored.
    pub(crate) fn has_run(&self, run: &Run) -> bool {
        let runs = self.runs.get(run.feed());
        let stored = runs.and_then(|runs| runs.get(&(run.claim().header.first - 1)));
        stored.is_some_and(|stored| *stored.bytes == *run.bytes())
    }
}
