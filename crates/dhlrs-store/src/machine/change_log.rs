//! Hands the reads of the history to the driver, in a store that is not replicated.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use dhlrs_wire::{ChangeLogPage, ChangeLogRequest, Refusal, RefusalKind, Reply};

use crate::kinds::past::change_log::ChangeLogReader;
use crate::machine::Store;
use crate::port::kept_log::LogSource;
use crate::port::replay::Replayed;
use crate::port::work::{Task, Work};
use crate::port::{Output, Outputs};
use crate::request::RequestId;

/// The maximum number of replays that a store has handed to the driver.
const REPLAYS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct ChangeLogReads {
    /// `None`: the store has no log.
    pub(super) files: Option<Arc<dyn LogSource>>,
    /// The memory that the limit of the process leaves. `None`: there is no limit.
    spare_bytes: Option<u64>,
    /// For each replay, whether its request was cancelled.
    running: BTreeMap<RequestId, Arc<AtomicBool>>,
}

impl ChangeLogReads {
    pub(super) fn cancel(&self, id: RequestId) {
        if let Some(is_cancelled) = self.running.get(&id) {
            is_cancelled.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn finish(
        &mut self,
        id: RequestId,
        page: Result<ChangeLogPage, Refusal>,
        out: &mut Outputs,
    ) {
        self.running.remove(&id);
        let result = page.map(|page| Reply::ChangeLog(Box::new(page)));
        out.push(Output::Answer { id, result });
    }
}

impl Store {
    /// Lets a store that is not replicated read its history from the files of its log.
    pub fn use_log_files(&mut self, files: Arc<dyn LogSource>) {
        self.change_log.files = Some(files);
    }

    /// Sets the memory that the next read of the history may use. `None`: there is no limit.
    pub const fn set_spare_memory(&mut self, bytes: Option<u64>) {
        self.change_log.spare_bytes = bytes;
    }

    pub(super) fn read_change_log(
        &mut self,
        id: RequestId,
        request: ChangeLogRequest,
        out: &mut Outputs,
    ) {
        let reader = match self.change_log_reader() {
            Ok(reader) => reader,
            Err(refusal) => {
                return out.push(Output::Answer {
                    id,
                    result: Err(refusal),
                });
            }
        };
        let is_cancelled = self.change_log.running.entry(id).or_default().clone();
        let mut work = reader.into_replay(request);
        let replay = work.replay;
        work.replay = Box::new(move |request| {
            if is_cancelled.load(Ordering::Relaxed) {
                return Ok(Replayed::default());
            }
            replay(request)
        });
        out.push(Output::Prolonged(id));
        out.push(Output::Work(Work(Task::Replay(id, Box::new(work)))));
    }

    fn change_log_reader(&self) -> Result<ChangeLogReader, Refusal> {
        let (state, reads) = (&self.state, &self.change_log);
        let refuse = |kind, message| Err(Refusal::new(kind, message));
        if self.kind.replica().is_some() {
            return refuse(
                RefusalKind::Unsupported,
                "a replicated store has no history of revisions: read its history of events instead",
            );
        }
        let Some(log) = reads.files.clone() else {
            let message =
                "the store is kept in memory, so it has no history: give its node a data directory";
            return refuse(RefusalKind::Unsupported, message);
        };
        if !state.was_open {
            return Err(state.unavailable());
        }
        if reads.running.len() >= REPLAYS_MAX {
            return refuse(
                RefusalKind::Overloaded,
                "too many reads of the history are waiting: try again later",
            );
        }
        Ok(ChangeLogReader {
            store: state.address.clone(),
            log,
            attributions: state.attributions.source.clone(),
            revision_max: Some(state.published.revision),
            memory_bytes_max: reads.spare_bytes.unwrap_or(u64::MAX),
        })
    }
}
