//! Decides when a checkpoint is due and when the log before it may be deleted, and tracks the requests that wait for a
//! checkpoint. The module `image` defines a checkpoint's content.
//!
//! *Routine* checkpoints follow the growth of the log, and determine how far it reaches back. An *extra* checkpoint only
//! shortens the next start.
//!
//! If extra checkpoints pruned the log too, each restart would shorten the history.

use dhlrs_wire::{Answer, Refusal, RefusalKind, Reply};
use serde::{Deserialize, Serialize};

use crate::config::Config;
use crate::durable::commit_group::CommitGroups;
use crate::durable::image::ImageBytes;
use crate::request::RequestId;

/// A replica's checkpoint is worth its cost when 1/N of the history is new.
const NEW_HISTORY_SHARE: usize = 8;
/// A checkpoint waits until the log has grown by 1/N of the previous checkpoint's size.
const NEW_LOG_SHARE: usize = 2;
/// A checkpoint of at most this many bytes is always worth its cost.
const CHEAP_IMAGE_BYTES: usize = 1 << 20;
/// A start replays this many bytes of log in about 0.1 s. A shorter log gets no checkpoint at a stop.
const STOP_REPLAY_BYTES_MIN: usize = 1 << 20;
/// A stop also needs a log of 1/N of the last checkpoint's size. A byte of log takes about ten times as long to read as a
/// byte of a checkpoint.
const STOP_REPLAY_SHARE: usize = 32;
/// A compaction needs N times as much to replay as a stop, because compactions are frequent.
const COMPACTION_REPLAY_FACTOR: usize = 4;

/// The growth of the log since the last routine checkpoint.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Schedule {
    pub bytes_since: usize,
    pub changes_since: usize,
    /// The bytes of history in the last routine checkpoint.
    pub history_bytes: usize,
    /// The revision of the newest routine checkpoint, while the log before it may still exist. `None`: that log is pruned.
    pub newest: Option<u64>,
}

/// Checkpoint scheduling state.
#[derive(Debug, Default)]
pub struct Checkpointing {
    pub schedule: Schedule,
    /// The size of the last checkpoint that this process wrote or started from.
    pub image_bytes: ImageBytes,
    /// The work of the next start beyond its checkpoint: the bytes of the log, and of the history that it compacts.
    pub replay_bytes: usize,
    /// A replica's newest compaction point and the bytes of its history, as last noted.
    pub history: (u64, usize),
    pub under_way: Option<Attempt>,
    /// Whether the last checkpoint could not be written.
    pub has_failed: bool,
    /// Whether the next commit group gets a checkpoint to shorten the next start.
    pub is_wanted: bool,
    /// Whether the node stops. No time passes for the store then: a holder can no longer renew its entry.
    pub is_stopping: bool,
    /// Whether the store has decided on a checkpoint for its stop.
    pub is_stop_decided: bool,
    /// The revision up to which the rules of other stores need no replay. `None`: it is unknown.
    pub read_upto: Option<u64>,
    /// Requests that wait for the next checkpoint.
    pub asked: Vec<RequestId>,
}

/// A checkpoint that was taken, and is not on disk yet.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    pub is_routine: bool,
    /// Whether a caller, a compaction or a stop wants the next start to begin here.
    pub is_wanted: bool,
    /// The part of [`Checkpointing::replay_bytes`] that the checkpoint saves.
    pub saved_bytes: usize,
}

impl Checkpointing {
    /// Whether a checkpoint is due.
    ///
    /// The checkpoint's content (its image) is captured when a commit group is sealed, because the newest tree (head)
    /// then ends exactly with that group. The image is written once the group is on disk. `history_bytes` is the size
    /// of the history that a checkpoint would contain in addition to the tree.
    pub fn is_due(&self, config: &Config, history_bytes: usize) -> bool {
        config.logged
            && self.under_way.is_none()
            && (self.is_wanted
                || !self.asked.is_empty()
                || self.is_routine_due(config, history_bytes))
    }

    /// A waiting request makes a routine checkpoint due. Otherwise the log must have grown by at least the size of the
    /// replay window, and by at least a fraction of the store's size.
    fn is_routine_due(&self, config: &Config, history_bytes: usize) -> bool {
        let Schedule {
            bytes_since,
            changes_since,
            ..
        } = self.schedule;
        let much = bytes_since >= config.limits.window_bytes_max
            || changes_since >= config.limits.window_changes_max;
        // Each checkpoint of a replica rewrites its history. Waiting until a fixed fraction is new keeps the total cost
        // linear.
        let new_bytes = history_bytes.saturating_sub(self.schedule.history_bytes);
        let image_bytes = self.image_bytes.get();
        let is_worth_it = match history_bytes {
            0 => image_bytes <= CHEAP_IMAGE_BYTES || bytes_since >= image_bytes / NEW_LOG_SHARE,
            _ => bytes_since >= history_bytes || new_bytes >= history_bytes / NEW_HISTORY_SHARE,
        };
        // There are at most two routine checkpoints. The older one stays as long as the history needs it.
        (much && is_worth_it || !self.asked.is_empty()) && self.schedule.newest.is_none()
    }

    /// Whether a checkpoint at a stop would shorten the next start noticeably.
    pub fn shortens_start(&self) -> bool {
        self.replay_bytes >= self.stop_replay_bytes_min()
    }

    /// Notes a checkpoint that is not self-contained. It may replace the one from which the next start would have begun.
    pub fn note_partial(&mut self) {
        self.replay_bytes = self.replay_bytes.max(self.image_bytes.get());
    }

    fn stop_replay_bytes_min(&self) -> usize {
        STOP_REPLAY_BYTES_MIN.max(self.image_bytes.get() / STOP_REPLAY_SHARE)
    }

    /// Notes a replica's newest compaction point and the bytes of its history. Returns whether the point is new, and
    /// worth a checkpoint.
    pub fn note_history(&mut self, history: (u64, usize)) -> bool {
        let (mark, bytes) = std::mem::replace(&mut self.history, history);
        if mark == history.0 {
            return false;
        }
        self.replay_bytes = self.replay_bytes.saturating_add(bytes.max(history.1));
        self.replay_bytes / COMPACTION_REPLAY_FACTOR >= self.stop_replay_bytes_min()
    }

    /// Counts bytes that were appended to the log.
    pub const fn note_logged(&mut self, bytes: usize) {
        self.schedule.bytes_since = self.schedule.bytes_since.saturating_add(bytes);
        self.replay_bytes = self.replay_bytes.saturating_add(bytes);
    }

    /// Records that an image was taken.
    pub fn begin(&mut self, config: &Config, history_bytes: usize) {
        let is_routine = self.is_routine_due(config, history_bytes);
        if is_routine {
            self.schedule = Schedule {
                history_bytes,
                ..Schedule::default()
            };
        }
        self.under_way = Some(Attempt {
            is_routine,
            is_wanted: std::mem::take(&mut self.is_wanted) || !self.asked.is_empty(),
            saved_bytes: 0,
        });
    }

    /// Handles a request for a checkpoint while head is at `revision`. Returns its answer. `None`: the request waits for the
    /// next checkpoint.
    pub fn ask(&mut self, config: &Config, id: RequestId, revision: u64) -> Option<Answer> {
        if !config.logged {
            let message = "the store is kept in memory: its node needs a data directory";
            return Some(Err(Refusal::new(RefusalKind::Invalid, message)));
        }
        if self.under_way.is_none()
            && self.schedule.newest == Some(revision)
            && !self.shortens_start()
        {
            return Some(Ok(Reply::Done));
        }
        self.asked.push(id);
        None
    }

    /// Ends the attempt to write a checkpoint, and answers the requests that waited for it.
    pub fn finish(&mut self, is_written: bool, commit_groups: &mut CommitGroups) {
        self.has_failed = !is_written;
        let attempt = self.under_way.take();
        let answer = if is_written {
            let saved_bytes = attempt.map_or(0, |attempt| attempt.saved_bytes);
            self.replay_bytes = self.replay_bytes.saturating_sub(saved_bytes);
            Ok(Reply::Done)
        } else {
            // The next routine checkpoint is due when the log has grown by the same threshold again.
            if attempt.is_none_or(|attempt| attempt.is_routine) {
                self.schedule.newest = None;
            }
            let message = "the checkpoint could not be written, and the previous one stays in use: the node's log has \
                           the reason";
            Err(Refusal::new(RefusalKind::Unavailable, message))
        };
        for id in std::mem::take(&mut self.asked) {
            commit_groups.answer(id, answer.clone());
        }
    }

    /// Returns whether the older routine checkpoint and its log may be pruned now. `is_needed` receives the revision of
    /// the newest routine checkpoint, and prevents pruning by returning `true`.
    pub fn prune(&mut self, is_needed: impl FnOnce(u64) -> bool) -> bool {
        if self.under_way.is_some() || self.schedule.newest.is_none_or(is_needed) {
            return false;
        }
        self.schedule.newest = None;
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
                schedule: Schedule {
                    bytes_since,
                    changes_since: config.limits.window_changes_max,
                    ..Schedule::default()
                },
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
