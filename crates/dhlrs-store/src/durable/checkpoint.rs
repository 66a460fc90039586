//! When a checkpoint is due, which requests wait for one, and when the log before it may go. The module `image` has its
//! content.

use dhlrs_wire::{Refusal, RefusalKind, Reply};

use crate::durable::record::Record;
use crate::machine::Store;
use crate::port::extended::Outputs;
use crate::port::{Output, RequestId};
use crate::state::Core;

/// A checkpoint of a replica is worth its cost when one part in so many of the history is new.
const NEW_HISTORY_SHARE: usize = 8;

/// The state of checkpoints: the log since the last one, and the requests that wait for the next.
#[derive(Debug, Default)]
pub(crate) struct Checkpointing {
    pub(crate) bytes_since: usize,
    pub(crate) changes_since: usize,
    /// The bytes of history in the last checkpoint that this process took, or began at.
    pub(crate) history_bytes: usize,
    pub(crate) under_way: bool,
    /// The revision of the newest checkpoint, while an older one is kept beside it. `None`: there is at most one.
    pub(crate) newest: Option<u64>,
    /// Whether an earlier process has written the checkpoint `newest`.
    pub(crate) is_inherited: bool,
    /// Requests that wait for the next checkpoint.
    pub(crate) asked: Vec<RequestId>,
}

impl Store {
    /// Whether a checkpoint is due: the log has grown by as much as the window holds, or a request waits for one. The image
    /// is taken while a ticket is sealed, because head is then exactly the state after the ticket. It is written once the
    /// ticket is on disk.
    pub(crate) fn checkpoint_is_due(&self) -> bool {
        let Core {
            config, checkpoint, ..
        } = &self.core;
        let much = checkpoint.bytes_since >= config.limits.window_bytes_max
            || checkpoint.changes_since >= config.limits.window_changes_max;
        // Each checkpoint of a replica repeats its history. Waiting for a share of new history keeps the sum linear.
        let history_bytes = self.authority.history_bytes();
        let new_bytes = history_bytes.saturating_sub(checkpoint.history_bytes);
        let is_worth_it = checkpoint.bytes_since >= history_bytes
            || new_bytes >= history_bytes / NEW_HISTORY_SHARE;
        // There are at most two checkpoints. The older one stays as long as the window needs it.
        config.logged
            && (much && is_worth_it || !checkpoint.asked.is_empty())
            && checkpoint.newest.is_none()
            && !checkpoint.under_way
    }
}

impl Core {
    /// Handles a request for a checkpoint. The answer comes when one is on disk.
    pub(crate) fn checkpoint_now(&mut self, id: RequestId, out: &mut Outputs) {
        if !self.takes_more(id, out) {
            return;
        }
        if !self.config.logged {
            let message = "the store is kept in memory: start its node with --data DIR";
            let refusal = Refusal::new(RefusalKind::Invalid, message);
            return self.tickets.answer(id, Err(refusal));
        }
        if std::mem::take(&mut self.checkpoint.is_inherited) {
            self.checkpoint.newest = None;
        }
        match self
            .checkpoint
            .newest
            .filter(|_| !self.checkpoint.under_way)
        {
            Some(newest) if newest == self.head.revision => {
                self.tickets.answer(id, Ok(Reply::Done));
            }
            Some(newest) => {
                let message = format!(
                    "there is a checkpoint of revision {newest}, and the store still keeps earlier changes, for watches \
                     that resume and for forwards: the next checkpoint can be written when further writes have \
                     replaced these changes, or after a restart"
                );
                let refusal = Refusal::new(RefusalKind::Overloaded, message);
                self.tickets.answer(id, Err(refusal));
            }
            None => {
                // A checkpoint is taken only with a ticket that goes to disk, so the ticket needs a record.
                self.log(&Record::Materialised(Vec::new()));
                self.checkpoint.asked.push(id);
            }
        }
    }

    pub(crate) fn checkpointed(&mut self, is_written: bool, out: &mut Outputs) {
        self.checkpoint.under_way = false;
        let answer = match is_written {
            true => Ok(Reply::Done),
            false => {
                // The next checkpoint is due when the log has grown by as much again.
                self.checkpoint.newest = None;
                let message = "the checkpoint was not written, and the previous one stays in use: the node's log has \
                               the reason";
                Err(Refusal::new(RefusalKind::Unavailable, message))
            }
        };
        for id in std::mem::take(&mut self.checkpoint.asked) {
            self.tickets.answer(id, answer.clone());
        }
        self.prune_if_possible(out);
    }

    /// Drops the older checkpoint if it is no longer needed. A restart needs it to refill the window, until the window has
    /// moved past the newer one. A forward needs it while it still has to send changes from between the two.
    pub(crate) fn prune_if_possible(&mut self, out: &mut Outputs) {
        if self.checkpoint.under_way {
            return;
        }
        if let Some(revision) = self.checkpoint.newest
            && self.watches.oldest() > revision
            && self
                .forwards
                .slowest(&self.head.forwards)
                .is_none_or(|slowest| slowest >= revision)
        {
            self.checkpoint.newest = None;
            self.checkpoint.is_inherited = false;
            out.push(Output::Prune);
        }
    }
}
