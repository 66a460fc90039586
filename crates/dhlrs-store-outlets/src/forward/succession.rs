//! Forwards and publications of a strong store: the leader sends, and the next leader continues.
//!
//! The cursors are in the replicated log, and each member keeps its own backlogs of the entries that the cursors have
//! not passed. A new leader keeps the session of a forward. The new leader produces the same messages with the same
//! counters, so the target ignores the messages that a former leader has sent, or still sends.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::cursor::Cursors;
use dhlrs_store_core::durable::image::Image;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::state::head::Head;

use crate::forward::lifecycle::Forwarding;
use crate::forward::{Duty, Forwards};

impl Forwarding<'_> {
    /// Begins to send from the committed cursors.
    pub fn take_over(&mut self, out: &mut Outputs) {
        self.forwards.begin_without_image();
        self.forwards.setting.duty = Duty::Leads;
        for outlet in self.forwards.outlets_mut() {
            outlet.take_up(&self.state.head, true);
        }
        for publishing in &mut self.forwards.publishing {
            publishing.take_over(self.state);
        }
        for running in &mut self.forwards.list {
            let cursor = self.state.head.forwards.get(&running.outlet.id);
            running.counted_in = cursor.and_then(|cursor| cursor.session);
        }
        self.pump_forwards(out);
    }

    /// Advances the cursors of idle forwards. Otherwise, a member that joined later could not know that those forwards
    /// had nothing to send.
    pub fn pass_idle(&mut self, now: Time) {
        for running in &mut self.forwards.list {
            if let Some(cursor) = self.state.head.forwards.get(&running.outlet.id) {
                running.pass_idle(now, cursor, self.state.published.revision);
            }
        }
    }

    /// Stops sending, and forgets all progress that is not committed.
    pub fn stand_by(&mut self) {
        self.forwards.setting.duty = Duty::StandsBy;
        self.forwards.outgoing_requests.clear();
        for publishing in &mut self.forwards.publishing {
            publishing.stand_by();
        }
        for running in &mut self.forwards.list {
            running.reset();
        }
    }
}

impl Forwards {
    /// A member without a checkpoint replays its whole log.
    fn begin_without_image(&mut self) {
        if !self.has_history {
            self.begin_history(&Head::default());
        }
    }

    /// At the leader, drops the entries that no later leader will send.
    pub fn note_committed(&mut self, cursors: &Cursors) {
        for outlet in self.outlets_mut() {
            let of_forward = cursors
                .forwards
                .get(&outlet.id)
                .map(|cursor| cursor.revision);
            let of_topic = cursors.topics.get(&outlet.id).map(|cursor| cursor.revision);
            outlet.backlog.release(of_forward.or(of_topic).unwrap_or(0));
        }
    }

    /// At a follower, drops the entries that no leader will send.
    pub fn note_replayed(&mut self, head: &Head) {
        self.begin_without_image();
        self.follow_spellings(head, false);
        for publishing in &mut self.publishing {
            publishing.follow(head);
        }
        for outlet in self.outlets_mut() {
            outlet.follow(head);
            // With equal size limits, the leader drops changes before a follower does, and counts the dropped changes.
            let backlog = &mut outlet.backlog;
            if let Some(upto) = backlog.excess_over(
                backlog
                    .bytes_max()
                    .saturating_add(2 * backlog.slack_bytes()),
            ) {
                backlog.release(upto);
            }
        }
    }

    /// Updates the committed cursors so that they show which revisions, up to `revision`, remain to be sent.
    pub fn complete_for_image(&self, cursors: &mut Cursors, revision: u64) {
        for (id, cursor) in &mut cursors.forwards {
            let outlet = self.outlets().find(|outlet| outlet.id == *id);
            cursor.needs_older = outlet.map_or(revision, |outlet| outlet.backlog.last());
        }
        for publishing in &self.publishing {
            publishing.complete_for_image(&mut cursors.topics, revision);
        }
    }

    /// Delays a snapshot until the spool contains the backlogs up to the snapshot's revision.
    pub fn hold_image(&mut self, image: Image) {
        self.cut_at(image.revision);
        self.spooling.images.push(image);
    }
}
