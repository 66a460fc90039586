//! Runs an intent through the steps of a write. The intent may come from a request, a trigger or the store's own rules.

use dhlrs_bag::{Edit, MsgId, Timestamp};
use dhlrs_clock::{Stamp, Time};
use dhlrs_document::{Context, LabelSeed};
use dhlrs_policy::{PolicyBindings, rebase_text};
use dhlrs_wire::{Answer, Extra, Intent, Refusal, RefusalKind, WriteOrigin};

use crate::durable::record::Record;
use crate::kinds::ruled::Ruled;
use crate::kinds::strong::map_keys::has_attribute;
use crate::kinds::{Concluded, Kind};
use crate::machine::Store;
use crate::machine::locks::aimed_at_claim;
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::forward::translate;
use crate::write::apply::{Decided, Judged};
use crate::write::commit::{Committer, log_judged};
use crate::write::guard::Guards;
use crate::write::idempotency::Keyed;
use crate::write::intent::{Admission, admit, check_envelope, requires_sync, unknown_session};
use crate::write::order::{Edits, Ordered};
use crate::write::planning::Planned;
use crate::write::size_limit::Room;

impl Store {
    /// Whether a write with a guard on this path and revision would pass. It costs the changes since that revision, or the bag
    /// nodes below the path, whichever are fewer.
    #[must_use]
    pub fn is_unchanged(&self, path: &dhlrs_path::Path<'_>, since: dhlrs_wire::Revision) -> bool {
        self.guards().check_unchanged(path, since.into()).is_ok()
    }

    fn guards(&self) -> Guards<'_> {
        Guards {
            state: &self.state,
            watches: &self.serving.watches,
            lead: self.lead(),
        }
    }

    pub(super) fn write(
        &mut self,
        now: Time,
        id: RequestId,
        caller: &Caller,
        intent: &Intent,
        out: &mut Outputs,
    ) {
        if !self.judges(id, out) || !self.state.takes_more(id, out) {
            return;
        }
        match admit(&self.state.head, caller, intent) {
            // A strong store requires a session. Without a session, a refusal is not logged, so no quorum would confirm
            // the refusal.
            Admission::Judge { session: None } if self.kind.strong().is_some() => {
                self.state.tickets.answer(id, Err(unknown_session()));
            }
            Admission::Judge { .. } if let Some(refusal) = self.forward_obstacle(intent) => {
                self.state.tickets.answer(id, Err(refusal));
            }
            Admission::Judge { .. }
                if let Some(keyed) = Keyed::of(now, &intent.extras)
                    && let Some(refusal) = keyed.obstacle(&self.state.head) =>
            {
                self.state.tickets.answer(id, Err(refusal));
            }
            Admission::Judge { session } => {
                if let (Some(own), Some(write)) = (self.kind.strong_mut(), session) {
                    own.note_judged(self.state.tickets.number(), write);
                }
                let warning = self.serving.forwards.replica_echo_warning(&intent.cause);
                out.extend(warning.map(Output::Warning));
                self.note_forwarded(caller, intent);
                let result = self.execute_request(now, caller, intent, session);
                self.warn_of_equal_value(intent, &result, out);
                if requires_sync(intent, &result) {
                    self.state.tickets.require_sync();
                }
                self.resolving().reset_missing(out);
                self.state.tickets.answer(id, result);
            }
            Admission::Answered { ticket, result } => {
                // The rest of the request may be new.
                self.note_forwarded(caller, intent);
                let result = self.with_moves(intent, result);
                self.state.tickets.answer_with(ticket, id, result);
            }
            // The messages behind one that waits for room get its reason, which their sender shows in its status.
            Admission::Refused(refusal)
                if matches!(refusal.kind(), RefusalKind::OutOfOrder { .. })
                    && let Some(full) = self.forward_obstacle(intent) =>
            {
                self.state
                    .tickets
                    .answer(id, Err(Refusal::new(refusal.kind(), full.message())));
            }
            Admission::Refused(refusal) => self.state.tickets.answer(id, Err(refusal)),
        }
    }

    /// Validates an intent and commits the result. The caller releases the answer with the commit group.
    pub(super) fn execute(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
    ) -> Answer {
        self.execute_rest(now, caller, intent, session, Vec::new())
    }

    /// Executes the rest of a batch. The answer also names the `refused` paths, whose edits were taken out of it.
    pub(super) fn execute_rest(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
        refused: Vec<(dhlrs_path::Path<'static>, Refusal)>,
    ) -> Answer {
        let before = Committer::new(&mut self.serving)
            .tree_before(&self.state.head, intent.reason.as_deref());
        let keyed = Keyed::of(now, &intent.extras);
        let mut judged = match keyed.and_then(|keyed| keyed.repeated(&self.state.head)) {
            Some(answer) => Judged::without_effect(answer, session),
            None => match self.judge(now, caller, intent, session) {
                Ok(mut decided) => {
                    for (path, refusal) in refused {
                        decided.0.skip(1, vec![refusal]);
                        decided.0.refused.push(path);
                    }
                    Judged::accepted(&self.state.head, caller, intent, session, keyed, decided)
                }
                Err(refusal) => Judged::refused(refusal, session),
            },
        };
        self.serving.waiting.resets.append(&mut judged.resets);
        let makes_revision = matches!(judged.records[0], Some(Record::Change { .. }));
        if makes_revision || judged.deadlines.is_some() {
            self.state.log_writer(now.wall_ms, makes_revision);
        }
        for record in judged
            .records
            .into_iter()
            .flatten()
            .chain(judged.keyed.map(Record::from))
            .chain(judged.deadlines)
        {
            log_judged(&mut self.state, record);
        }
        self.with_kind(|kind, cx| kind.note_signed(cx, now, judged.runs));
        if let Some((changes, lost)) = judged.changes {
            Committer::new(&mut self.serving).notify(&mut self.state, changes, lost, before);
        }
        if !judged.later_removes.is_empty() {
            let finished = self.with_kind(|kind, cx| match kind {
                Kind::Replicated(own) => {
                    own.finish_removal(&mut cx.replica(), now, judged.later_removes)
                }
                _ => Ok(()),
            });
            finished.map_err(Refusal::with_unknown_outcome)?;
        }
        judged.result
    }

    /// Validates an intent and, unless it is refused, applies its changes to head's tree.
    fn judge(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
    ) -> Result<(Ordered, Decided), Refusal> {
        check_envelope(intent)?;
        caller.check_write(&self.state.head.bag, intent)?;
        self.check_written_files(caller, intent)?;
        let rest = self.serving.forwards.without_echoes(intent);
        if rest.as_ref().is_some_and(|rest| rest.edits.is_empty()) {
            return Ok((Ordered::default(), Decided::Ops(Vec::new())));
        }
        let intent = rest.as_ref().unwrap_or(intent);
        let aimed = aimed_at_claim(&self.state.head, intent);
        let intent = aimed.as_ref().unwrap_or(intent);
        self.guards().check(intent)?;
        self.with_kind(|kind, cx| match kind {
            Kind::Replicated(own) => own.check_caught_up(&mut cx.replica(), intent),
            _ => Ok(()),
        })?;
        let planned = self.plan(now, caller, intent)?;
        let result = self.order(now, caller, &planned.intent, session);
        let (mut ordered, decided) = result.map_err(|refusal| planned.renumber(refusal))?;
        planned.finish(&mut ordered);
        Ok((ordered, decided))
    }

    fn plan<'a>(
        &self,
        now: Time,
        caller: &Caller,
        intent: &'a Intent,
    ) -> Result<Planned<'a>, Refusal> {
        let head = &self.state.head;
        // No document clears a deadline that an attribute has set.
        let is_strong = self.kind.strong().is_some();
        let has_ttl =
            |id| head.deadlines.get(id).is_some() && !(is_strong && has_attribute(&head.bag, id));
        let is_drafted = |item: &dhlrs_path::Path<'_>| {
            let mut changed = self
                .draft_events()
                .filter_map(|event| self.changed_path(event));
            self.awaits_feed() && changed.any(|path| path.starts_with(item.as_str()))
        };
        let is_replica = self.kind.replica().is_some();
        let context = Context {
            is_replica,
            server_time: (!is_replica).then_some(Timestamp::from_ms(now.wall_ms)),
            is_batch: !intent.atomic,
            is_literal: intent.origin() == WriteOrigin::Forward
                || intent.extras.contains(&Extra::Literal),
            is_untyped: intent.extras.contains(&Extra::Untyped),
            confirms: intent.extras.contains(&Extra::Confirm),
            has_policy: &|path| {
                PolicyBindings::of_root(head.bag.root().attributes())
                    .policy_at(path)
                    .is_some()
            },
            rebase_text: &|path, [base, saved, stored]| {
                let bindings = PolicyBindings::of_root(head.bag.root().attributes());
                let policies = self.kind.replica()?.reducer.policies();
                let merges =
                    policies.merges_text(bindings.policy_at(&head.bag.stored_node(path)?.path())?);
                merges.then(|| rebase_text(base, saved, stored))
            },
            seed: LabelSeed {
                wall_ms: now.wall_ms,
                process: self.state.config.node.as_str(),
                write: intent.msg_id.session,
            },
            has_ttl: head.deadlines.was_used.then_some(&has_ttl),
            is_drafted: &is_drafted,
            scopes: &caller.scopes,
            has_file: &|blob| {
                self.state
                    .files
                    .borrow_mut()
                    .has(blob, &head.bag, head.revision)
            },
        };
        Planned::new(head, intent, &context)
    }

    fn order(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
    ) -> Result<(Ordered, Decided), Refusal> {
        self.check_room(intent)?;
        let revision = self.state.head.next_revision();
        let mut room = Room::new(self.state.config.logged);
        room.take_meta(revision, caller, intent)?;
        if session.is_some() {
            let has_receipt = intent
                .extras
                .iter()
                .any(|extra| matches!(extra, Extra::Once(_)))
                || intent
                    .edits
                    .iter()
                    .any(|own| matches!(own.edit, Edit::Move { .. }));
            room.take_answer(intent.atomic && Edits::of(intent).len() == 1 && !has_receipt)?;
        }
        self.with_kind(|kind, cx| kind.order(cx, now, caller, intent, revision, room))
    }

    /// Orders the writes of triggers while the open commit group has room.
    pub(super) fn execute_emitted(&mut self, now: Time, out: &mut Outputs) {
        while !self.state.tickets.is_full()
            && let Some(emitted) = self.state.emitted.pop()
        {
            let caller = Caller::own(self.state.config.node.clone());
            let origin = self.begin_attribution(None, emitted.intent.reason.as_deref());
            if let Err(refusal) = self.execute(now, &caller, &emitted.intent, None) {
                self.note_refused_trigger(now, &refusal);
                out.push(Output::Warning(format!(
                    "a trigger's write was refused: {refusal}"
                )));
            }
            self.end_attribution(origin);
            self.resolving().reset_missing(out);
            self.state
                .emitted
                .note_ordered(self.state.head.revision, emitted);
        }
        self.state
            .emitted
            .note_durable(self.state.published.revision);
    }

    /// Lets rules or a mirror write while the open commit group has room.
    pub(super) fn follow_rules(&mut self, now: Time, out: &mut Outputs) {
        while let Some(concluded) = self.with_kind(|kind, cx| kind.conclude(cx, now, out)) {
            let is_history = self.kind.rules().is_some_and(Ruled::is_catching_up);
            self.conclude(now, concluded, out);
            if is_history {
                self.serving.readers.catch_up.revision = self.state.head.revision;
            }
            // Rules that read this store need every snapshot. Mirrors need only the published snapshots.
            if self.serving.readers.is_read(&self.state.config.name) {
                self.note_whole_state();
            }
        }
        self.note_whole_state();
    }

    fn note_whole_state(&mut self) {
        if let Kind::Ruled(ruled) = &mut self.kind {
            ruled.note_whole_state(&self.state.head, &mut self.serving.readers.states);
        }
    }

    pub(super) fn conclude(&mut self, now: Time, concluded: Concluded, out: &mut Outputs) {
        let Concluded {
            edits,
            reason,
            cause,
            warnings,
            logs,
            ..
        } = concluded;
        out.extend(logs.into_iter().map(Output::Log));
        out.extend(warnings.into_iter().map(Output::Warning));
        for edits in translate::packed(edits) {
            let caller = Caller::own(self.state.config.node.clone());
            let intent = Intent {
                msg_id: MsgId {
                    session: [0; 16],
                    counter: 0,
                },
                edits,
                // A conclusion that cannot be stored in a tree must not block other conclusions.
                atomic: false,
                incarnation: None,
                reason: reason.clone(),
                stamp: Stamp::new(now.wall_ms, 0).unwrap_or(Stamp::ZERO),
                cause: cause.clone(),
                emitted: Vec::new(),
                extras: vec![Extra::Literal],
            };
            self.set_concluding(true);
            let result = self.execute(now, &caller, &intent, None);
            self.set_concluding(false);
            let refused = match result {
                Ok(dhlrs_wire::Reply::Written(written)) => written.refusals.into_iter().next(),
                Ok(_) => None,
                Err(refusal) => Some(refusal),
            };
            if let Some(refusal) = refused {
                let what = match self.kind {
                    Kind::Mirror(_) => "a bag node of the source",
                    Kind::Ruled(_) => "a conclusion of the rules",
                    _ => "the removal of an expired bag node",
                };
                out.push(Output::Warning(format!(
                    "{what} cannot be stored: {refusal}"
                )));
            }
        }
    }

    fn set_concluding(&mut self, concludes: bool) {
        match &mut self.kind {
            Kind::Ruled(own) => own.set_concluding(concludes, self.state.tickets.number()),
            Kind::Mirror(own) => own.is_writing = concludes,
            _ => {}
        }
    }
}
