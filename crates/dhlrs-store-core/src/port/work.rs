//! Computations that would delay the requests of a store for too long.

use dhlrs_bag::{Label, Value};
use dhlrs_path::Path;
use dhlrs_wire::{Note, ReadRow, Refusal};

use crate::port::replay::{LogReplay, ReplayAnswer, ReplayCache};
use crate::port::spool::{SpoolJob, SpoolResult};
use crate::request::RequestId;

#[cfg(feature = "replicated")]
use crate::durable::compaction_checkpoint::NextCompaction;
#[cfg(feature = "replicated")]
use crate::port::long_read::{Computed, LongRead};

/// A computation that may take many seconds. It does no IO, except through a spool or a source that the driver has
/// supplied.
#[derive(Debug)]
pub struct Work(pub Task);

#[derive(Debug)]
pub enum Task {
    /// Compute the checkpoint of the compaction point.
    #[cfg(feature = "replicated")]
    Try(Box<NextCompaction>),
    /// Free the history that only the trial of the compaction point still holds.
    #[cfg(feature = "replicated")]
    Free(Box<NextCompaction>),
    Search(Box<Job>),
    Spool(Box<SpoolJob>),
    #[cfg(feature = "replicated")]
    Read(RequestId, LongRead),
    Replay(RequestId, Box<LogReplay>),
}

/// The result of a [`Work`], for [`Input::Worked`](crate::port::Input::Worked).
#[derive(Debug)]
pub struct Worked(pub Done);

#[derive(Debug)]
pub enum Done {
    #[cfg(feature = "replicated")]
    Tried(Box<NextCompaction>),
    Searched(Box<Finished>),
    Spooled(Box<SpoolResult>),
    #[cfg(feature = "replicated")]
    Read(RequestId, Box<Result<Computed, Refusal>>),
    Replayed(RequestId, Box<Result<ReplayAnswer, Refusal>>),
}

impl Work {
    /// Whether this work only answers a request. If so, a driver may drop the work at shutdown.
    #[must_use]
    pub const fn is_read(&self) -> bool {
        match self.0 {
            Task::Search(_) | Task::Replay(..) => true,
            #[cfg(feature = "replicated")]
            Task::Read(..) => true,
            _ => false,
        }
    }

    /// Whether this work builds a tree from the log. A driver runs such work one at a time, with one cache.
    #[must_use]
    pub const fn is_replay(&self) -> bool {
        matches!(self.0, Task::Replay(..))
    }

    /// Whether this is a replay for a caller with a scope. Other replays must not wait for it.
    #[must_use]
    pub fn is_scoped_replay(&self) -> bool {
        matches!(&self.0, Task::Replay(_, replay) if replay.is_scoped)
    }

    /// Runs the computation. Returns `None` if the store needs no result.
    #[must_use]
    pub fn run(self) -> Option<Worked> {
        self.run_with(&mut ReplayCache::default())
    }

    pub fn run_with(self, cache: &mut ReplayCache) -> Option<Worked> {
        match self.0 {
            Task::Replay(id, replay) => {
                Some(Worked(Done::Replayed(id, Box::new((replay.run)(cache)))))
            }
            #[cfg(feature = "replicated")]
            Task::Try(mut mark) => {
                mark.try_out();
                Some(Worked(Done::Tried(mark)))
            }
            Task::Search(job) => Some(Worked(Done::Searched(Box::new(job.run())))),
            Task::Spool(job) => Some(Worked(Done::Spooled(Box::new(job.run())))),
            #[cfg(feature = "replicated")]
            Task::Read(id, read) => Some(Worked(Done::Read(id, Box::new(read.run())))),
            #[cfg(feature = "replicated")]
            Task::Free(mark) => {
                drop(mark);
                None
            }
        }
    }
}

/// A search, with all data that it needs.
pub struct Job {
    pub id: RequestId,
    pub search: Box<dyn FnOnce() -> Result<Outcome, Refusal> + Send + Sync>,
}

#[derive(Debug)]
pub struct Finished {
    pub id: RequestId,
    pub result: Result<Outcome, Refusal>,
}

#[derive(Debug)]
pub struct Outcome {
    pub pages: Vec<Vec<ReadRow>>,
    pub json_rows: Vec<u8>,
    pub count: Option<u64>,
    pub after: Option<String>,
    pub notes: Vec<Note>,
    pub has_records: bool,
    pub extent: Extent,
    /// A field whose index would have helped. `None`: there is no such field, or the search was fast.
    pub unindexed_field: Option<String>,
}

/// Where a search result ends within the sequence of all matches.
#[derive(Debug)]
pub enum Extent {
    /// The first match after the result, and its sort values.
    Before(Path<'static>, Vec<Value>),
    /// No match follows the result. These are the result's labels.
    All(Vec<Label>),
}

impl std::fmt::Debug for Job {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Job").field(&self.id).finish()
    }
}

impl Job {
    fn run(self) -> Finished {
        Finished {
            id: self.id,
            result: (self.search)(),
        }
    }
}
