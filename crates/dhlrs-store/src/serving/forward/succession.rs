//! Forwards and publications of a strong store: the leader sends, and the next leader continues.
//!
//! The cursors are in the replicated log, and each member keeps the revisions behind them. A new leader keeps the session of a
//! forward. It makes the same messages with the same counters, so the target ignores those that a former leader has sent, or
//! still sends.

use std::collections::BTreeMap;

use dhlrs_clock::Time;

use crate::durable::cursor::{Cursors, ForwardCursor, ForwardId};
use crate::port::{Output, Outputs};
use crate::serving::forward::forwarding::Forwarding;
use crate::serving::forward::running::Running;
use crate::serving::forward::{Duty, Forwards};
use crate::state::head::Head;

impl Forwarding<'_> {
    /// Begins to send from the committed cursors.
    pub(crate) fn take_over(&mut self, out: &mut Outputs) {
        self.forwards.duty = Duty::Leads;
        for publishing in &mut self.forwards.publishing {
            publishing.take_over(self.state);
        }
        for running in &mut self.forwards.list {
            running.uncommitted = Some(Default::default());
            let Some(cursor) = self.state.head.forwards.get(&running.id) else {
                continue;
            };
            running.counted_in = cursor.session;
            if !cursor.stopped && cursor.revision < running.lacks_upto {
                let why = format!(
                    "stopped: the leader lacks unsent changes up to revision {}. Drain it: a member that has run since then has them",
                    running.lacks_upto
                );
                out.push(Output::Warning(format!(
                    "forwarding to {}: {why}",
                    running.forward.to
                )));
                running.stop(why);
            }
        }
        self.pump_forwards(out);
    }

    /// Moves the cursors of idle forwards on. A member that has joined since cannot know that they had nothing to send.
    pub(crate) fn pass_idle(&mut self, now: Time) {
        for running in &mut self.forwards.list {
            if let Some(cursor) = self.state.head.forwards.get(&running.id) {
                running.pass_idle(now, cursor, self.state.published.revision);
            }
        }
    }

    /// Stops sending, and forgets all progress that is not committed.
    pub(crate) fn stand_by(&mut self) {
        self.forwards.duty = Duty::StandsBy;
        self.forwards.errands.clear();
        for publishing in &mut self.forwards.publishing {
            publishing.stand_by();
        }
        for running in &mut self.forwards.list {
            let fresh = Running::new(running.store.clone(), &running.forward, None);
            let former = std::mem::replace(running, fresh);
            running.lacks_upto = former.lacks_upto;
            for revised in former
                .uncommitted
                .iter()
                .flatten()
                .chain(former.queue.iter())
            {
                running
                    .queue
                    .push(&revised.changes, &revised.before, &revised.after);
            }
            if former.stopped.is_some() {
                running.forget_upto(self.state.published.revision);
            }
        }
    }
}

impl Forwards {
    /// Drops the revisions that no later leader sends.
    pub(crate) fn note_committed(&mut self, cursors: &BTreeMap<ForwardId, ForwardCursor>) {
        for running in &mut self.list {
            let Some(cursor) = cursors.get(&running.id) else {
                continue;
            };
            let upto = if cursor.stopped {
                u64::MAX
            } else {
                cursor.revision
            };
            running.queue.forget_upto(upto);
            if let Some(uncommitted) = &mut running.uncommitted {
                while uncommitted
                    .pop_front_if(|revised| revised.changes.meta.revision <= upto)
                    .is_some()
                {}
            }
        }
    }

    /// Notes that an image has replaced the history.
    pub(crate) fn note_installed(&mut self, head: &Head) {
        self.begin_history(head.revision);
        for running in &mut self.list {
            running.queue.clear();
            running.lacks_upto = head
                .forwards
                .get(&running.id)
                .map_or(head.revision, |cursor| cursor.needs_older);
        }
    }

    /// Lets committed cursors tell which revisions up to this one are still to be sent.
    pub(crate) fn complete_for_image(&self, cursors: &mut Cursors, revision: u64) {
        for (id, cursor) in &mut cursors.forwards {
            let running = self
                .list
                .iter()
                .find(|running| running.id == *id && running.stopped.is_none());
            cursor.needs_older = running.map_or(revision, |running| {
                let last = running
                    .uncommitted
                    .iter()
                    .flatten()
                    .chain(running.queue.iter())
                    .next_back();
                last.map_or(running.lacks_upto, |revised| revised.changes.meta.revision)
            });
        }
        for publishing in &self.publishing {
            publishing.complete_for_image(&mut cursors.topics, revision);
        }
    }
}
