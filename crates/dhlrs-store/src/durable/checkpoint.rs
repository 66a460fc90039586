//! When a checkpoint is due, which requests wait for one, and when the log before it may go. The module `image` has its
//! content.

use dhlrs_wire::{AnyAnswer, AnyReply, Refusal, RefusalKind};

use crate::config::Config;
use crate::durable::image::ImageBytes;
use crate::durable::ticket::Tickets;
use crate::request::RequestId;

/// A checkpoint of a replica is worth its cost when one part in so many of the history is new.
const NEW_HISTORY_SHARE: usize = 8;
/// A checkpoint waits until the log has grown by one part in so many of the last one's size.
const NEW_LOG_SHARE: usize = 2;
/// A checkpoint of up to so many bytes is always worth its cost.
const CHEAP_IMAGE_BYTES: usize = 1 << 20;

/// The state of checkpoints: the log since the last one, and the requests that wait for the next.
#[derive(Debug, Default)]
pub(crate) struct Checkpointing {
    pub(crate) bytes_since: usize,
    pub(crate) changes_since: usize,
    /// The bytes of history in the last checkpoint that this process took, or began at.
    pub(crate) history_bytes: usize,
    /// The size of the last checkpoint that this process took, or began at.
    pub(crate) image_bytes: ImageBytes,
    pub(crate) under_way: bool,
    /// Whether the last checkpoint could not be written.
    pub(crate) has_failed: bool,
    /// The revision of the newest checkpoint, while an older one is kept beside it. `None`: there is at most one.
    pub(crate) newest: Option<u64>,
    /// Whether an earlier process has written the checkpoint `newest`.
    pub(crate) is_inherited: bool,
    /// Requests that wait for the next checkpoint.
    pub(crate) asked: Vec<RequestId>,
}

impl Checkpointing {
    /// Whether a checkpoint is due: the log has grown by as much as the window holds and by a share of the store, or a
    /// request waits for one.
    ///
    /// The image is taken while a ticket is sealed, because head is then exactly the state after the ticket. It is written
    /// once the ticket is on disk. `history_bytes` is the history that a checkpoint would hold beside the tree.
    pub(crate) fn is_due(&self, config: &Config, history_bytes: usize) -> bool {
        let much = self.bytes_since >= config.limits.window_bytes_max
            || self.changes_since >= config.limits.window_changes_max;
        // Each checkpoint of a replica repeats its history. Waiting for a share of new history keeps the sum linear.
        let new_bytes = history_bytes.saturating_sub(self.history_bytes);
        let image_bytes = self.image_bytes.get();
        let is_worth_it = match history_bytes {
            0 => {
                image_bytes <= CHEAP_IMAGE_BYTES || self.bytes_since >= image_bytes / NEW_LOG_SHARE
            }
            _ => {
                self.bytes_since >= history_bytes || new_bytes >= history_bytes / NEW_HISTORY_SHARE
            }
        };
        // There are at most two checkpoints. The older one stays as long as the window needs it.
        config.logged
            && (much && is_worth_it || !self.asked.is_empty())
            && self.newest.is_none()
            && !self.under_way
    }

    /// Notes that an image was taken.
    pub(crate) fn begin(&mut self, history_bytes: usize) {
        self.under_way = true;
        self.bytes_since = 0;
        self.changes_since = 0;
        self.history_bytes = history_bytes;
    }

    /// Handles a request for a checkpoint while head is at `revision`. Returns its answer. `None`: the request waits for the
    /// next checkpoint.
    pub(crate) fn ask(
        &mut self,
        config: &Config,
        id: RequestId,
        revision: u64,
    ) -> Option<AnyAnswer> {
        if !config.logged {
            let message = "the store is kept in memory: start its node with --data DIR";
            return Some(Err(Refusal::new(RefusalKind::Invalid, message)));
        }
        if std::mem::take(&mut self.is_inherited) {
            self.newest = None;
        }
        let Some(newest) = self.newest.filter(|_| !self.under_way) else {
            self.asked.push(id);
            return None;
        };
        if newest == revision {
            return Some(Ok(AnyReply::Done));
        }
        let message = format!(
            "there is a checkpoint of revision {newest}, and the store still keeps earlier changes, for watches that \
             resume and for forwards: the next checkpoint can be written when further writes have replaced these \
             changes, or after a restart"
        );
        Some(Err(Refusal::new(RefusalKind::Overloaded, message)))
    }

    /// Ends the attempt to write a checkpoint, and answers the requests that waited for it.
    pub(crate) fn finish(&mut self, is_written: bool, tickets: &mut Tickets) {
        self.has_failed = !is_written;
        self.under_way = false;
        let answer = match is_written {
            true => Ok(AnyReply::Done),
            false => {
                // The next checkpoint is due when the log has grown by as much again.
                self.newest = None;
                let message = "the checkpoint was not written, and the previous one stays in use: the node's log has \
                               the reason";
                Err(Refusal::new(RefusalKind::Unavailable, message))
            }
        };
        for id in std::mem::take(&mut self.asked) {
            tickets.answer(id, answer.clone());
        }
    }

    /// Gives up the older checkpoint if there is one, and `is_needed` is false for the revision of the newer one. Returns
    /// whether the log may be pruned now.
    pub(crate) fn prune(&mut self, is_needed: impl FnOnce(u64) -> bool) -> bool {
        if self.under_way || self.newest.is_none_or(is_needed) {
            return false;
        }
        self.newest = None;
        self.is_inherited = false;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_store_waits_until_its_log_has_half_its_size() {
        let mut config = Config::new("a/b".parse().unwrap(), "s".parse().unwrap(), [0; 32]);
        config.logged = true;
        let is_due = |image_bytes, bytes_since| {
            let state = Checkpointing {
                bytes_since,
                changes_since: config.limits.window_changes_max,
                ..Checkpointing::default()
            };
            state.image_bytes.add(image_bytes);
            state.is_due(&config, 0)
        };
        assert!(is_due(CHEAP_IMAGE_BYTES, 1));
        assert!(!is_due(30 << 20, 14 << 20));
        assert!(is_due(30 << 20, 15 << 20));
    }
}
