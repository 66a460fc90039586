//! The place where a log waits, without a thread, until it has a job.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::disk::pool::Pool;

/// An open log with its queue of jobs.
pub(super) trait Parked: Send {
    /// Whether the log has no job, has not failed, and is not to be closed.
    fn is_idle(&self) -> bool;

    /// Checks that the files of the log still exist. Blocks.
    fn check_files(&mut self);

    /// Executes all jobs, then parks or closes the log. Blocks.
    fn work(self: Box<Self>);
}

pub(super) struct Berth {
    pub(super) pool: Arc<Pool>,
    /// `None`: a thread has the log, or it is closed.
    log: Mutex<Option<Box<dyn Parked>>>,
}

impl Berth {
    pub(super) fn new(pool: Arc<Pool>) -> Arc<Self> {
        Arc::new(Self {
            pool,
            log: Mutex::new(None),
        })
    }

    /// Keeps the log if it is idle, and hands it to a thread otherwise.
    pub(super) fn park(&self, log: Box<dyn Parked>) {
        let mut slot = self.log();
        if log.is_idle() {
            *slot = Some(log);
        } else {
            self.pool.run(|| log.work());
        }
    }

    /// Call this after each change of the log's queue.
    pub(super) fn wake(&self) {
        if let Some(log) = self.take() {
            self.pool.run(|| log.work());
        }
    }

    /// Like [`wake`](Self::wake), if no write waits.
    pub(super) fn wake_in_turn(&self) {
        if let Some(log) = self.take() {
            self.pool.run_chore(|| log.work());
        }
    }

    /// Checks the files of an idle log. A write checks them anyway. Blocks.
    pub(super) fn check_files(&self) {
        if let Some(mut log) = self.take() {
            log.check_files();
            self.park(log);
        }
    }

    fn take(&self) -> Option<Box<dyn Parked>> {
        self.log().take()
    }

    fn log(&self) -> MutexGuard<'_, Option<Box<dyn Parked>>> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
