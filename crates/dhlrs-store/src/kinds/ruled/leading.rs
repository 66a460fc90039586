//! `reacts=//STORE`: all members of a strong store run the rules, and its leader reacts.
//!
//! The leader keeps a copy of its records below `rules.NAME` in the strong store, from which the next leader takes over. Its
//! first write there is the *fence*: each later one holds only if no other member has written a fence since.

use std::collections::VecDeque;

use dhlrs_bag::{Attributes, Edit, GuardedEdit, Name, Snapshot, Value};
use dhlrs_clock::Time;
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_wire::{ChangedRow, EDITS_MAX, Extra, Refusal, Reply, RevisionFrom};

use crate::durable::standing::UpToDate;
use crate::kinds::Concluded;
use crate::kinds::difference::TreeDifference;
use crate::kinds::ruled::nodes::KEPT_BY_LEADER;
use crate::kinds::ruled::{RULES_NODE, RuleContext, Ruled};
use crate::planted::MirrorFault;
use crate::port::Output;
use crate::port::extended::{ExtendedOutput, Outputs};
use crate::request::ErrandId;
use crate::serving::forward::translate::packed;
use crate::serving::questions::RegionRows;
use crate::state::State;

/// Time in ms after which a leader whose write has failed begins again.
const AGAIN_AFTER_MS: u64 = 500;

#[derive(Debug)]
pub(super) struct Leading {
    pub(super) store: StoreName,
    /// `rules.NAME` in the strong store.
    place: Path<'static>,
    /// The lead under which the phase began. `None`: this member does not lead.
    lead: Option<u64>,
    phase: Phase,
    /// Whether the rule store may have records of an earlier time as the leader.
    has_records: bool,
    /// The edits of the steps that are not sent yet.
    steps: VecDeque<Vec<GuardedEdit>>,
    /// The write in flight, with the number of its steps.
    in_flight: Option<(ErrandId, u64)>,
    /// The number of steps that were queued, and of those that are committed.
    counts: (u64, u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// If this member leads, it writes its fence at this monotonic time in ms.
    Idle(u64),
    Fencing,
    /// The fence has this revision, and was answered at this time. The rules lack newer facts.
    CatchingUp(u64, UpToDate),
    /// The fence has this revision.
    Reacting(u64),
}

impl Leading {
    pub(super) fn new(store: StoreName, own: &StoreName) -> Self {
        Self {
            store,
            place: Path::from_labels([RULES_NODE, own.as_str()]).unwrap_or_default(),
            lead: None,
            phase: Phase::Idle(0),
            has_records: true,
            steps: VecDeque::new(),
            in_flight: None,
            counts: (0, 0),
        }
    }

    /// The condition of each write of this member. `None`: it does not react.
    pub(super) fn fence(&self) -> Option<Extra> {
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

    pub(super) const fn reacts(&self) -> bool {
        matches!(self.phase, Phase::Reacting(_))
    }

    /// Queues those edits of a step that change records.
    pub(super) fn keep(&mut self, edits: &[GuardedEdit]) {
        let moved = edits.iter().filter(|_| self.reacts());
        let moved = moved.filter_map(|edit| below(&self.place, &edit.edit));
        for step in packed(moved.map(GuardedEdit::from).collect()) {
            self.counts.0 += 1;
            self.steps.push_back(step);
        }
    }

    /// Queues a write that changes nothing. When it is committed, so are the steps before it, and this member has still
    /// led. Returns its number.
    pub(super) fn confirm(&mut self) -> u64 {
        self.counts.0 += 1;
        self.steps.push_back(Vec::new());
        self.counts.0
    }

    pub(super) fn is_committed(&self, step: u64) -> bool {
        step <= self.counts.1 || MirrorFault::CallUnfenced.is_planted()
    }

    /// Takes the answer to a write. Returns `false` if the request was another one.
    pub(super) fn answered(
        &mut self,
        now: Time,
        (errand, result): (ErrandId, &Result<Reply, Refusal>),
        out: &mut Outputs,
    ) -> bool {
        let Some((_, steps)) = self.in_flight.take_if(|(own, _)| *own == errand) else {
            return false;
        };
        let refusal = match result {
            Ok(Reply::Written(written)) if written.first_skipped.is_empty() => {
                self.counts.1 += steps;
                if self.phase == Phase::Fencing {
                    let answered = UpToDate::aged(now.monotonic_ms, 0);
                    self.phase = Phase::CatchingUp(written.revision.number, answered);
                }
                return true;
            }
            Ok(Reply::Written(written)) => written.first_skipped.first(),
            other => other.as_ref().err(),
        };
        let (store, why) = (&self.store, refusal.map_or("no answer", Refusal::message));
        out.push(Output::Warning(format!(
            "reactions pause, because their records cannot be written to {store}: {why}"
        )));
        self.stop(now.monotonic_ms + AGAIN_AFTER_MS);
        true
    }

    /// Monotonic time in ms at which this member writes its fence. `None`: that is not due.
    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        match self.phase {
            Phase::Idle(at_ms) => self.lead.map(|_| at_ms),
            _ => None,
        }
    }

    fn stop(&mut self, again_ms: u64) {
        (self.phase, self.in_flight) = (Phase::Idle(again_ms), None);
        self.steps.clear();
        self.counts.1 = self.counts.0;
    }

    fn write_fence(&mut self, state: &mut State, lead: u64, out: &mut Outputs) {
        let random = state.random();
        let fence = naming(self.leader_path(), &state.config.node, lead, random);
        self.phase = Phase::Fencing;
        self.send(state, (vec![fence.into()], 0), out);
    }

    /// Sends the waiting steps that fit one write, unless a write is in flight. No step is cut in two.
    pub(super) fn send_steps(&mut self, state: &mut State, out: &mut Outputs) {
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
        let (errand, store, fence) = (state.next_errand(), self.store.clone(), self.fence());
        self.in_flight = Some((errand, steps));
        out.push(ExtendedOutput::Records {
            errand,
            store,
            edits,
            fence,
        });
    }

    fn leader_path(&self) -> Path<'static> {
        self.place.child("leader").unwrap_or_default()
    }
}

impl Ruled {
    /// The condition of a rule's write to the strong store. `None`: there is no such store, or this member does not react.
    pub(crate) fn fence(&self) -> Option<Extra> {
        self.leading.as_ref()?.fence()
    }

    /// Follows the role of this member. Returns the edits by which the rules begin anew, if they do.
    pub(super) fn follow_lead(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        let leading = self.leading.as_mut()?;
        let lead = cx.setup.leads.get(&leading.store).copied();
        if std::mem::replace(&mut leading.lead, lead) != lead {
            leading.stop(0);
        }
        if !leading.reacts() && std::mem::take(&mut leading.has_records) {
            return Some(self.begin_anew(cx.state, None));
        }
        match (leading.phase, lead) {
            (Phase::Idle(at_ms), Some(lead)) if at_ms <= now.monotonic_ms => {
                leading.write_fence(cx.state, lead, out)
            }
            (Phase::CatchingUp(fence, answered), _)
                if self.reasoner.is_some() && self.inbox.is_empty() =>
            {
                let seen = self.sources.get(&leading.store)?.as_ref()?;
                let has_newest = seen.revision >= fence
                    && self.ages.oldest().is_none_or(|oldest| oldest > answered);
                if has_newest || MirrorFault::LeaderDoesNotWait.is_planted() {
                    (leading.phase, leading.has_records) = (Phase::Reacting(fence), true);
                    let records = (seen.tree.clone(), leading.place.clone());
                    return Some(self.begin_anew(cx.state, Some(records)));
                }
            }
            _ => {}
        }
        None
    }

    /// Starts the rules as after a restart. Their records become those below a path of a tree, or none.
    fn begin_anew(
        &mut self,
        state: &State,
        records: Option<(Snapshot, Path<'static>)>,
    ) -> Concluded {
        let head = state.head.bag.snapshot();
        let mut difference = TreeDifference::new(&head);
        for own in KEPT_BY_LEADER
            .iter()
            .filter_map(|label| Path::from_labels([label]).ok())
        {
            let kept = records
                .iter()
                .filter_map(|(tree, place)| Some((tree.clone(), place.join(&own).ok()?)));
            let mut rows = kept.map(|(tree, path)| RegionRows::full(tree, path)).next();
            if rows.is_none() {
                difference.take(ChangedRow::Missing(own.clone()));
            }
            while let Some(rows) = rows.as_mut().filter(|rows| !rows.is_done()) {
                for mut row in rows.next_page() {
                    if let ChangedRow::Missing(path) | ChangedRow::Top { path, .. } = &mut row {
                        path.clone_from(&own);
                    }
                    difference.take(row);
                }
            }
        }
        if let Some(reasoner) = self.reasoner.take() {
            self.next
                .get_or_insert_with(|| (reasoner.rules().clone(), false));
        }
        self.under_way.clear();
        self.calls.clear();
        self.progress = None;
        self.problems.clear();
        Concluded::of(difference.edits(), "leader".to_owned())
    }
}

/// The edit that names the leader. The random number makes it a change even if the same lead writes it again.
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

/// An edit of a record as it is below `place`. `None`: it is no such edit.
fn below(place: &Path<'_>, edit: &Edit) -> Option<Edit> {
    let top = edit.path().step_texts().next()?;
    let mut edit = KEPT_BY_LEADER.contains(&top).then(|| edit.clone())?;
    let (Edit::Set { path, .. } | Edit::Remove { path }) = &mut edit else {
        return None;
    };
    *path = place.join(path).ok()?;
    Some(edit)
}
