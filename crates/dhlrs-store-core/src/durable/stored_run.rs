//! A signed batch of events in wire format, and its cost in memory.

use std::sync::Arc;

use dhlrs_feed::{Event, EventId, FeedId, PackedRun, Run, RunError, RunHeader, StoreId};

/// The memory of a batch in the indexes of the replica and of the feeds.
const INDEX_BYTES: usize = 250;
/// The memory with which the reducer refers to a batch.
const REFERENCE_BYTES: usize = 500;
/// The memory of an event's id and timestamp, if the reducer has its own copy of the event.
const EVENT_BYTES: usize = 42;

/// A signed batch of events (`Run`) in wire format. It is keyed by the sequence number of the event just before the
/// batch.
#[derive(Clone, Debug)]
pub struct StoredRun {
    pub prev: EventId,
    pub bytes: Arc<[u8]>,
}

impl StoredRun {
    pub fn of(run: &Run) -> Self {
        Self {
            prev: run.claim().prev,
            bytes: run.bytes().into(),
        }
    }

    /// Decodes the signed batch and its events. Fails if the batch does not belong to this feed.
    pub fn read(
        &self,
        store: &StoreId,
        feed: &FeedId,
    ) -> Result<(Run, Vec<(Event, EventId)>), RunError> {
        Run::read_own(store, feed, &self.prev, &self.bytes)
    }

    /// Returns the batch for the reducer to share. `None`: a copy of its events takes about as little memory.
    pub fn shared(&self, store: &StoreId, feed: FeedId) -> Option<PackedRun> {
        self.is_worth_sharing()
            .then(|| PackedRun::within(store, feed, &self.prev, &self.bytes))?
    }

    /// Estimates the memory of the batch, with its events in the reducer.
    pub fn memory_bytes(&self) -> usize {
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
