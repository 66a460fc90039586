//! The queue of a replica's long reads.
//!
//! Indexes of the history would make these reads short, but every write would pay for them. A read that has begun runs
//! to its end, and a shutdown waits for it.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_store_core::request::{Caller, KindRequest, RequestId};
use dhlrs_wire::{Refusal, RefusalKind, Revision};

/// The maximum number of queued long reads per store. Callers with a scope have as many again.
const LONG_READS_WAITING_MAX: usize = 4_096;

/// A kind of long read. Only one read of each kind runs at a time. This bounds memory use, and reading a past tree does
/// not delay a status request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Hash,
    History,
    Attributions,
    Past,
    Conflicts,
    View,
    Checkpoint,
}

#[derive(Debug, Default)]
pub(crate) struct Lanes {
    running: BTreeMap<Lane, Running>,
    /// The queued reads, which hold no snapshots yet. The engine cancels each read at its timeout.
    waiting: VecDeque<(Lane, QueuedRequest)>,
}

#[derive(Debug)]
pub(crate) struct QueuedRequest {
    pub(crate) id: RequestId,
    pub(crate) caller: Caller,
    pub(crate) request: KindRequest,
}

#[derive(Debug)]
pub(super) struct Running {
    pub(super) id: RequestId,
    pub(super) caller: Caller,
    pub(super) revision: Revision,
    /// Whether the log has been reread since the snapshot was taken. If so, the snapshot may contain events that never
    /// reached the disk.
    pub(super) is_outdated: bool,
}

impl Lanes {
    pub(super) fn is_busy(&self, lane: Lane) -> bool {
        self.running.contains_key(&lane)
    }

    pub(super) fn wait(&mut self, lane: Lane, queued: QueuedRequest) -> Result<(), Refusal> {
        let alike = |(_, other): &&(Lane, QueuedRequest)| {
            other.caller.is_scoped() == queued.caller.is_scoped()
        };
        if self.waiting.iter().filter(alike).count() >= LONG_READS_WAITING_MAX {
            return Err(crowded());
        }
        self.waiting.push_back((lane, queued));
        Ok(())
    }

    pub(super) fn begin(&mut self, lane: Lane, running: Running) {
        self.running.insert(lane, running);
    }

    pub(super) fn end(&mut self, id: RequestId) -> Option<Running> {
        let mut ended = self.running.extract_if(.., |_, running| running.id == id);
        ended.next().map(|(_, running)| running)
    }

    /// Removes and returns the oldest waiting read for which no read of the same kind is running. Callers with a scope
    /// come last, so that they cannot starve an admin.
    pub(super) fn take_ready(&mut self) -> Option<QueuedRequest> {
        let waiting = self.waiting.iter().enumerate();
        let (at, _) = waiting
            .filter(|(_, (lane, _))| !self.is_busy(*lane))
            .min_by_key(|(_, (_, queued))| queued.caller.is_scoped())?;
        self.waiting.remove(at).map(|(_, queued)| queued)
    }

    pub(crate) fn cancel(&mut self, id: RequestId) {
        self.waiting.retain(|(_, queued)| queued.id != id);
    }

    pub(crate) fn outdate_running(&mut self) {
        for running in self.running.values_mut() {
            running.is_outdated = true;
        }
    }
}

fn crowded() -> Refusal {
    Refusal::new(
        RefusalKind::Overloaded,
        "too many long reads are waiting for this store: try again later",
    )
}
