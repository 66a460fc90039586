//! Generates concurrent writes, and records the outcome of each.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use dhlrs::{ErrorKind, Label, Path, RefusalKind, StoreHandle, Value};
use tokio::task::JoinSet;

use super::records::RECORDS;
use super::{PATIENCE, check_failed};
use crate::error::Failure;

/// The label of the child bag, in each record, that the workers write to. Both teams create this bag.
pub(super) const NOTES: &str = "demo_notes";
/// The maximum number of writes per worker, to bound the memory for recorded outcomes. It is not normally reached.
const WRITES_OF_WORKER_MAX: u32 = 20_000;

/// A group of workers, each of which writes sequentially until it is stopped.
#[derive(Debug)]
pub(super) struct Load {
    workers: JoinSet<Vec<Tried>>,
    counts: Arc<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    begun: AtomicU64,
    over: AtomicU64,
    acknowledged: AtomicU64,
    // The highest acknowledged revision.
    revision: AtomicU64,
    stop: AtomicBool,
}

/// An attempted write and its outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tried {
    pub(super) path: String,
    pub(super) value: i64,
    pub(super) fate: Fate,
}

/// The outcome of a write, as seen by the writer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Fate {
    /// Acknowledged, at this revision.
    Acknowledged(u64),
    /// Sent, but no response arrived.
    Unknown,
    /// Refused because the path already existed. Paths are unique, so the write must have been executed twice.
    Doubled,
    /// Refused for any other reason.
    Refused(String),
}

impl Load {
    /// Starts workers that write into the [`NOTES`] of these records in turn, under labels that begin with `name`.
    pub(super) fn start(store: &StoreHandle, name: &str, records: &[Label], workers: u16) -> Self {
        let counts = Arc::new(Counts::default());
        let records: Arc<[Label]> = records.into();
        let mut set = JoinSet::new();
        for worker in 0..workers {
            let worker = Worker {
                store: store.clone(),
                name: format!("{name}-{worker}"),
                records: records.clone(),
                counts: counts.clone(),
            };
            set.spawn(worker.run());
        }
        Self {
            workers: set,
            counts,
        }
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.counts.acknowledged.load(Ordering::Relaxed)
    }

    /// The newest revision that was acknowledged.
    pub(super) fn revision(&self) -> u64 {
        self.counts.revision.load(Ordering::Relaxed)
    }

    /// The number of writes awaiting a response.
    pub(super) fn in_flight(&self) -> u64 {
        // Load the finished count (`over`) before the started count (`begun`), so that `over` cannot exceed `begun`.
        let over = self.counts.over.load(Ordering::Acquire);
        self.counts
            .begun
            .load(Ordering::Acquire)
            .saturating_sub(over)
    }

    /// Stops the workers from starting new writes.
    pub(super) fn stop(&self) {
        self.counts.stop.store(true, Ordering::Relaxed);
    }

    /// Waits for outstanding responses, and returns the outcome of every write.
    pub(super) async fn finish(mut self) -> Result<Vec<Tried>, Failure> {
        self.stop();
        let mut tried = Vec::new();
        while let Some(done) = self.workers.join_next().await {
            let done = done.map_err(|cause| {
                check_failed(format!("a writer failed unexpectedly: {cause}")).caused_by(cause)
            })?;
            tried.extend(done);
        }
        Ok(tried)
    }
}

struct Worker {
    store: StoreHandle,
    name: String,
    records: Arc<[Label]>,
    counts: Arc<Counts>,
}

impl Worker {
    async fn run(self) -> Vec<Tried> {
        let mut tried = Vec::new();
        for (number, record) in (0..WRITES_OF_WORKER_MAX).zip(self.records.iter().cycle()) {
            if self.counts.stop.load(Ordering::Relaxed) {
                break;
            }
            let label = format!("{}-{number}", self.name);
            // This should not fail: record labels are valid path labels.
            let Ok(path) = Path::from_labels([RECORDS, record.as_str(), NOTES, &label]) else {
                break;
            };
            let value = i64::from(number);
            self.counts.begun.fetch_add(1, Ordering::Release);
            let fate = self.write(&path, value).await;
            self.counts.over.fetch_add(1, Ordering::Release);
            // The client was dropped before the write was sent.
            let Some(fate) = fate else { break };
            let goes_on = match &fate {
                Fate::Acknowledged(revision) => {
                    self.counts.revision.fetch_max(*revision, Ordering::Relaxed);
                    self.counts.acknowledged.fetch_add(1, Ordering::Relaxed);
                    true
                }
                Fate::Unknown => true,
                Fate::Doubled | Fate::Refused(_) => false,
            };
            let path = path.to_string();
            tried.push(Tried { path, value, fate });
            if !goes_on {
                break;
            }
        }
        tried
    }

    // Writes one value, using `if_missing` to detect a write that is applied twice.
    async fn write(&self, path: &Path<'static>, value: i64) -> Option<Fate> {
        let written = self
            .store
            .set(path, Value::Int(value))
            .if_missing()
            .timeout(PATIENCE)
            .await;
        let cause = match written {
            Ok(written) => return Some(Fate::Acknowledged(written.revision.number)),
            Err(cause) => cause,
        };
        match cause.kind() {
            _ if cause.outcome_unknown() => Some(Fate::Unknown),
            ErrorKind::Closed => None,
            ErrorKind::Refused(RefusalKind::PreconditionFailed | RefusalKind::Exists) => {
                Some(Fate::Doubled)
            }
            _ => Some(Fate::Refused(cause.to_string())),
        }
    }
}
