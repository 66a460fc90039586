//! The replays of the log that the driver runs for readers of the history.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use dhlrs_clock::Time;
use dhlrs_wire::{ChangeLogPage, Refusal, RefusalKind, Reply};

use crate::port::kept_log::LogSource;
use crate::port::replay::{LogReplay, ReplayAnswer, ReplayCache};
use crate::port::work::{Task, Work};
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::reads::Reads;

/// The maximum number of replays that a store has handed to the driver. Callers with a scope have as many again.
const REPLAYS_MAX: usize = 64;

#[derive(Debug, Default)]
pub struct Replays {
    /// `None`: the store has no log.
    pub files: Option<Arc<dyn LogSource>>,
    /// The memory that the limit of the process leaves. `None`: there is no limit.
    pub spare_bytes: Option<u64>,
    /// For each replay, its caller, and whether its request was cancelled.
    running: BTreeMap<RequestId, (Caller, Arc<AtomicBool>)>,
}

impl Replays {
    pub fn cancel(&self, id: RequestId) {
        if let Some((_, is_cancelled)) = self.running.get(&id) {
            is_cancelled.store(true, Ordering::Relaxed);
        }
    }

    pub fn finish(
        &mut self,
        reads: &mut Reads,
        now: Time,
        id: RequestId,
        answer: Result<ReplayAnswer, Refusal>,
        out: &mut Outputs,
    ) {
        let Some((caller, _)) = self.running.remove(&id) else {
            return;
        };
        let result = answer.map(|answer| match answer {
            ReplayAnswer::Changes(page) => Reply::ChangeLog(Box::new(page)),
            ReplayAnswer::Pages(revision, pages) => {
                Reply::Page(Box::new(reads.first_of(now, &caller, revision, pages)))
            }
        });
        out.push(Output::Answer { id, result });
    }

    pub fn begin(
        &mut self,
        id: RequestId,
        caller: &Caller,
        replay: Result<
            impl FnOnce(&mut ReplayCache) -> Result<ReplayAnswer, Refusal> + Send + Sync + 'static,
            Refusal,
        >,
        out: &mut Outputs,
    ) {
        let is_scoped = caller.is_scoped();
        let alike = |(other, _): &&(Caller, _)| other.is_scoped() == is_scoped;
        let replay = replay.and_then(|replay| {
            if self.running.values().filter(alike).count() < REPLAYS_MAX {
                return Ok(replay);
            }
            let message = "too many reads of the history are waiting: try again later";
            Err(Refusal::new(RefusalKind::Overloaded, message))
        });
        let replay = match replay {
            Ok(replay) => replay,
            Err(refusal) => {
                let result = Err(refusal);
                return out.push(Output::Answer { id, result });
            }
        };
        let is_cancelled = Arc::new(AtomicBool::new(false));
        self.running
            .insert(id, (caller.clone(), is_cancelled.clone()));
        let run = Box::new(move |cache: &mut ReplayCache| {
            if is_cancelled.load(Ordering::Relaxed) {
                return Ok(ReplayAnswer::Changes(ChangeLogPage::default()));
            }
            replay(cache)
        });
        let replay = Box::new(LogReplay { is_scoped, run });
        out.push(Output::Prolonged(id));
        out.push(Output::Work(Work(Task::Replay(id, replay))));
    }
}
