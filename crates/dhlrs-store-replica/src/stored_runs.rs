//! The signed event batches that a replica keeps in wire format.
//!
//! The batches stay in memory. An index into the log's files would save a tenth of a replica's memory, but would add a
//! second reader of the log, which races with pruning.

use std::collections::BTreeMap;

use dhlrs_feed::{FeedEnd, FeedId, PackedRun, Run};
use dhlrs_store_core::durable::stored_run::StoredRun;

use crate::replica::Replica;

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
