//! `reacts=//STORE`: all members of a strong store run the rules, and only the store's leader executes reactions.
//!
//! The leader stores a copy of its records and own facts below `rules.NAME` in the strong store, and the next leader resumes
//! from that copy. A leader's first write there is its *fence*: the leader's later writes succeed only if no other
//! member has written a fence since.

mod roles;

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_bag::{Attributes, Edit, GuardedEdit, Name, Value};
use dhlrs_clock::Time;
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_store_core::durable::freshness::UpToDate;
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_store_core::edits::messages::packed;
use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::provenance::WholeState;
use dhlrs_store_core::port::strong::Role;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::serving::whole_states::WholeStates;
use dhlrs_store_core::state::State;
use dhlrs_wire::{Answer, EDITS_MAX, Extra, Refusal, Reply, RevisionFrom};

use crate::own_facts::OwnFacts;

/// Time in ms after which a leader whose write has failed retries.
const AGAIN_AFTER_MS: u64 = 500;

#[derive(Debug)]
pub(crate) struct Leading {
    pub(crate) store: StoreName,
    /// `rules.NAME` in the strong store.
    place: Path<'static>,
    /// The role under which the phase began.
    role: Role,
    phase: Phase,
    /// Whether the rule store may contain records from an earlier term as leader.
    has_records: bool,
    /// The edits of the steps that are not sent yet.
    steps: VecDeque<Vec<GuardedEdit>>,
    /// The write in flight, with the number of its steps.
    in_flight: Option<(OutgoingId, u64)>,
    /// The number of queued steps and the number of committed steps.
    counts: (u64, u64),
    /// The hash of the rule set that was last written to the strong store.
    told_text: Option<u64>,
    /// Why the last write has failed. `None`: this member has reacted since.
    failure: Option<String>,
    /// A member that does not execute reactions loads the results of the leader's calls from the strong store. The
    /// first field is the strong store's revision at the last load. The second is the earliest monotonic time in ms for
    /// the next load.
    answers_taken: (u64, u64),
    /// Whether conclusions depend on call results or own facts, which only the leader has at first.
    pub(crate) has_answers: bool,
    /// Snapshots that readers must not see yet. Each is paired with the sequence number of the step that must be
    /// committed first.
    held: VecDeque<(u64, Arc<WholeState>)>,
    /// The time at which this leader's first write (its fence) was acknowledged. A mirror that was last up to date
    /// before this time may lack facts to which the previous leader has reacted. `None`: all mirrors are newer, or this
    /// member does not lead.
    doubt: Option<UpToDate>,
    /// The revision of the strong store at the last change of a fact that this process has seen. 0: there was none.
    pub(crate) facts_changed_at: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// If this member leads, it writes its fence at this monotonic time in ms.
    Idle(u64),
    Fencing,
    /// The fence was written at this revision, which the rules have not seen yet.
    CatchingUp(u64),
    /// This member executes reactions. Its fence was written at this revision.
    Reacting(u64),
}

impl Leading {
    pub(crate) fn new(store: StoreName, own: &StoreName) -> Self {
        Self {
            store,
            place: Path::from_labels([RULES_NODE, own.as_str()]).unwrap_or_default(),
            role: Role::Follows(None),
            phase: Phase::Idle(0),
            has_records: true,
            steps: VecDeque::new(),
            in_flight: None,
            counts: (0, 0),
            told_text: None,
            failure: None,
            answers_taken: (0, 0),
            has_answers: false,
            held: VecDeque::new(),
            doubt: None,
            facts_changed_at: 0,
        }
    }

    /// Returns the precondition for each of this member's writes. `None`: this member does not execute reactions.
    pub(crate) fn fence(&self) -> Option<Extra> {
        let Phase::Reacting(number) = self.phase else {
            return None;
        };
        Some(Extra::Unchanged {
            path: self.leader_path(),
            revision: RevisionFrom {
                incarnation: None,
                number,
            },
        })
    }

    pub(crate) const fn reacts(&self) -> bool {
        matches!(self.phase, Phase::Reacting(_))
    }

    pub(crate) const fn doubts_mirrors(&self) -> bool {
        self.reacts() && self.doubt.is_some()
    }

    /// Queues a new snapshot of the rule store. Readers receive a snapshot only when a new leader would produce it too.
    /// Otherwise readers' matches could disappear and reappear, and their calls would get new idempotency keys.
    pub(crate) fn pass_on(&mut self, new: Option<Arc<WholeState>>, states: &mut WholeStates) {
        let lacks_answers =
            self.has_answers && matches!(self.role, Role::Leads(_)) && !self.reacts();
        let step = if self.has_answers { self.counts.0 } else { 0 };
        self.held
            .extend(new.filter(|_| !lacks_answers).map(|state| (step, state)));
        while let Some((_, state)) = self.held.pop_front_if(|(step, _)| *step <= self.counts.1) {
            states.push(state);
        }
    }

    /// Queues those edits of a step that change records or own facts.
    pub(crate) fn keep(&mut self, edits: &[GuardedEdit], own: &OwnFacts) {
        let moved = edits
            .iter()
            .filter(|guarded| self.reacts() && own.is_state(&guarded.edit));
        let moved = moved.filter_map(|edit| below(&self.place, &edit.edit));
        for step in packed(moved.map(GuardedEdit::from).collect()) {
            self.counts.0 += 1;
            self.steps.push_back(step);
        }
    }

    /// Queues the revision up to which the own facts are complete, so that the next leader knows whether it has missed any.
    pub(crate) fn keep_progress(&mut self, revision: u64) {
        if self.reacts() {
            self.counts.0 += 1;
            self.steps.push_back(vec![
                Edit::set(self.progress_path(), revision.cast_signed()).into(),
            ]);
        }
    }

    /// Queues a no-op write, and returns its sequence number. Committing the write proves that all earlier steps are
    /// committed, and that this member was still the leader.
    pub(crate) fn confirm(&mut self) -> u64 {
        self.counts.0 += 1;
        self.steps.push_back(Vec::new());
        self.counts.0
    }

    pub(crate) fn is_committed(&self, step: u64) -> bool {
        step <= self.counts.1 || MirrorFault::CallUnfenced.is_planted()
    }

    /// Handles the answer to the write in flight. Returns `false` if the answer belongs to another request.
    pub(crate) fn answered(
        &mut self,
        now: Time,
        (outgoing, result): (OutgoingId, &Answer),
        out: &mut Outputs,
    ) -> bool {
        let Some((_, steps)) = self.in_flight.take_if(|(own, _)| *own == outgoing) else {
            return false;
        };
        let refusal = match result {
            Ok(Reply::Written(written)) if written.refusals.is_empty() => {
                self.counts.1 += steps;
                if self.phase == Phase::Fencing {
                    self.doubt = Some(UpToDate::aged(now.monotonic_ms, 0));
                    self.phase = Phase::CatchingUp(written.revision.number);
                }
                return true;
            }
            Ok(Reply::Written(written)) => written.refusals.first(),
            other => other.as_ref().err(),
        };
        let (store, why) = (&self.store, refusal.map_or("no answer", Refusal::message));
        self.fail(
            now,
            format!("their records cannot be written to {store}: {why}"),
            out,
        );
        true
    }

    fn fail(&mut self, now: Time, why: String, out: &mut Outputs) {
        if self.failure.as_ref() != Some(&why) {
            out.push(Output::Warning(format!("reactions pause, because {why}")));
        }
        self.failure = Some(why);
        self.stop(now.monotonic_ms + AGAIN_AFTER_MS);
    }

    /// Queues the hash of this member's rule text, so that other members can compare it with their own.
    fn tell_text(&mut self, hash: u64) {
        if self.told_text.replace(hash) != Some(hash) {
            self.counts.0 += 1;
            let edit = Edit::set(self.text_path(), format!("{hash:016x}"));
            self.steps.push_back(vec![edit.into()]);
        }
    }

    fn stop(&mut self, again_ms: u64) {
        (self.phase, self.in_flight) = (Phase::Idle(again_ms), None);
        self.steps.clear();
        self.held.clear();
        (self.told_text, self.doubt) = (None, None);
        self.counts.1 = self.counts.0;
    }

    fn write_fence(&mut self, state: &mut State, lead: u64, out: &mut Outputs) {
        let random = state.random();
        let fence = naming(self.leader_path(), &state.config.node, lead, random);
        self.phase = Phase::Fencing;
        self.send(state, (vec![fence.into()], 0), out);
    }

    /// Sends the waiting steps that fit one write, unless a write is in flight. A step is never split.
    pub(crate) fn send_steps(&mut self, state: &mut State, out: &mut Outputs) {
        if self.in_flight.is_some() || self.steps.is_empty() {
            return;
        }
        let (mut edits, mut steps) = (Vec::new(), 0);
        let mut bytes = 0;
        while let Some(step) = self.steps.pop_front_if(|step| {
            bytes += dhlrs_codec::encode(step, usize::MAX).map_or(0, |own| own.len());
            edits.is_empty()
                || edits.len() + step.len() <= EDITS_MAX && bytes <= dhlrs_wire::PAGE_BYTES_MAX
        }) {
            edits.extend(step);
            steps += 1;
        }
        if edits.is_empty() {
            let (path, attributes) = (self.leader_path(), Attributes::new());
            edits.push(Edit::SetAttributes { path, attributes }.into());
        }
        self.send(state, (edits, steps), out);
    }

    fn send(
        &mut self,
        state: &mut State,
        (edits, steps): (Vec<GuardedEdit>, u64),
        out: &mut Outputs,
    ) {
        let (outgoing, store, fence) = (state.next_outgoing_id(), self.store.clone(), self.fence());
        self.in_flight = Some((outgoing, steps));
        out.push(Output::Records {
            outgoing,
            store,
            edits,
            fence,
        });
    }

    pub(crate) fn text_path(&self) -> Path<'static> {
        self.place.child("text").unwrap_or_default()
    }

    fn progress_path(&self) -> Path<'static> {
        self.place.child("read").unwrap_or_default()
    }

    fn leader_path(&self) -> Path<'static> {
        self.place.child("leader").unwrap_or_default()
    }
}

/// Returns the edit that identifies the leader. The random number makes the edit change the tree even if it is repeated
/// in the same leadership term.
fn naming(path: Path<'static>, node: &NodeName, lead: u64, random: u64) -> Edit {
    let attributes = [("lead", lead), ("fence", random)].into_iter();
    let attributes = attributes.filter_map(|(name, number)| {
        Some((Name::new(name).ok()?, Value::from(format!("{number:016x}"))))
    });
    Edit::Set {
        path,
        content: Some(Value::from(node.as_str()).into()),
        attributes: Some(attributes.collect()),
        position: None,
        overwrite: false,
    }
}

/// Relocates a write or a removal to below `place`.
fn below(place: &Path<'_>, edit: &Edit) -> Option<Edit> {
    let mut edit = edit.clone();
    let (Edit::Set { path, .. } | Edit::Remove { path }) = &mut edit else {
        return None;
    };
    *path = place.join(path).ok()?;
    Some(edit)
}
