//! The history of a running member, and whether it has yet to copy a part of it.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use dhlrs_path::StoreName;
use dhlrs_store::{LogPiece, LogSource};
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::watch;

use crate::disk::files::blocking;
use crate::disk::journal::Journal;
use crate::disk::spans::Spans;

const FLUSH_POLL_TIME: Duration = Duration::from_millis(1);
const FLUSH_POLLS_MAX: u32 = 5_000;

pub(crate) struct History {
    journal: Journal,
    pub(crate) spans: Arc<dyn Spans>,
    /// The number of installed snapshots. The start counts as one, because it may find a gap.
    pub(crate) snapshots: watch::Sender<u64>,
    /// The number of snapshots whose gaps no longer keep the member from being ready.
    settled: AtomicU64,
}

impl History {
    pub(crate) fn new(journal: Journal, store: StoreName) -> Self {
        Self {
            spans: journal.files.spans(store),
            journal,
            snapshots: watch::Sender::new(1),
            settled: AtomicU64::new(0),
        }
    }

    /// Records the entries that a snapshot is about to skip.
    pub(crate) async fn note_gap(&self, gap: Range<u64>) {
        let spans = self.spans.clone();
        if let Err(error) = blocking(move || spans.replace_gap(&(0..0), &gap)).await {
            tracing::warn!(%error, "this member will lack the history before its snapshot");
        }
    }

    pub(crate) fn settle(&self, snapshots: u64) {
        self.settled.store(snapshots, Ordering::Relaxed);
    }

    pub(crate) fn is_lacking(&self) -> bool {
        self.settled.load(Ordering::Relaxed) < *self.snapshots.borrow()
    }

    /// Waits until the files have all applied entries. Blocks.
    fn flush(&self) -> Result<(), String> {
        if let Some(why) = self.journal.failure() {
            return Err(why);
        }
        // A blocking wait would never end if the member has stopped.
        let mut flushed = self.journal.begin_flush();
        for _ in 0..FLUSH_POLLS_MAX {
            match flushed.try_recv() {
                Ok(_) => return Ok(()),
                Err(TryRecvError::Empty) => std::thread::sleep(FLUSH_POLL_TIME),
                Err(TryRecvError::Closed) => break,
            }
        }
        Err("this member has not written its newest changes to disk".to_owned())
    }
}

impl LogSource for History {
    fn beginnings(&self) -> Result<Vec<u64>, String> {
        self.flush()?;
        self.spans.beginnings()
    }

    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.spans.read(from, until, take)
    }

    fn complete(&self) -> Result<(), String> {
        if self.is_lacking() {
            return Err("this member is still copying the history: wait until it is ready".into());
        }
        self.flush()
    }
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.spans.fmt(f)
    }
}
