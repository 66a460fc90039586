//! Hands the reads that replay the log to the driver: listings of changes, and reads of earlier states.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use dhlrs_clock::Time;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{
    ChangeLogPage, ChangeLogRequest, PastPoint, Read, ReadTree, Refusal, RefusalKind, Reply,
    Revision,
};

use crate::kinds::Kind;
use crate::kinds::past::branch::{PastBranch, encode_pages};
use crate::kinds::past::change_log::{ChangeLogReader, retried};
use crate::kinds::past::search::{PastError, PastLog};
use crate::kinds::replicated::queries::trees::{past_pages, path_of};
use crate::machine::Store;
use crate::port::kept_log::LogSource;
use crate::port::replay::{Listing, LogReplay, ReplayAnswer, ReplayCache, Viewer};
use crate::port::work::{Task, Work};
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::reads::Reads;

/// The maximum number of replays that a store has handed to the driver. Callers with a scope have as many again.
const REPLAYS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct ChangeLogReads {
    /// `None`: the store has no log.
    pub(super) files: Option<Arc<dyn LogSource>>,
    /// The memory that the limit of the process leaves. `None`: there is no limit.
    spare_bytes: Option<u64>,
    /// For each replay, its caller, and whether its request was cancelled.
    running: BTreeMap<RequestId, (Caller, Arc<AtomicBool>)>,
}

impl ChangeLogReads {
    pub(super) fn cancel(&self, id: RequestId) {
        if let Some((_, is_cancelled)) = self.running.get(&id) {
            is_cancelled.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn finish(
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

    fn begin(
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

impl Store {
    /// Lets a store read its history from the files of its log.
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
        (caller, principal): (&Caller, Option<&Principal>),
        request: ChangeLogRequest,
        out: &mut Outputs,
    ) {
        let store = self.state.address.clone();
        let top = request.pattern.literal_prefix();
        let listing = Listing {
            viewer: Viewer::of(caller, principal, store.store(), &top),
            store,
            request,
        };
        let reader = match self.kind.replica() {
            Some(_) => Err(Refusal::new(
                RefusalKind::Unsupported,
                "a replicated store has no history of revisions: read its history of events instead",
            )),
            None => self.change_log_reader(),
        };
        let incarnation = self.state.revision().incarnation;
        let replay = reader.map(|reader| {
            move |cache: &mut ReplayCache| {
                let page = reader.list(listing, incarnation, cache);
                page.map(ReplayAnswer::Changes)
            }
        });
        self.change_log.begin(id, caller, replay, out);
    }

    pub(super) fn read_past(
        &mut self,
        id: RequestId,
        caller: &Caller,
        read: Read,
        out: &mut Outputs,
    ) {
        let (replication, revision) = (self.state.config.replication.clone(), self.revision());
        let (present, is_strong) = (self.published().clone(), self.kind.strong().is_some());
        let own_caller = caller.clone();
        let replay = move |reader: &ChangeLogReader| {
            let path = path_of(&read).without_query().into_owned();
            let (files, store) = (reader.log.clone(), reader.store.clone());
            let mut log = PastLog::open(files, store, replication.clone(), path.clone())?;
            log.revision_max = reader.revision_max;
            log.memory_bytes_max = reader.memory_bytes_max;
            log.attributions.clone_from(&reader.attributions);
            let point = match read.tree {
                ReadTree::Past(stamp) => Some(stamp.into()),
                ReadTree::Revision(asked) => Some(asked.into()),
                ReadTree::Restorable(point) => point,
                _ => return Ok((revision, encode_pages(&log.last_changes()?)?)),
            };
            if let Some(PastPoint::Revision(asked)) = point
                && asked.number > revision.number
            {
                let message = format!(
                    "the store has no revision {}: its newest is {revision}",
                    asked.number
                );
                return Err(Refusal::new(RefusalKind::Invalid, message));
            }
            let state = log
                .state(point)
                .map_err(|error| refusal_of(error, point, revision))?;
            let pages = match read.tree {
                ReadTree::Restorable(_) => encode_pages(&PastBranch::new(&state, &path, is_strong)),
                _ => {
                    let trees = (&*present, state.tree().snapshot());
                    past_pages(&own_caller, read.clone(), trees, state.revision())
                }
            };
            Ok((state.revision(), pages?))
        };
        let replay = self.change_log_reader().map(|reader| {
            move |_: &mut ReplayCache| {
                let (revision, pages) = retried(|| replay(&reader))?;
                Ok(ReplayAnswer::Pages(revision, pages))
            }
        });
        self.change_log.begin(id, caller, replay, out);
    }

    fn change_log_reader(&self) -> Result<ChangeLogReader, Refusal> {
        let (state, reads) = (&self.state, &self.change_log);
        let Some(log) = reads.files.clone() else {
            let message =
                "the store is kept in memory, so it has no history: give its node a data directory";
            return Err(Refusal::new(RefusalKind::Unsupported, message));
        };
        if !state.was_open {
            return Err(state.unavailable());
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

/// Whether a read of this tree replays the log. A replica builds the tree at a time from its events.
pub(super) fn replays_log(kind: &Kind, tree: &ReadTree) -> bool {
    match tree {
        ReadTree::Past(_) => kind.replica().is_none(),
        _ => tree.is_of_history(),
    }
}

fn refusal_of(error: PastError, point: Option<PastPoint>, present: Revision) -> Refusal {
    let (oldest, message) = match error {
        PastError::Refused(refusal) => return refusal,
        PastError::Gone { oldest: 0 } if point.is_none() => {
            let message = "no state in the history of the store has this path";
            return Refusal::new(RefusalKind::Missing, message);
        }
        PastError::Gone { oldest } => (
            Revision {
                number: oldest,
                ..present
            },
            format!(
                "the history does not have that state: its oldest state is revision {oldest}, and it may have gaps"
            ),
        ),
        PastError::NoRevision { nearest } => (
            nearest,
            format!("the history does not have that revision: the nearest is {nearest}"),
        ),
    };
    Refusal::new(RefusalKind::Compacted { oldest }, message)
}
