//! An in-memory broker with fault injection, for tests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use super::log::Log;

/// The maximum number of records per topic of a [`MemoryBroker`]. Further appends fail with `Unavailable`.
pub const MEMORY_TOPIC_RECORDS_MAX: usize = 1 << 20;

/// An in-memory broker, which [`MemoryBus::broker`](crate::MemoryBus::broker) returns. Clones share the same broker.
///
/// It is deterministic: its clock advances by 1 ms with each record, and faults are injected by method calls. On a
/// topic that does not exist yet, faults have no effect.
#[derive(Clone, Debug)]
pub struct MemoryBroker {
    state: Arc<Mutex<State>>,
    // Wakes waiting calls when the state has changed.
    changed: watch::Sender<()>,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) stopped: bool,
    pub(super) stalled: bool,
    /// Counts the times that all connections were lost.
    pub(super) restarts: u64,
    time_ms: u64,
    topics: BTreeMap<Box<str>, Log>,
}

impl MemoryBroker {
    /// Closes every connection, and refuses new connections until [`start`](Self::start).
    pub fn stop(&self) {
        self.change(|state| {
            state.stopped = true;
            state.restarts += 1;
        });
    }

    /// Restarts a stopped broker. All topics keep their records.
    pub fn start(&self) {
        self.change(|state| state.stopped = false);
    }

    /// Stalls the broker: it still stores appended records, but sends no responses until [`resume`](Self::resume).
    pub fn stall(&self) {
        self.change(|state| state.stalled = true);
    }

    /// Makes a stalled broker respond again.
    pub fn resume(&self) {
        self.change(|state| state.stalled = false);
    }

    /// Restarts the broker and discards the newest `records` of a topic, even though they were acknowledged.
    pub fn roll_back(&self, topic: &str, records: usize) {
        self.change(|state| {
            state.restarts += 1;
            if let Some(log) = state.topics.get_mut(topic) {
                log.forget(records);
            }
        });
    }

    /// Deletes the oldest `records` of a topic, to simulate a retention limit.
    pub fn trim(&self, topic: &str, records: usize) {
        self.change(|state| {
            if let Some(log) = state.topics.get_mut(topic) {
                let kept = log.len().saturating_sub(records);
                let kept = u64::try_from(kept).unwrap_or(u64::MAX);
                log.trim((log.end_offset() + 1).saturating_sub(kept));
            }
        });
    }

    /// Appends the newest `records` of a topic again, to simulate a producer that retries after lost acknowledgements.
    pub fn repeat(&self, topic: &str, records: usize) {
        self.change(|state| {
            let newest = state.topic(topic).newest(records);
            state.append(topic, newest);
        });
    }

    /// Returns the number of records in a topic.
    pub fn records(&self, topic: &str) -> usize {
        self.state().topics.get(topic).map_or(0, Log::len)
    }

    pub(super) fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let changed = change(&mut self.state());
        self.changed.send_replace(());
        changed
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn watch(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }
}

impl Default for MemoryBroker {
    fn default() -> Self {
        let state = State {
            stopped: false,
            stalled: false,
            restarts: 0,
            time_ms: 0,
            topics: BTreeMap::new(),
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            changed: watch::Sender::new(()),
        }
    }
}

impl State {
    pub(super) fn topic(&mut self, name: &str) -> &mut Log {
        self.topics.entry(name.into()).or_default()
    }

    pub(super) fn append(&mut self, name: &str, records: Vec<crate::Record>) {
        for record in records {
            self.time_ms += 1;
            let time_ms = self.time_ms;
            self.topic(name).append(record, time_ms);
        }
    }
}
