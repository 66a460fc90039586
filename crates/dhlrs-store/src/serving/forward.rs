//! Durable forwards: each change below a pattern is sent to another store exactly once, even if a process crashes.
//!
//! A forward is a cursor into the store's own log. The messages for a revision follow from that revision alone. So after a
//! restart the same messages get the same counters in the same session, and the target ignores those that it had. The cursor
//! is logged now and then, which only saves repetitions. The changes after a restart get a new session.

mod bulk;
pub(crate) mod cause;
pub(crate) mod echo;
pub(crate) mod forwarding;
pub(crate) mod publishing;
pub(crate) mod queue;
pub(crate) mod running;
mod succession;
pub(crate) mod translate;

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_bag::Changes;
use dhlrs_feed::StoreId;
use dhlrs_path::{NodeName, StoreAddress};
use dhlrs_wire::{ForwardStatus, PartPhase, Problem, ProblemKind};

use crate::config::{Authority, Config};
use crate::durable::cursor::{ForwardCursor, ForwardId};
use crate::durable::session::SessionId;
use crate::durable::ticket::{Batch, Trees};
use crate::request::ErrandId;
use crate::serving::forward::publishing::Publishing;
use crate::serving::forward::running::Running;
use crate::state::head::Head;

/// The time that a message waits for its answer before it is sent again, in ms.
pub(crate) const FORWARD_TIMEOUT_MS: u64 = 10_000;
/// Answered messages after which the cursor is logged.
pub(crate) const CURSOR_MESSAGES: u64 = 64;

/// The longest time from an answer until the cursor is logged, in ms.
const CURSOR_MS: u64 = 1_000;

/// Derives an id of 16 bytes from a name. Each context gives another id.
pub(crate) fn named(context: &str, name: impl AsRef<[u8]>) -> [u8; 16] {
    let hash = blake3::derive_key(context, name.as_ref());
    let mut id = [0; 16];
    id.copy_from_slice(&hash[..16]);
    id
}

/// The forwards of a store, with the part of their state that is not logged.
#[derive(Debug)]
pub(crate) struct Forwards {
    pub(crate) list: Vec<Running>,
    pub(crate) publishing: Vec<Publishing>,
    pub(crate) errands: BTreeMap<ErrandId, (ForwardId, Errand)>,
    duty: Duty,
    /// The address under which the store sends.
    sender: StoreAddress,
    /// The id of the store. `None`: it is not configured as replicated.
    replica: Option<StoreId>,
    /// Whether the store is a mirror, whose reasons name its original.
    pub(crate) is_mirror: bool,
    has_warned_of_replica: bool,
    pub(crate) log_bytes_max: usize,
}

const NOT_BEGUN: &str = "begins when all members are upgraded, without the changes until then";

/// The part of this process in the forwards and publications of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    /// No other process has these cursors.
    Alone,
    /// It sends, as the leader of a strong store.
    Leads,
    /// It only keeps the revisions behind the cursors of a strong store.
    StandsBy,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Errand {
    Open,
    /// Messages with consecutive counters, in one request.
    Messages {
        session: SessionId,
        first: u64,
        count: u64,
    },
}

impl Forwards {
    pub(crate) fn new(config: &Config, node: NodeName, duty: Duty) -> Self {
        let sender = StoreAddress::new(node, config.name.clone());
        let replica = (config.authority == Some(Authority::Replicated)).then(|| config.store_id());
        let list = config
            .forwards
            .iter()
            .map(|forward| Running::new(sender.clone(), forward, replica))
            .collect();
        Self {
            list,
            publishing: Vec::new(),
            errands: BTreeMap::new(),
            replica,
            duty,
            sender,
            is_mirror: false,
            has_warned_of_replica: false,
            log_bytes_max: config.limits.forward_log_bytes_max,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.list.is_empty() && self.publishing.is_empty()
    }

    /// Queues a revision for each forward and publication that has begun and whose pattern it touches.
    pub(crate) fn take(&mut self, head: &Head, changes: &Arc<Changes>, trees: Option<&Trees>) {
        let Some(Trees {
            before: Some(before),
            after,
        }) = trees
        else {
            return;
        };
        for publishing in &mut self.publishing {
            if self.duty == Duty::StandsBy {
                publishing.follow(head, changes.meta.revision);
            }
            publishing.take(head, changes, (before, after));
            publishing.keep_within(self.log_bytes_max);
        }
        for running in &mut self.list {
            let Some(cursor) = head.forwards.get(&running.id) else {
                running.forget_upto(changes.meta.revision);
                continue;
            };
            // When the log is read again, most of its revisions were answered long ago.
            running.queue.forget_upto(cursor.revision);
            if running.stopped.is_some() || cursor.stopped || !running.concerns(cursor, changes) {
                continue;
            }
            running.queue.push(changes, before, after);
            let is_full = running.queue.bytes() > self.log_bytes_max;
            if is_full && self.duty == Duty::StandsBy {
                running.forget_upto(changes.meta.revision);
            } else if is_full {
                running.stop(format!(
                    "stopped: more than {} bytes of changes waited for {}",
                    self.log_bytes_max, running.forward.to
                ));
            }
        }
    }

    /// The last revision that no forward needs any more, so that the log up to it may go. `None`: all of the log may go. A
    /// cursor that is not on disk yet holds the log too, because counters follow from it.
    pub(crate) fn slowest(&self, cursors: &BTreeMap<ForwardId, ForwardCursor>) -> Option<u64> {
        let waits = |running: &&Running| {
            let idle = running.is_idle();
            let cursor = cursors.get(&running.id);
            let is_on_disk = match (running.progress.as_ref().or(cursor), &running.durable) {
                (Some(own), Some(durable)) => own.place() == durable.place(),
                _ => false,
            };
            running.stopped.is_none() && !(idle && is_on_disk)
        };
        let durable = |running: &Running| running.durable.map_or(0, |cursor| cursor.revision);
        let forwards = self.list.iter().filter(waits).map(durable);
        // A topic does not need its cursor on disk: if the log has lost it, the topic is compared with the tree.
        let topics = self
            .publishing
            .iter()
            .filter_map(Publishing::can_do_without);
        forwards.chain(topics).min()
    }

    /// The cursors for a checkpoint whose last changes are `untold`. Each says up to which revision the forward still needs
    /// the log before the checkpoint.
    pub(crate) fn cursors_for_image(
        &self,
        cursors: &BTreeMap<ForwardId, ForwardCursor>,
        untold: &[Batch],
    ) -> BTreeMap<ForwardId, ForwardCursor> {
        let mut kept = cursors.clone();
        for running in &self.list {
            if let Some(cursor) = kept.get_mut(&running.id) {
                cursor.needs_older = running.needs_older(cursor, untold);
            }
        }
        kept
    }

    /// Starts the queues of publications at this revision, from which the log is read.
    pub(crate) fn begin_history(&mut self, revision: u64) {
        for publishing in &mut self.publishing {
            publishing.begin_history(revision);
        }
    }

    /// Clears all queues because the log was invalid. It will be read from its beginning again.
    pub(crate) fn forget_queues(&mut self) {
        for running in &mut self.list {
            running.queue.clear();
        }
        self.publishing
            .iter_mut()
            .for_each(Publishing::forget_queue);
    }

    /// Notes the cursors in the ticket that is on its way to the disk.
    pub(crate) fn note_sealed(&mut self, cursors: &BTreeMap<ForwardId, ForwardCursor>) {
        for running in &mut self.list {
            if let Some(cursor) = cursors.get(&running.id) {
                running.sealed = Some(*cursor);
            }
        }
    }

    /// Notes that the last sealed ticket is on disk, with its cursors.
    pub(crate) fn note_released(&mut self) {
        for running in &mut self.list {
            running.durable = running.sealed;
        }
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        let forwards = self.list.iter();
        let forwards = forwards.flat_map(|running| [running.retry_at_ms, running.log_at_ms]);
        let topics = self.publishing.iter().map(Publishing::next_wake_ms);
        forwards.chain(topics).flatten().min()
    }

    /// The phase of each forward. Adds a problem for each that does not run.
    pub(crate) fn report(
        &self,
        cursors: &BTreeMap<ForwardId, ForwardCursor>,
        problems: &mut Vec<Problem>,
    ) -> Vec<PartPhase> {
        let report = |running: &Running| {
            let was_stopped = cursors
                .get(&running.id)
                .is_some_and(|cursor| cursor.stopped);
            let stopped = running
                .stopped
                .as_deref()
                .or(was_stopped.then_some("stopped"));
            let (phase, kind, why) = match (stopped, &running.failure) {
                (Some(why), _) => (
                    PartPhase::Stopped,
                    ProblemKind::ForwardStopped,
                    why.to_owned(),
                ),
                (None, Some(refusal)) => (
                    PartPhase::Waiting,
                    ProblemKind::ForwardWaiting,
                    refusal.to_string(),
                ),
                (None, None) if self.duty == Duty::Leads && !cursors.contains_key(&running.id) => (
                    PartPhase::Waiting,
                    ProblemKind::ForwardWaiting,
                    NOT_BEGUN.to_owned(),
                ),
                (None, None) => return PartPhase::Running,
            };
            let (pattern, target) = (&running.forward.pattern, running.forward.to.store());
            problems.push(Problem::new(kind, format!("{pattern} -> {target}: {why}")));
            phase
        };
        self.list.iter().map(report).collect()
    }

    pub(crate) fn status(
        &self,
        cursors: &BTreeMap<ForwardId, ForwardCursor>,
    ) -> Vec<ForwardStatus> {
        let status = |running: &Running| {
            let cursor = running
                .progress
                .as_ref()
                .or_else(|| cursors.get(&running.id));
            ForwardStatus {
                pattern: running.forward.pattern.to_string(),
                store: running.forward.to.store().clone(),
                revision: cursor.map_or(0, |cursor| cursor.revision),
                refused: cursor.map_or(0, |cursor| cursor.refused),
                state: match &running.stopped {
                    Some(why) => why.clone(),
                    None if cursor.is_some_and(|cursor| cursor.stopped) => "stopped".to_owned(),
                    None if running.failure.is_some() => "waiting for the target".to_owned(),
                    None if self.duty == Duty::StandsBy => "standing by for the leader".to_owned(),
                    None if self.duty == Duty::Leads && cursor.is_none() => NOT_BEGUN.to_owned(),
                    None => "running".to_owned(),
                },
            }
        };
        self.list.iter().map(status).collect()
    }
}
