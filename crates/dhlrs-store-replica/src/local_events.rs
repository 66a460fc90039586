//! Local (*own*) events, which this replica writes for a write request or automatically. This module logs and signs the
//! events, and notifies subscribers.

use dhlrs_bag::{Changes, Edit, Meta};
use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{Payload, Run, RunError};
use dhlrs_resolver::Bound;
use dhlrs_store_core::durable::draft::DraftId;
use dhlrs_store_core::durable::record::{OwnChange, Record};
use dhlrs_store_core::edits::cause;
use dhlrs_store_core::planted::WriteFault;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::apply::{Decided, Wrote};
use dhlrs_store_core::write::order::Ordered;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{Intent, Refusal, RefusalKind};

use crate::plan::{Plan, Planner};
use crate::replica::reduced_at;
use crate::replicated::{ReplicaContext, Replicated};
use crate::writing::Unwritten;

/// Stops writes after local events could not be written. The state in memory is invalid then, and the log has to be
/// read again.
pub(crate) fn cannot_write(state: &mut State, error: &RunError) -> Refusal {
    state.defect = Some(format!("cannot write this node's events: {error}"));
    state.unavailable()
}

impl Unwritten {
    fn into_refusal(self, state: &mut State) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal,
            Self::Broken(error) => cannot_write(state, &error),
        }
    }
}

impl Replicated {
    /// Tries the edits on a fork of the tree, and writes the result as events. The actual changes are known only when
    /// the events are applied to the tree.
    pub fn order(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        let grant = self.replica.caller_grant(caller)?;
        let mut planner = Planner {
            grant: grant.as_ref(),
            intent,
            now_ms: now.wall_ms,
            revision,
            room,
            random: cx.state.random(),
            writes_differences: !WriteFault::BagCleared.is_planted(),
        };
        let written = self.write_planned(cx, now, planner);
        // Diffs that fit individually may together exceed a limit, or the grant's byte quota.
        if let Err(RefusalKind::TooLarge | RefusalKind::NotGranted) =
            written.as_ref().map_err(Refusal::kind)
        {
            planner.writes_differences = false;
            return self.write_planned(cx, now, planner);
        }
        written
    }

    fn write_planned(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        planner: Planner<'_>,
    ) -> Result<(Ordered, Decided), Refusal> {
        let Plan {
            mut ordered,
            mut transactions,
            later_removes,
            local,
            replacements,
            repeats,
            share_writer,
            caller_bytes,
            saved_behind,
        } = planner.plan(&self.replica, cx.state)?;
        if let Some(feed) = saved_behind {
            self.save_as_drafts(cx, now, feed, transactions, planner.room)?;
            ordered.changes.clear();
            ordered.is_drafted = true;
            return Ok((ordered, Decided::Ops(Vec::new())));
        }
        let state = &mut *cx.state;
        let Planner {
            revision,
            mut room,
            random,
            ..
        } = planner;
        let Head {
            bag, materialised, ..
        } = &mut state.head;
        let (replica, bindings) = (&mut self.replica, &state.config.bindings);
        replica.share_writer = Some(share_writer);
        if let Some(path) = replacements
            .outranked
            .filter(|_| cause::is_copy(&planner.intent.cause))
        {
            self.merge_warnings.note_outranked_copy(&path);
        }
        let repeated = if repeats.is_empty() {
            Stamp::ZERO
        } else {
            replica.clock.next(now)
        };
        if transactions.is_empty() {
            ordered.changes = bag.apply(&local, revision);
            self.save_repeats(state, repeated, repeats);
            return Ok((ordered, Decided::Ops(Vec::new())));
        }
        let (now_ms, replaced) = (reduced_at(now), replacements.by_difference);
        room.take(&replaced)?;
        room.take_bytes(ordered.materialised_bytes)?;
        let later_removes = transactions.split_off(transactions.len() - later_removes);
        let wrote = match replica.write(now, transactions, random, room) {
            Ok(wrote) => wrote,
            Err(error) => return Err(error.into_refusal(state)),
        };
        ordered.changes = bag.apply(&local, revision);
        if let Some(grant) = planner.grant {
            replica.caller_bytes.add(grant, caller_bytes);
        }
        let (changes, lost) = replica.show_own(now_ms, replaced.clone(), bag, revision);
        self.merge_warnings
            .note_cleared(&replacements.cleared_shares);
        ordered.changes.extend(changes);
        ordered.lost = lost;
        let bound = Bound {
            bindings,
            own: materialised,
        };
        let materialised_now: Vec<_> = (planner.intent.edits)
            .iter()
            .filter_map(|edit| match &edit.edit {
                Edit::Materialise { path } => Some(bound.materialised_at(bag, path)),
                _ => None,
            })
            .flatten()
            .collect();
        materialised.extend(&materialised_now);
        ordered.materialised = materialised_now;
        self.has_written = true;
        self.save_repeats(state, repeated, repeats);
        Ok((
            ordered,
            Decided::Events {
                now_ms,
                wrote,
                replaced,
                later_removes,
            },
        ))
    }

    /// Writes the Removes that follow a large removal. Each transaction has a log record of its own, because together they
    /// may exceed one. They join the commit group of the removal.
    pub fn finish_removal(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        removes: Vec<Vec<Payload>>,
    ) -> Result<(), Refusal> {
        removes.into_iter().try_for_each(|transaction| {
            self.write_own(cx, now, Meta::default(), vec![transaction], Vec::new())
        })
    }

    /// Logs local events. Their signed batches are sent once the batches are on disk.
    fn log_own(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        change: OwnChange,
        runs: Vec<Run>,
    ) {
        cx.state.log(&Record::Own(Box::new(change)));
        self.note_signed(cx, now, runs);
    }

    /// Records the signed batches of the local events in the open commit group. The batches are sent once they are on
    /// disk.
    pub fn note_signed(&mut self, cx: &mut ReplicaContext<'_>, now: Time, runs: Vec<Run>) {
        for run in runs {
            self.note_unheard(cx, now, &run);
            cx.state.tickets.signed(run);
        }
    }

    /// Appends transactions to our feed without an intent, preceded by their dependencies. Logs them, and notifies
    /// subscribers of their changes. `applies` lists the drafts that these transactions reapply. This function sets the
    /// revision of `meta`.
    ///
    /// # Errors
    ///
    /// Fails without changing anything if the replica may not write, or if the events do not fit one record.
    pub(crate) fn write_own(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        meta: Meta,
        transactions: Vec<Vec<Payload>>,
        applies: Vec<DraftId>,
    ) -> Result<(), Refusal> {
        let random = cx.state.random();
        let transactions = self.replica.below_grant(transactions);
        (self.replica).may_write(&cx.state.config.name, &cx.state.head.bag, &transactions)?;
        let mut room = Room::new(cx.state.config.logged);
        room.take(&(cx.state.head.next_revision(), &meta, &applies))?;
        let wrote = self.replica.write(now, transactions, random, room);
        let wrote = wrote.map_err(|error| error.into_refusal(cx.state))?;
        self.take_in_own(cx, now, meta, wrote, applies);
        Ok(())
    }

    /// Applies local events to the tree, logs them, and notifies subscribers of their changes.
    pub(crate) fn take_in_own(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        meta: Meta,
        wrote: Wrote,
        applies: Vec<DraftId>,
    ) {
        let before = cx
            .committer
            .tree_before(&cx.state.head, meta.reason.as_deref());
        let revision = cx.state.head.next_revision();
        let now_ms = reduced_at(now);
        let bag = &mut cx.state.head.bag;
        let (list, lost) = self.replica.show_own(now_ms, Vec::new(), bag, revision);
        self.replica.forget_drafts(applies.iter().copied());
        let meta = Meta {
            revision: match list.is_empty() {
                true => cx.state.head.revision,
                false => revision,
            },
            ..meta
        };
        cx.state.head.revision = meta.revision;
        let change = OwnChange {
            meta: meta.clone(),
            transaction: false,
            now_ms,
            begins: wrote.begins,
            written: wrote.written,
            materialised: Vec::new(),
            answer: None,
            applies,
        };
        self.log_own(cx, now, change, wrote.runs);
        let changes = Changes {
            meta,
            list,
            transaction: false,
        };
        cx.committer.notify(cx.state, changes, lost, before);
    }

    /// Signs the unsigned events if signing is due. Every acknowledged event is signed, so a clone of the disk has no
    /// events that it could sign differently.
    pub fn seal_due(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let is_due = match cx.state.config.logged {
            true => cx.state.tickets.is_due(),
            false => {
                let due = self.replica.own.as_ref().and_then(|own| own.writer.due());
                due.is_some_and(|due| now.has_reached(due))
            }
        };
        if is_due {
            self.seal(cx, now);
        }
    }

    pub fn seal(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        if let Some(sealed) = self.replica.seal(now) {
            self.note_unheard(cx, now, &sealed.run);
            cx.state.log(&Record::Sealed(sealed.record));
            cx.state.tickets.signed(sealed.run);
        }
    }
}
