//! Takes checkpoints from which the next start can begin, and prunes the log.

use dhlrs_store_core::durable::image::Image;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::state::State;

use crate::kinds::Kind;
use crate::machine::writing::forwarding_of;
use crate::serving::Serving;

/// Decides which checkpoints a store writes and keeps.
pub(crate) struct Checkpointer<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) serving: &'a mut Serving,
    pub(crate) kind: &'a Kind,
}

impl Checkpointer<'_> {
    pub(crate) fn prepare_stop(&mut self, is_processed: bool) -> bool {
        self.state.checkpoint.is_stopping = true;
        if !self.state.is_open() || !self.state.config.logged || self.kind.strong().is_some() {
            return false;
        }
        if self.state.checkpoint.under_way.is_some() {
            return true;
        }
        if !self.state.checkpoint.is_stop_decided {
            if !self.state.checkpoint.shortens_start()
                || forwarding_of(self.state, self.serving, self.kind).has_spared()
            {
                return false;
            }
            let revision = self.state.published.revision;
            if self.state.head.revision != revision {
                return true;
            }
            self.serving.forwards.cut_at(revision);
            if self.serving.forwards.is_spooling() {
                return true;
            }
            // A rule store keeps its earlier states only in the log, and its readers may need them.
            let is_processed = is_processed && !self.kind.has_rules();
            self.state.checkpoint.read_upto = is_processed.then_some(revision);
            self.state.checkpoint.is_wanted = !self.needs_log_before(revision);
            self.state.checkpoint.is_stop_decided = true;
        }
        self.open_group_if_wanted();
        self.state.checkpoint.is_wanted
    }

    /// A checkpoint is taken only with a commit group that goes to disk.
    fn open_group_if_wanted(&mut self) {
        if self.state.checkpoint.is_wanted
            && checkpoint_is_due(self.state, self.kind)
            && !self.state.commit_groups.has_records()
        {
            self.state.log(&Record::Materialised(Vec::new()));
        }
    }

    /// Asks for a checkpoint after a compaction, so that the next start does not repeat the compaction.
    pub(crate) fn note_compaction(&mut self) {
        if self.state.checkpoint.note_history(self.kind.history())
            && self.serving.forwards.publishing.is_empty()
            && !self.needs_log_before(self.state.head.revision)
            && !forwarding_of(self.state, self.serving, self.kind).has_spared()
        {
            self.state.checkpoint.is_wanted = true;
        }
        self.open_group_if_wanted();
    }

    /// Completes an image whose commit group has just been published, and hands it to the driver.
    pub(crate) fn write_checkpoint(
        &mut self,
        commit_group: u64,
        mut image: Box<Image>,
        out: &mut Outputs,
    ) {
        self.serving.forwards.cut_at(image.revision);
        let needs_log = self.needs_log_before(image.revision);
        // In a small store, saving the window with each routine checkpoint would cost more than an occasional replay.
        let is_large = image.tree.len() >= self.state.config.limits.window_changes_max as u64;
        let checkpoint = &mut self.state.checkpoint;
        // The result of a checkpoint from before a failure of the log may have ended the attempt.
        let Some(attempt) = &mut checkpoint.under_way else {
            return;
        };
        if attempt.is_routine {
            checkpoint.schedule.newest = Some(image.revision);
        } else {
            image.role.schedule = Some(checkpoint.schedule);
        }
        if !needs_log && (attempt.is_wanted || is_large) {
            attempt.saved_bytes = checkpoint.replay_bytes;
            image.role.is_self_contained = true;
            image.watches = Some(self.serving.watches.image());
        } else {
            checkpoint.note_partial();
        }
        checkpoint.image_bytes = image.encoded_bytes.clone();
        out.push(Output::Checkpoint {
            commit_group,
            image,
        });
    }

    /// Whether a backlog, or the rules of another store, would miss changes if the store started at this revision.
    fn needs_log_before(&self, revision: u64) -> bool {
        let is_read = self.serving.readers.is_read(&self.state.config.name);
        let slowest = self.serving.forwards.slowest();
        is_read && self.state.checkpoint.read_upto != Some(revision)
            || slowest.is_some_and(|slowest| slowest < revision)
    }

    /// Drops the older routine checkpoint if it is no longer needed. The history needs that checkpoint until the replay
    /// window has moved past the newer checkpoint. A backlog needs the older checkpoint until the spool has the changes
    /// between the two checkpoints.
    pub(crate) fn prune_if_possible(&mut self, out: &mut Outputs) {
        let (serving, head) = (&*self.serving, &self.state.head);
        // TTL renewals fill the log without advancing the replay window.
        let is_overlong = head.deadlines.was_used
            && self.state.checkpoint.schedule.bytes_since / 2
                > self.state.config.limits.window_bytes_max;
        let is_needed = |newest| {
            let slowest = || serving.forwards.slowest();
            !is_overlong && serving.watches.oldest() <= newest
                || slowest().is_some_and(|slowest| slowest < newest)
        };
        // A power cut must not roll back the cursors that allowed the log to be pruned.
        if self.state.commit_groups.unsynced.is_none() && self.state.checkpoint.prune(is_needed) {
            out.push(Output::Prune);
        }
    }
}

pub(crate) fn checkpoint_is_due(state: &State, kind: &Kind) -> bool {
    let (state, history_bytes) = (state, kind.history_bytes());
    // In a strong store, the Raft group decides when to take a checkpoint.
    kind.strong().is_none() && state.checkpoint.is_due(&state.config, history_bytes)
}
