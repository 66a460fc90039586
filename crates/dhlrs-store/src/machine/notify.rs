//! Notify: the fifth step. Once a commit group is on disk, its results are released in this order: the published tree, the
//! answers, the changes for subscribers, and the messages to neighbours.

use dhlrs_bag::{Meta, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_trigger::{Destination, Emission};
use dhlrs_wire::{CAUSE_MAX, Intent};

use crate::durable::ticket::{Batch, Sealed};
use crate::kinds::ruled::restores::is_restore;
use crate::machine::Store;
use crate::planted::MirrorFault;
use crate::port::{Output, Outputs};
use crate::serving::forward::cause::mark_answered;

impl Store {
    pub(super) fn release(&mut self, now: Time, sealed: Sealed, out: &mut Outputs) {
        let Sealed {
            ticket,
            tree,
            revision,
            image,
        } = sealed;
        self.note_durability(now, ticket.durability);
        self.state.tickets.note_released(ticket.number);
        self.state.head.deadlines.note_released(ticket.number);
        self.serving.searches.follow(
            [&self.state.published.tree, &tree],
            ticket.batches.iter().map(|batch| &*batch.changes),
            out,
        );
        self.state.published.tree = tree.clone();
        self.state.published.revision = revision;
        self.state.emitted.note_durable(revision);
        let revision_now = self.state.revision();
        let was_complete = self.is_complete();
        self.state.published.standing = ticket.standing.unwrap_or(self.state.published.standing);
        let is_mirror = self.kind.mirror().is_some();
        if !is_mirror || self.is_complete() {
            out.push(Output::Published {
                tree,
                revision: revision_now,
            });
        }
        for (id, result) in ticket.answers {
            out.push(Output::Answer { id, result });
        }
        let mut revised = self
            .serving
            .readers
            .revised(&self.state.config.name, &ticket.batches);
        // Rules process a whole answer from the mirror's source as one step.
        if is_mirror
            && (revised.len() > 1 || !was_complete)
            && !MirrorFault::HalfAnAnswer.is_planted()
        {
            // The last revision still tells the rules that the answer is a restore.
            let restore = revised.pop().filter(is_restore);
            revised = Vec::from_iter(restore);
        }
        let changes = ticket.batches.iter().map(|batch| &*batch.changes);
        let questions = self.serving.questions.touched_by(changes, revision_now);
        for batch in ticket.batches {
            self.notify(now, batch, out);
        }
        for (id, question) in questions {
            self.end_wait(now, id, question, out);
        }
        self.show_released(revised, out);
        self.serving.reads.keep_within_limit();
        self.forwarding().pump_forwards(out);
        for (link, bytes) in ticket.sends {
            out.push(Output::Gossip { link, bytes });
        }
        self.with_kind(|kind, cx| kind.durable(cx, now, ticket.signed, out));
        if let Some(image) = image {
            self.write_checkpoint(ticket.number, image, out);
        }
        self.prune_if_possible(out);
    }

    /// Notifies triggers, watches, forwards and resolvers of the changes of one revision.
    fn notify(&mut self, now: Time, batch: Batch, out: &mut Outputs) {
        let Batch {
            changes,
            trees,
            inside,
            lost,
        } = batch;
        self.state.checkpoint.schedule.changes_since += changes.list.len();
        let replaced_before = self.serving.reads.replaced;
        let replaced = &mut self.serving.reads.replaced;
        replaced.note(&changes, lost.bytes, self.state.published.tree.len());
        let tree = trees.as_ref().map(|trees| &trees.after);
        let dispatched = self
            .serving
            .triggers
            .dispatch_inside(&changes, tree, &inside);
        for failure in dispatched.failures {
            out.push(Output::Warning(failure.to_string()));
        }
        for emission in dispatched.emissions {
            if self.is_answered_elsewhere(&changes.meta, &emission) {
                continue;
            }
            self.emit(now, changes.meta.revision, emission, out);
        }
        self.resolving().resolvers_see(now, &changes, out);
        self.warn_of_omissions(&changes, out);
        self.serving
            .forwards
            .take(&self.state.head, &changes, trees.as_ref());
        let oldest = self.serving.watches.oldest();
        self.serving
            .questions
            .note_restore(&changes, trees.as_ref(), oldest);
        let replaced = (replaced_before, self.serving.reads.replaced);
        self.serving.watches.take(
            &self.state.head,
            changes,
            lost.departed,
            inside,
            replaced,
            out,
        );
    }

    /// Whether another replica executes the writes of this trigger. The replica that made the change executes them,
    /// because the change has an origin only in that replica. In a strong store, the member that proposed the commit
    /// group executes them.
    fn is_answered_elsewhere(&self, meta: &Meta, emission: &Emission) -> bool {
        if let Some(own) = self.kind.strong() {
            return !own.reacts;
        }
        let is_here = match &emission.to {
            Destination::Here => true,
            Destination::Store(target) => *target == self.state.address,
            Destination::HereForAll => false,
        };
        is_here && self.kind.replica().is_some() && meta.origin.is_none()
    }

    /// Executes a trigger's write. A write to this store becomes the next intent, and a write to another store becomes a
    /// message.
    fn emit(&mut self, now: Time, revision: u64, emission: Emission, out: &mut Outputs) {
        let Emission {
            to,
            edit,
            reason,
            mut cause,
        } = emission;
        if let Some((_trigger, earlier)) = cause.split_last_mut() {
            mark_answered(earlier);
        }
        let reason = reason.map(|reason| reason.to_string());
        if cause.len() > CAUSE_MAX {
            let chain: Vec<String> = cause.iter().map(ToString::to_string).collect();
            let chain = chain.join(" -> ");
            out.push(Output::Warning(format!(
                "a loop of subscribers was cut: {chain}"
            )));
            return;
        }
        let target = match to {
            Destination::Store(target) => target,
            Destination::Here | Destination::HereForAll => self.state.address.clone(),
        };
        // Each write to a strong store needs a session.
        if target != self.state.address || self.kind.strong().is_some() {
            out.push(Output::Emit {
                target,
                edit,
                reason,
                cause,
            });
            return;
        }
        let intent = Intent {
            msg_id: MsgId {
                session: cause.last().map_or([0; 16], |subscriber| subscriber.0),
                counter: revision,
            },
            edits: vec![edit],
            atomic: true,
            incarnation: None,
            reason,
            stamp: Stamp::new(now.wall_ms, 0).unwrap_or(Stamp::ZERO),
            cause,
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        self.state.emitted.push(intent, out);
        if self.state.is_open() {
            self.execute_emitted(now, out);
        }
    }
}
