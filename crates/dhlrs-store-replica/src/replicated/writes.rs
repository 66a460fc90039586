//! The steps of a write at a replica: planning its events, writing them, and signing them with their commit group.

use dhlrs_bag::document::{Action, Document, ImportMode};
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{Payload, Run};
use dhlrs_resolver::Bound;
use dhlrs_store_core::edits::cause;
use dhlrs_store_core::planted::WriteFault;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::apply::Decided;
use dhlrs_store_core::write::order::Ordered;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_wire::{Intent, Refusal, RefusalCause, RefusalKind, WriteOrigin};

use crate::first_catch_up::note_caught_up;
use crate::plan::{Plan, Planner};
use crate::recorder::{Recorder, ReplicaContext};
use crate::replica::reduced_at;
use crate::replicated::Replicated;

impl Replicated {
    /// Refuses a caller's write that depends on a missing bag node, until the replica has caught up.
    pub fn check_caught_up(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        intent: &Intent,
    ) -> Result<(), Refusal> {
        let is_joining = self.inbound.join.is_fetching();
        note_caught_up(&mut self.replica, cx.state, cx.neighbours, is_joining);
        if !self.is_incomplete(cx.state)
            || !intent.is_of_caller()
            || !intent.edits.iter().any(needs_missing)
        {
            return Ok(());
        }
        let message = format!(
            "{} has never caught up with a peer, so it cannot tell whether a bag node is missing: sync it first",
            cx.state.address
        );
        Err(Refusal::new(RefusalKind::Unavailable, message).with_cause(RefusalCause::NotCaughtUp))
    }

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
        // After a Clear, a concurrent increment would bring back all earlier increments of its writer. A forward is
        // exempt, because its retry would remove and rewrite the bag as well.
        if let Some(bag) = replacements.cleared_shares.first()
            && planner.intent.origin() != WriteOrigin::Forward
            && !WriteFault::BagCleared.is_planted()
        {
            let message = format!(
                "cannot replace `{bag}`, which has counters or merged values: the difference exceeds a limit or the \
                 grant, or shifts numbered items. Write its fields one by one, or remove it first"
            );
            return Err(Refusal::new(RefusalKind::TooLarge, message));
        }
        if let Some(feed) = saved_behind {
            let mut recorder = self.recorder(cx, now);
            recorder.save_as_drafts(feed, transactions, planner.room)?;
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
        replica.shares.writer = Some(share_writer);
        if let Some(path) = replacements.outranked
            && cause::is_copy(&planner.intent.cause)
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
            self.merges.repeats.save(replica, state, repeated, repeats);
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
            replica.grants.caller_bytes.add(grant, caller_bytes);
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
        self.merges.repeats.save(replica, state, repeated, repeats);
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
        let mut recorder = self.recorder(cx, now);
        let mut removes = removes.into_iter();
        removes.try_for_each(|transaction| recorder.write_plain(vec![transaction]))
    }

    /// Records the signed batches of the local events in the open commit group.
    pub fn note_signed(&mut self, cx: &mut ReplicaContext<'_>, now: Time, runs: Vec<Run>) {
        self.recorder(cx, now).note_signed(runs);
    }

    /// Applies the pending feed closures, as a checkpoint requires.
    pub fn apply_closures(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let mut recorder = Recorder::new(&mut self.replica, &mut self.merges, cx, now);
        self.inbound.closures.apply(&mut recorder);
    }

    /// Logs the merge functions in the commit group of the first share.
    pub fn note_first_share(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        if self.replica.shares.merged_by.is_none() && self.replica.reducer.has_shares() {
            self.recorder(cx, now).log_functions(false);
        }
    }

    /// Signs the unsigned events if signing is due. Every acknowledged event is signed, so a clone of the disk has no
    /// events that it could sign differently.
    pub fn seal_due(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let is_due = match cx.state.config.logged {
            true => cx.state.commit_groups.is_due(),
            false => {
                let own = self.replica.own.current.as_ref();
                let due = own.and_then(|own| own.writer.due());
                due.is_some_and(|due| now.has_reached(due))
            }
        };
        if is_due {
            self.recorder(cx, now).seal();
        }
    }
}

fn needs_missing(step: &GuardedEdit) -> bool {
    step.precondition == Some(Precondition::Missing)
        || matches!(&step.edit, Edit::Document { action, .. }
            if matches!(&**action, Action::Import(part) if part.rules.mode == ImportMode::IfMissing)
                || matches!(&**action, Action::Save { base, .. } if *base == Document::NULL))
}
