//! Notify: the fifth step. Once a ticket is on disk, its results are released in this order: the published tree, the
//! answers, the changes for subscribers, and the messages to neighbours.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Changes, Meta, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_path::StoreName;
use dhlrs_trigger::{Destination, Emission};
use dhlrs_wire::{CAUSE_MAX, Intent, Refusal, RefusalKind};

use crate::durable::ticket::{Batch, Sealed, Trees};
use crate::kinds::Authority;
use crate::kinds::replicated::replica::Replica;
use crate::kinds::ruled::Ruled;
use crate::kinds::ruled::progress::CatchUp;
use crate::machine::Store;
use crate::port::extended::Outputs;
use crate::port::{Caller, Output, Source};
use crate::serving::forward::queue::Revised;
use crate::state::{Core, State};

impl Store {
    pub(crate) fn release(&mut self, now: Time, sealed: Sealed, out: &mut Outputs) {
        let Sealed {
            ticket,
            tree,
            revision,
            image,
        } = sealed;
        self.core.tickets.note_released(ticket.number);
        self.core.forwards.note_released();
        self.core.published.tree = tree.clone();
        self.core.published.revision = revision;
        self.core.emitted.note_durable(revision);
        let revision_now = self.core.revision();
        out.push(Output::Published {
            tree,
            revision: revision_now,
        });
        for (id, result) in ticket.answers {
            out.push(Output::Answer { id, result });
        }
        let revised = self.core.revised(&ticket.batches);
        for batch in ticket.batches {
            self.notify(now, batch, out);
        }
        self.show_released(revised, out);
        self.core
            .reads
            .keep_within(self.core.config.limits.snapshot_bytes_max);
        self.core.pump_forwards(out);
        for (link, bytes) in ticket.sends {
            out.push(Output::Gossip { link, bytes });
        }
        self.authority
            .durable(&mut self.core, now, ticket.signed, out);
        if let Some(image) = image {
            self.core.checkpoint.newest = Some(revision);
            out.push(Output::Checkpoint {
                ticket: ticket.number,
                image,
            });
        }
        self.core.prune_if_possible(out);
    }

    /// Hands the published tree to the rules of other stores, if any read this store.
    pub(crate) fn show(&self, revised: Vec<Revised>, out: &mut Outputs) {
        if self.core.is_read()
            && let Some(mut source) = self.source()
        {
            source.revised.extend(revised);
            out.push(Output::Shown(Box::new(source)));
        }
    }

    /// The published tree, for the rules of other stores. `None`: the store is not open, or its own rules have not run yet.
    #[must_use]
    pub fn source(&self) -> Option<Source> {
        let core = &self.core;
        let rules = self.authority.rules();
        // Until its rules have seen all stores that they read, a rule store may lack conclusions.
        let is_ready = core.is_open() && rules.is_none_or(Ruled::has_begun);
        is_ready.then(|| Source {
            store: core.config.name.clone(),
            tree: core.published.tree.clone(),
            revision: core.published.revision,
            is_replicated: self.authority.replica().is_some()
                || rules.is_some_and(Ruled::reads_replicas),
            revised: core.backlog.to_vec(),
        })
    }

    fn show_released(&mut self, mut revised: Vec<Revised>, out: &mut Outputs) {
        self.core.catch_up.goes_on = self.lacks_history();
        let keeps = self.keeps_backlog();
        if keeps {
            let backlog = &mut self.core.backlog;
            revised.drain(..).for_each(|own| backlog.push(own));
        }
        self.show(revised, out);
        if !keeps {
            self.core.backlog = Default::default();
        }
    }

    /// Whether some rules may not have been shown the backlog yet.
    fn keeps_backlog(&self) -> bool {
        self.core.awaits_readers || self.authority.rules().is_some_and(|own| !own.has_begun())
    }

    /// Says whether other stores of the process are still opening. Until they are open, this store keeps the revisions that
    /// their rules may have missed.
    #[doc(hidden)]
    pub fn await_readers(&mut self, awaits: bool) {
        self.core.awaits_readers = awaits;
        if !self.core.is_read() {
            self.core.backlog = Default::default();
        }
    }

    /// Tells the rules of other stores of a catch-up that has ended without a revision.
    pub(crate) fn show_if_caught_up(&mut self, out: &mut Outputs) {
        if self.core.catch_up.goes_on && !self.lacks_history() {
            self.core.catch_up.goes_on = false;
            self.show(Vec::new(), out);
        }
    }

    /// Whether the published tree lacks history that a neighbour is delivering.
    fn lacks_history(&self) -> bool {
        let core = &self.core;
        let (replica, rules) = (self.authority.replica(), self.authority.rules());
        // The revision after the last one of the history may end its matches.
        let is_unpublished = core.published.revision <= core.catch_up.revision
            && core.published.revision < core.head.revision;
        core.catch_up.revision > 0
            && (is_unpublished
                || replica.is_some_and(Replica::is_catching_up)
                || rules.is_some_and(Ruled::is_catching_up))
    }

    /// How far the revisions of this store are old history.
    #[doc(hidden)]
    #[must_use]
    pub const fn catch_up(&self) -> CatchUp {
        self.core.catch_up
    }

    /// Tells the rules of this store the [`catch_up`](Self::catch_up) of a source. Call it before each [`Source`].
    #[doc(hidden)]
    pub fn note_catch_up(&mut self, source: &StoreName, catch_up: CatchUp) {
        if let Authority::Rules(own) = &mut self.authority {
            own.note_catch_up(source, catch_up);
        }
    }

    /// Names the functions of the process, so that rules can report one that is missing.
    #[doc(hidden)]
    pub fn know_functions(&mut self, functions: &BTreeSet<String>) {
        self.core.functions = Some(functions.clone());
    }

    /// Tells triggers, watches, forwards and resolvers of the changes of one revision.
    fn notify(&mut self, now: Time, batch: Batch, out: &mut Outputs) {
        let Batch {
            changes,
            trees,
            inside,
            lost,
        } = batch;
        self.core.checkpoint.changes_since += changes.list.len();
        let replaced_before = self.core.reads.replaced;
        let replaced = &mut self.core.reads.replaced;
        replaced.note(&changes, lost.bytes, self.core.published.tree.len());
        let tree = trees.as_ref().map(|trees| &trees.after);
        let dispatched = self.core.triggers.dispatch_inside(&changes, tree, &inside);
        for failure in dispatched.failures {
            out.push(Output::Warning(failure.to_string()));
        }
        for emission in dispatched.emissions {
            if self.is_answered_elsewhere(&changes.meta, &emission) {
                continue;
            }
            self.emit(now, changes.meta.revision, emission, out);
        }
        self.core.resolvers_see(now, &changes, out);
        self.core
            .forwards
            .take(&self.core.head, &changes, trees.as_ref());
        let incarnation = self.core.head.incarnation();
        let replaced = (replaced_before, self.core.reads.replaced);
        self.core
            .watches
            .take(incarnation, changes, lost.departed, inside, replaced, out);
    }

    /// Whether another replica carries out what this trigger emits. That is the replica that made the change: only there,
    /// the change has an origin.
    fn is_answered_elsewhere(&self, meta: &Meta, emission: &Emission) -> bool {
        let is_here = match &emission.to {
            Destination::Here => true,
            Destination::Store(target) => *target == self.core.address,
            Destination::HereForAll => false,
        };
        is_here && self.authority.replica().is_some() && meta.origin.is_none()
    }

    /// Carries out what a trigger emits: a write to this store is the next intent, and one to another store is a message.
    fn emit(&mut self, now: Time, revision: u64, emission: Emission, out: &mut Outputs) {
        let Emission {
            to,
            edit,
            reason,
            cause,
        } = emission;
        let reason = reason.map(|reason| reason.to_string());
        if cause.len() > CAUSE_MAX {
            let chain: Vec<String> = cause.iter().map(ToString::to_string).collect();
            let chain = chain.join(" -> ");
            out.push(Output::Warning(format!(
                "a loop of subscribers was cut: {chain}"
            )));
            return;
        }
        if let Destination::Store(target) = to
            && target != self.core.address
        {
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
        };
        self.core.emitted.push(intent, out);
        if self.core.is_open() {
            self.carry_out_emitted(now, out);
        }
    }

    /// Orders the writes of triggers while the gathering ticket has room.
    pub(crate) fn carry_out_emitted(&mut self, now: Time, out: &mut Outputs) {
        while !self.core.tickets.is_full()
            && let Some(emitted) = self.core.emitted.pop()
        {
            let caller = Caller::own(self.core.config.node.clone());
            if let Err(refusal) = self.carry_out(now, &caller, &emitted.intent, &[], None) {
                out.push(Output::Warning(format!(
                    "a trigger's write was refused: {refusal}"
                )));
            }
            self.core.reset_missing(out);
            self.core
                .emitted
                .note_ordered(self.core.head.revision, emitted);
        }
        self.core.emitted.note_durable(self.core.published.revision);
    }
}

impl Core {
    /// Keeps a revision of the log for rules that may have missed it.
    pub(crate) fn keep_for_rules(&mut self, changes: &Arc<Changes>, trees: Trees) {
        if let Some(before) = trees.before {
            let (changes, after) = (changes.clone(), trees.after);
            self.backlog.push(Revised {
                changes,
                before,
                after,
            });
        }
    }

    /// Whether the rules of another store read this one, or may do so when they have opened.
    pub(crate) fn is_read(&self) -> bool {
        let mut reads = self.stores.values();
        self.awaits_readers && self.may_be_read
            || reads.any(|reads| reads.contains(&self.config.name))
    }

    /// The changes of these revisions, if the rules of another store read this one.
    fn revised(&self, batches: &[Batch]) -> Vec<Revised> {
        if !self.is_read() {
            return Vec::new();
        }
        let revised = batches.iter().filter_map(|batch| {
            let trees = batch.trees.as_ref()?;
            Some(Revised {
                changes: batch.changes.clone(),
                before: trees.before.clone()?,
                after: trees.after.clone(),
            })
        });
        revised.collect()
    }

    /// Closes the store for writes after a failed sync, until head has been rebuilt from the log. The requests in the ticket
    /// that was on its way to the disk have an unknown outcome. Those in the gathering ticket have certainly not been
    /// applied.
    pub(crate) fn fence(&mut self, why: String, out: &mut Outputs) {
        self.state = State::Fenced {
            why,
            reader: Box::default(),
        };
        let (out_ticket, gathering) = self.tickets.fail();
        let unavailable = Refusal::new(RefusalKind::Unavailable, self.why_unavailable());
        for (id, _) in out_ticket.into_iter().flat_map(|ticket| ticket.answers) {
            let result = Err(unavailable.clone().with_unknown_outcome());
            out.push(Output::Answer { id, result });
        }
        for (id, _) in gathering.answers {
            out.push(Output::Answer {
                id,
                result: Err(unavailable.clone()),
            });
        }
        for id in std::mem::take(&mut self.checkpoint.asked) {
            let result = Err(unavailable.clone());
            out.push(Output::Answer { id, result });
        }
        self.checkpoint.under_way = false;
        self.derives = false;
        out.push(Output::Warning(self.why_unavailable()));
    }
}
