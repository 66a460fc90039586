//! Decides when a checkpoint is due and when the log before it may be deleted, and tracks the requests that wait for a
//! checkpoint. The module `image` defines a checkpoint's content.

use dhlrs_wire::{Answer, Refusal, RefusalKind, Reply};

use crate::config::Config;
use crate::durable::image::ImageBytes;
use crate::durable::ticket::Tickets;
use crate::request::RequestId;

/// A replica's checkpoint is worth its cost when 1/N of the history is new.
const NEW_HISTORY_SHARE: usize = 8;
/// A checkpoint waits until the log has grown by 1/N of the previous checkpoint's size.
const NEW_LOG_SHARE: usize = 2;
/// A checkpoint of at most this many bytes is always worth its cost.
const CHEAP_IMAGE_BYTES: usize = 1 << 20;

/// Checkpoint scheduling state: the log's growth since the last checkpoint, and the requests that wait for the next
/// checkpoint.
#[derive(Debug, Default)]
pub(crate) struct Checkpointing {
    pub(crate) bytes_since: usize,
    pub(crate) changes_since: usize,
    /// The bytes of history in the last checkpoint that this process wrote or started from.
    pub(crate) history_bytes: usize,
    /// The size of the last checkpoint that this process wrote or started from.
    pub(crate) image_bytes: ImageBytes,
    pub(crate) under_way: bool,
    /// Whether the last checkpoint could not be written.
    pub(crate) has_failed: bool,
    /// The revision of the newest checkpoint, while an older checkpoint is also kept. `None`: there is at most one
    /// checkpoint.
    pub(crate) newest: Option<u64>,
    /// Whether an earlier process has written the checkpoint `newest`.
    pub(crate) is_inherited: bool,
    /// Requests that wait for the next checkpoint.
    pub(crate) asked: Vec<RequestId>,
}

impl Checkpointing {
    /// Whether a checkpoint is due. A waiting request makes a checkpoint due. Otherwise the log must have grown by at
    /// least the size of the replay window, and by at least a fraction of the store's size.
    ///
    /// The checkpoint's content (its image) is captured when a commit group is sealed, because the newest tree (head)
    /// then ends exactly with that group. The image is written once the group is on disk. `history_bytes` is the size
    /// of the history that a checkpoint would contain in addition to the tree.
    pub(crate) fn is_due(&self, config: &Config, history_bytes: usize) -> bool {
        let much = self.bytes_since >= config.limits.window_bytes_max
            || self.changes_since >= config.limits.window_changes_max;
        // Each checkpoint of a replica rewrites its history. Waiting until a fixed fraction is new keeps the total cost
        // linear.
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
        // There are at most two checkpoints. The older one stays as long as the replay window needs it.
        config.logged
            && (much && is_worth_it || !self.asked.is_empty())
            && self.newest.is_none()
            && !self.under_way
    }

    /// Records that an image was taken.
    pub(crate) fn begin(&mut self, history_bytes: usize) {
        self.under_way = true;
        self.bytes_since = 0;
        self.changes_since = 0;
        self.history_bytes = history_bytes;
    }

    /// Handles a request for a checkpoint while head is at `revision`. Returns its answer. `None`: the request waits for the
    /// next checkpoint.
    pub(crate) fn ask(&mut self, config: &Config, id: RequestId, revision: u64) -> Option<Answer> {
        if !config.logged {
            let message = "the store is kept in memory: its node needs a data directory";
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
            return Some(Ok(Reply::Done));
        }
        let message = format!(
            "there is a checkpoint of revision {newest}, and no newer one can be written yet: the store still keeps \
             earlier changes for resuming watches and for forwards. Try again after more writes, or after a restart"
        );
        Some(Err(Refusal::new(RefusalKind::Overloaded, message)))
    }

    /// Ends the attempt to write a checkpoint, and answers the requests that waited for it.
    pub(crate) fn finish(&mut self, is_written: bool, tickets: &mut Tickets) {
        self.has_failed = !is_written;
        self.under_way = false;
        let answer = match is_written {
            true => Ok(Reply::Done),
            false => {
                // The next checkpoint is due when the log has grown by the same threshold again.
                self.newest = None;
                let message = "the checkpoint could not be written, and the previous one stays in use: the node's \
                               log has the reason";
                Err(Refusal::new(RefusalKind::Unavailable, message))
            }
        };
        for id in std::mem::take(&mut self.asked) {
            tickets.answer(id, answer.clone());
        }
    }

    /// Returns whether the older checkpoint and its log may be pruned now. `is_needed` receives the revision of the
    /// newest checkpoint, and prevents pruning by returning `true`.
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
