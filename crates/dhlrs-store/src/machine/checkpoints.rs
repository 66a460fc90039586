//! Takes checkpoints from which the next start can begin, and prunes the log.

use crate::durable::image::Image;
use crate::durable::record::Record;
use crate::machine::Store;
use crate::port::{Output, Outputs};

impl Store {
    /// Prepares an orderly stop, and takes a checkpoint if that shortens the next start. `is_processed` tells whether
    /// all rules that read this store [have processed](Self::has_processed) its published revision.
    ///
    /// Returns whether the store waits for the driver. If so, pass in a tick and the next result, and call again.
    pub fn prepare_stop(&mut self, is_processed: bool) -> bool {
        self.state.checkpoint.is_stopping = true;
        if !self.is_open() || !self.state.config.logged || self.kind.strong().is_some() {
            return false;
        }
        if self.state.checkpoint.under_way.is_some() {
            return true;
        }
        if !self.state.checkpoint.is_stop_decided {
            if !self.state.checkpoint.shortens_start() || self.forwarding().has_spared() {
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
            let is_processed = is_processed && self.kind.rules().is_none();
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
            && self.checkpoint_is_due()
            && !self.state.tickets.has_records()
        {
            self.state.log(&Record::Materialised(Vec::new()));
        }
    }

    pub(super) fn checkpoint_is_due(&self) -> bool {
        let (state, history_bytes) = (&self.state, self.kind.history_bytes());
        // In a strong store, the Raft group decides when to take a checkpoint.
        self.kind.strong().is_none() && state.checkpoint.is_due(&state.config, history_bytes)
    }

    /// Asks for a checkpoint after a compaction, so that the next start does not repeat the compaction.
    pub(super) fn note_compaction(&mut self) {
        if self.state.checkpoint.note_history(self.kind.history())
            && self.serving.forwards.publishing.is_empty()
            && !self.needs_log_before(self.state.head.revision)
            && !self.forwarding().has_spared()
        {
            self.state.checkpoint.is_wanted = true;
        }
        self.open_group_if_wanted();
    }

    /// Completes an image whose commit group has just been published, and hands it to the driver.
    pub(super) fn write_checkpoint(
        &mut self,
        ticket: u64,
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
        out.push(Output::Checkpoint { ticket, image });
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
    pub(super) fn prune_if_possible(&mut self, out: &mut Outputs) {
        let (serving, head) = (&self.serving, &self.state.head);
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
        if self.state.tickets.unsynced.is_none() && self.state.checkpoint.prune(is_needed) {
            out.push(Output::Prune);
        }
    }
}
