//! Runs an intent through the steps of a write. The intent may come from a request, a trigger or the store's own rules.

use dhlrs_bag::{Edit, MsgId, Timestamp};
use dhlrs_clock::{Stamp, Time};
use dhlrs_document::{Context, LabelSeed};
use dhlrs_policy::PolicyBindings;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::messages::packed;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_core::serving::resolve::Resolving;
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::apply::{Decided, Validated};
use dhlrs_store_core::write::commit::log_validated;
use dhlrs_store_core::write::guard::Guards;
use dhlrs_store_core::write::idempotency::Keyed;
use dhlrs_store_core::write::intent::{
    Admission, admit, check_envelope, requires_sync, unknown_session,
};
use dhlrs_store_core::write::order::{Edits, Ordered};
use dhlrs_store_core::write::planning::Planned;
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_store_outlets::{Forwarding, with_moves};
use dhlrs_wire::{Answer, Extra, Intent, Refusal, RefusalKind, WriteOrigin};

use crate::kinds::strong::map_keys::has_attribute;
use crate::kinds::{self, Kind, Setup};
use crate::machine::archive::execute_request;
use crate::machine::attributions::{begin_attribution, end_attribution};
use crate::machine::capacity::{check_room, forward_obstacle};
use crate::machine::checkpoints::Checkpointer;
use crate::machine::locks::aimed_at_claim;
use crate::machine::named_blobs::check_written_files;
use crate::machine::questions::Polls;
use crate::serving::Serving;

/// Borrows the parts of a store that a write passes through.
pub(crate) struct Writer<'a> {
    pub(crate) state: &'a mut State,
    pub(crate) serving: &'a mut Serving,
    pub(crate) kind: &'a mut Kind,
    pub(crate) setup: &'a Setup,
}

impl Writer<'_> {
    pub(crate) const fn polls(&mut self) -> Polls<'_> {
        Polls {
            state: self.state,
            serving: self.serving,
            kind: self.kind,
        }
    }

    pub(crate) const fn checkpointer(&mut self) -> Checkpointer<'_> {
        Checkpointer {
            state: self.state,
            serving: self.serving,
            kind: self.kind,
        }
    }

    /// Calls the kind with the other parts of the store.
    pub(crate) fn with_kind<T>(
        &mut self,
        call: impl FnOnce(&mut Kind, &mut kinds::Context<'_>) -> T,
    ) -> T {
        let mut cx = kinds::Context {
            state: self.state,
            serving: self.serving,
            setup: self.setup,
        };
        call(self.kind, &mut cx)
    }

    pub(crate) fn resolving(&mut self) -> Resolving<'_> {
        self.serving.resolving(self.state)
    }

    pub(crate) fn forwarding(&mut self) -> Forwarding<'_> {
        forwarding_of(self.state, self.serving, self.kind)
    }

    pub(crate) fn write(
        &mut self,
        now: Time,
        id: RequestId,
        caller: &Caller,
        intent: &Intent,
        out: &mut Outputs,
    ) {
        if !self.kind.validates_writes(self.state, id, out) || !self.state.takes_more(id, out) {
            return;
        }
        match admit(&self.state.head, caller, intent) {
            // A strong store requires a session. Without a session, a refusal is not logged, so no quorum would confirm
            // the refusal.
            Admission::Validate { session: None } if self.kind.strong().is_some() => {
                self.state.commit_groups.answer(id, Err(unknown_session()));
            }
            Admission::Validate { .. }
                if let Some(refusal) = forward_obstacle(self.state, self.kind, intent) =>
            {
                self.state.commit_groups.answer(id, Err(refusal));
            }
            Admission::Validate { .. }
                if let Some(keyed) = Keyed::of(now, &intent.extras)
                    && let Some(refusal) = keyed.obstacle(&self.state.head) =>
            {
                self.state.commit_groups.answer(id, Err(refusal));
            }
            Admission::Validate { session } => {
                if let (Some(own), Some(write)) = (self.kind.strong_mut(), session) {
                    own.note_validated(self.state.commit_groups.number(), write);
                }
                let warning = self.serving.forwards.replica_echo_warning(&intent.cause);
                out.extend(warning.map(Output::Warning));
                self.serving
                    .forwarding(self.state)
                    .note_forwarded(caller, intent);
                let result = execute_request(self, now, caller, intent, session);
                self.serving.omissions.warn_of_equal_value(
                    &self.serving.forwards,
                    intent,
                    &result,
                    out,
                );
                if requires_sync(intent, &result) {
                    self.state.commit_groups.require_sync();
                }
                self.resolving().reset_missing(out);
                self.state.commit_groups.answer(id, result);
            }
            Admission::Answered {
                commit_group,
                result,
            } => {
                // The rest of the request may be new.
                self.serving
                    .forwarding(self.state)
                    .note_forwarded(caller, intent);
                let result = with_moves(&self.state.head, intent, result);
                self.state
                    .commit_groups
                    .answer_with(commit_group, id, result);
            }
            // The messages behind one that waits for room get its reason, which their sender shows in its status.
            Admission::Refused(refusal)
                if matches!(refusal.kind(), RefusalKind::OutOfOrder { .. })
                    && let Some(full) = forward_obstacle(self.state, self.kind, intent) =>
            {
                self.state
                    .commit_groups
                    .answer(id, Err(Refusal::new(refusal.kind(), full.message())));
            }
            Admission::Refused(refusal) => self.state.commit_groups.answer(id, Err(refusal)),
        }
    }

    /// Validates an intent and commits the result. The caller releases the answer with the commit group.
    pub(crate) fn execute(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
    ) -> Answer {
        self.execute_rest(now, caller, intent, session, Vec::new())
    }

    /// Executes the rest of a batch. The answer also names the `refused` paths, whose edits were taken out of it.
    pub(crate) fn execute_rest(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
        refused: Vec<(dhlrs_path::Path<'static>, Refusal)>,
    ) -> Answer {
        let before = self
            .serving
            .committer()
            .tree_before(&self.state.head, intent.reason.as_deref());
        let keyed = Keyed::of(now, &intent.extras);
        let mut validated = match keyed.and_then(|keyed| keyed.repeated(&self.state.head)) {
            Some(answer) => Validated::without_effect(answer, session),
            None => match self.validate(now, caller, intent, session) {
                Ok(mut decided) => {
                    for (path, refusal) in refused {
                        decided.0.skip(1, vec![refusal]);
                        decided.0.refused.push(path);
                    }
                    Validated::accepted(&self.state.head, caller, intent, session, keyed, decided)
                }
                Err(refusal) => Validated::refused(refusal, session),
            },
        };
        self.serving.waiting.resets.append(&mut validated.resets);
        let makes_revision = matches!(validated.records[0], Some(Record::Change { .. }));
        if makes_revision || validated.deadlines.is_some() {
            self.state.log_writer(now.wall_ms, makes_revision);
        }
        for record in validated
            .records
            .into_iter()
            .flatten()
            .chain(validated.keyed.map(Record::from))
            .chain(validated.deadlines)
        {
            log_validated(self.state, record);
        }
        self.with_kind(|kind, cx| kind.note_signed(cx, now, validated.runs));
        if let Some((changes, lost)) = validated.changes {
            self.serving
                .committer()
                .notify(self.state, changes, lost, before);
        }
        #[cfg(feature = "replicated")]
        if !validated.later_removes.is_empty() {
            let finished = self.with_kind(|kind, cx| match kind {
                Kind::Replicated(own) => {
                    own.finish_removal(&mut cx.replica(), now, validated.later_removes)
                }
                _ => Ok(()),
            });
            finished.map_err(Refusal::with_unknown_outcome)?;
        }
        validated.result
    }

    /// Validates an intent and, unless it is refused, applies its changes to head's tree.
    fn validate(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
    ) -> Result<(Ordered, Decided), Refusal> {
        check_envelope(intent)?;
        caller.check_write(&self.state.head.bag, intent)?;
        check_written_files(self.state, self.kind, caller, intent)?;
        let rest = self.serving.forwards.without_echoes(intent);
        if rest.as_ref().is_some_and(|rest| rest.edits.is_empty()) {
            return Ok((Ordered::default(), Decided::Ops(Vec::new())));
        }
        let intent = rest.as_ref().unwrap_or(intent);
        let aimed = aimed_at_claim(&self.state.head, intent);
        let intent = aimed.as_ref().unwrap_or(intent);
        guards(self.state, self.serving, self.kind).check(intent)?;
        #[cfg(feature = "replicated")]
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
        let is_drafted = |item: &dhlrs_path::Path<'_>| match &*self.kind {
            #[cfg(feature = "replicated")]
            Kind::Replicated(_) => self
                .kind
                .view(self.state, &self.serving.neighbours)
                .is_drafted(item),
            _ => false,
        };
        let is_replica = self.kind.is_replica();
        let context = Context {
            is_replica,
            server_time: (!is_replica).then_some(Timestamp::from_ms(now.wall_ms)),
            is_batch: !intent.atomic,
            is_literal: intent.origin() == WriteOrigin::Forward
                || intent.extras.contains(&Extra::Literal),
            may_copy: !intent.is_of_caller(),
            is_untyped: intent.extras.contains(&Extra::Untyped),
            confirms: intent.extras.contains(&Extra::Confirm),
            has_policy: &|path| {
                PolicyBindings::of_root(head.bag.root().attributes())
                    .policy_at(path)
                    .is_some()
            },
            rebase_text: &|path, [base, saved, stored]| match &*self.kind {
                #[cfg(feature = "replicated")]
                Kind::Replicated(own) => {
                    let bindings = PolicyBindings::of_root(head.bag.root().attributes());
                    let policy = bindings.policy_at(&head.bag.stored_node(path)?.path())?;
                    let merges = own.replica.reducer().policies().merges_text(policy);
                    merges.then(|| dhlrs_policy::rebase_text(base, saved, stored))
                }
                _ => None,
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
        check_room(self.state, self.kind, intent)?;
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
    pub(crate) fn execute_emitted(&mut self, now: Time, out: &mut Outputs) {
        while !self.state.commit_groups.is_full()
            && let Some(emitted) = self.state.emitted.pop()
        {
            let caller = Caller::own(self.state.config.node.clone());
            let origin = begin_attribution(
                self.state,
                self.kind,
                None,
                emitted.intent.reason.as_deref(),
            );
            if let Err(refusal) = self.execute(now, &caller, &emitted.intent, None) {
                self.state.emitted.note_refused(now, &refusal);
                out.push(Output::Warning(format!(
                    "a trigger's write was refused: {refusal}"
                )));
            }
            end_attribution(self.state, self.kind, origin);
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
    pub(crate) fn follow_rules(&mut self, now: Time, out: &mut Outputs) {
        while let Some(concluded) = self.with_kind(|kind, cx| kind.conclude(cx, now, out)) {
            let is_history = self.kind.has_rules() && self.kind.is_catching_up();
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
        #[cfg(feature = "rules")]
        if let Kind::RuleStore(rule_store) = &mut *self.kind {
            rule_store.note_whole_state(&self.state.head, &mut self.serving.readers.states);
        }
    }

    pub(crate) fn conclude(&mut self, now: Time, concluded: Concluded, out: &mut Outputs) {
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
        for edits in packed(edits) {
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
                    #[cfg(feature = "rules")]
                    Kind::RuleStore(_) => "a conclusion of the rules",
                    _ => "the removal of an expired bag node",
                };
                out.push(Output::Warning(format!(
                    "{what} cannot be stored: {refusal}"
                )));
            }
        }
    }

    fn set_concluding(&mut self, concludes: bool) {
        match &mut *self.kind {
            #[cfg(feature = "rules")]
            Kind::RuleStore(own) => {
                own.set_concluding(concludes, self.state.commit_groups.number())
            }
            Kind::Mirror(own) => own.is_writing = concludes,
            _ => {}
        }
    }
}

pub(crate) fn guards<'a>(state: &'a State, serving: &'a Serving, kind: &Kind) -> Guards<'a> {
    Guards {
        state,
        watches: &serving.watches,
        lead: kind.lead(),
    }
}

pub(crate) fn forwarding_of<'a>(
    state: &'a mut State,
    serving: &'a mut Serving,
    kind: &Kind,
) -> Forwarding<'a> {
    // A replica has to examine all its links to find out whether it lacks events.
    let is_asked = !kind.is_replica() || serving.forwards.wants_comparison();
    let is_incomplete = (is_asked && !serving.forwards.is_empty())
        .then(|| !kind.is_complete(state) || kind.lacks_events(&serving.neighbours));
    let setting = &mut serving.forwards.setting;
    setting.is_mirror = kind.mirror().is_some();
    setting.is_incomplete = is_incomplete;
    serving.forwarding(state)
}
