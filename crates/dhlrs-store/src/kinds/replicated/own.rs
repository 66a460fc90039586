//! Own events: those of an intent, and those that the replica writes by itself. They are logged and signed, and subscribers
//! are told of them.

use dhlrs_bag::{Changes, Edit, Meta};
use dhlrs_clock::Time;
use dhlrs_feed::{Payload, Run, RunError};
use dhlrs_wire::{Extra, Intent, Refusal, RefusalKind};

use crate::durable::record::{OwnChange, Record};
use crate::durable::replica::DraftId;
use crate::kinds::replicated::plan::{Plan, Planner};
use crate::kinds::replicated::replica::reduced_at;
use crate::kinds::replicated::writing::Unwritten;
use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::planted::WriteFault;
use crate::request::Caller;
use crate::serving::forward::cause;
use crate::serving::resolve::bound::Bound;
use crate::state::State;
use crate::state::head::Head;
use crate::write::apply::{Decided, Wrote};
use crate::write::order::Ordered;
use crate::write::room::Room;

/// Stops writes after own events could not be written. The state in memory is invalid then, and the log has to be read
/// again.
pub(crate) fn cannot_write(state: &mut State, error: &RunError) -> Refusal {
    state.defect = Some(format!("own events cannot be written: {error}"));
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
    /// Tries the edits on a fork of the tree, and writes the result as events. Their actual changes are known when the
    /// events are reduced.
    pub(crate) fn order(
        &mut self,
        state: &mut State,
        now: Time,
        caller: &Caller,
        (intent, extras): (&Intent, &[Extra]),
        revision: u64,
        room: Room,
    ) -> Result<(Ordered, Decided), Refusal> {
        let grant = self.replica.caller_grant(caller)?;
        let mut planner = Planner {
            grant: grant.as_ref(),
            intent,
            extras,
            revision,
            room,
            random: state.random(),
            writes_differences: !WriteFault::BagCleared.is_planted(),
        };
        let written = self.write_planned(state, now, planner);
        // Differences that each fit may exceed a limit, or the bytes of the grant, together.
        if let Err(RefusalKind::TooLarge | RefusalKind::NotGranted) =
            written.as_ref().map_err(Refusal::kind)
        {
            planner.writes_differences = false;
            return self.write_planned(state, now, planner);
        }
        written
    }

    fn write_planned(
        &mut self,
        state: &mut State,
        now: Time,
        planner: Planner<'_>,
    ) -> Result<(Ordered, Decided), Refusal> {
        let Plan {
            mut ordered,
            transactions,
            local,
            replacements,
            share_writer,
            caller_bytes,
        } = planner.plan(&self.replica, state)?;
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
        if transactions.is_empty() {
            ordered.changes = bag.apply(&local, revision);
            return Ok((ordered, Decided::Ops(Vec::new())));
        }
        let (now_ms, replaced) = (reduced_at(now), replacements.by_difference);
        room.take(&replaced)?;
        room.take_bytes(ordered.materialised_bytes)?;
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
        self.merge_warnings.note_written(bag, &changes);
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
        Ok((
            ordered,
            Decided::Events {
                now_ms,
                wrote,
                replaced,
            },
        ))
    }

    /// Logs own events. The runs that were signed for them are sent once they are on disk.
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

    /// Takes own runs that were signed for events in the gathering ticket. They are sent once they are on disk.
    pub(crate) fn note_signed(&mut self, cx: &mut ReplicaContext<'_>, now: Time, runs: Vec<Run>) {
        for run in runs {
            self.note_unheard(cx, now, &run);
            cx.state.tickets.signed(run);
        }
    }

    /// Writes transactions to the own feed that no intent has asked for, and dependencies that they need before them. Logs
    /// them, and tells subscribers of their changes. `applies` are the drafts that these transactions write again. The
    /// revision of `meta` is set here.
    ///
    /// # Errors
    ///
    /// If the replica may not write, or the events exceed a record. Nothing has changed then.
    pub(crate) fn write_own(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        meta: Meta,
        mut transactions: Vec<Vec<Payload>>,
        applies: Vec<DraftId>,
    ) -> Result<(), Refusal> {
        let random = cx.state.random();
        self.replica.spare_shares(&mut transactions);
        let transactions = self.replica.below_grant(transactions);
        (self.replica).may_write(&cx.state.config.name, &cx.state.head.bag, &transactions)?;
        let mut room = Room::new(cx.state.config.logged);
        room.take(&(cx.state.head.next_revision(), &meta, &applies))?;
        let wrote = self.replica.write(now, transactions, random, room);
        let wrote = wrote.map_err(|error| error.into_refusal(cx.state))?;
        self.take_in_own(cx, now, meta, wrote, applies);
        Ok(())
    }

    /// Shows and logs own events, and tells subscribers of their changes.
    pub(crate) fn take_in_own(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        meta: Meta,
        wrote: Wrote,
        applies: Vec<DraftId>,
    ) {
        let before = cx.committer.tree_before(&cx.state.head);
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

    /// Signs the unsigned events if it is time. Every acknowledged event is signed, so a copy of the disk has no events that
    /// could be signed there in another way.
    pub(crate) fn seal_due(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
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

    pub(crate) fn seal(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        if let Some(sealed) = self.replica.seal(now) {
            self.note_unheard(cx, now, &sealed.run);
            cx.state.log(&Record::Sealed(sealed.record));
            cx.state.tickets.signed(sealed.run);
        }
    }
}
