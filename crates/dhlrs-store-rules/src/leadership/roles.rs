//! How the rules of a member respond to a change of its role.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Edit, Snapshot, Text, Value};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_rules::Changes;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::kinds::difference::TreeDifference;
use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::port::strong::Role;
use dhlrs_store_core::serving::questions::RegionRows;
use dhlrs_store_core::state::State;
use dhlrs_wire::{ChangedRow, Extra};

use super::{Leading, Phase};
use crate::nodes::{FIRED, KEPT_BY_LEADER};
use crate::own_facts;
use crate::restores::uncommitted_records;
use crate::rule_store::{RuleContext, RuleStore};

/// Minimum interval in ms at which a follower checks the results of the leader's calls. New results restart the
/// follower's rules.
const ANSWERS_EVERY_MS: u64 = 2_000;

impl RuleStore {
    /// Returns the precondition of a rule's write to the strong store. `None`: there is no such store, or this member
    /// does not react.
    pub fn fence(&self) -> Option<Extra> {
        self.leading.as_ref()?.fence()
    }

    /// Responds to this member's current role. If the rules restart, returns the edits for the restart.
    pub(crate) fn follow_lead(
        &mut self,
        cx: &mut RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        let leading = self.leading.as_mut()?;
        let role = cx
            .setup
            .roles
            .get(&leading.store)
            .unwrap_or(&Role::Follows(None));
        if leading.role != *role {
            (leading.role, leading.failure) = (role.clone(), None);
            leading.stop(0);
            // Readers may not have received the last state.
            self.last_state = None;
        }
        let seen = self.sources.get(&leading.store);
        // Stop reacting if the `leader` node has changed since our fence write. The cause is a user's write, or a
        // former leader's delayed fence write.
        if let (Phase::Reacting(fence), Some(seen)) = (leading.phase, seen)
            && seen.revision >= fence
            && (seen.tree.stored_node(&leading.leader_path()))
                .is_none_or(|node| node.revision() > fence)
        {
            let why = format!(
                "another writer has changed {} in {}",
                leading.leader_path(),
                leading.store
            );
            leading.fail(now, why, out);
        }
        if !leading.reacts() && std::mem::take(&mut leading.has_records) {
            // Conclusions follow from the answers in `fired`.
            let others = KEPT_BY_LEADER.into_iter().filter(|label| *label != FIRED);
            return Some(self.begin_with(replaced(cx.state, others, None)));
        }
        match (leading.phase, &leading.role) {
            (Phase::Idle(at_ms), &Role::Leads(lead)) if at_ms <= now.monotonic_ms => {
                leading.write_fence(cx.state, lead, out)
            }
            (Phase::CatchingUp(fence), _) if self.reasoner.is_some() && self.inbox.is_empty() => {
                let seen = seen?;
                if seen.revision >= fence || MirrorFault::LeaderDoesNotWait.is_planted() {
                    (leading.phase, leading.has_records, leading.failure) =
                        (Phase::Reacting(fence), true, None);
                    let mut records = replaced(
                        cx.state,
                        KEPT_BY_LEADER
                            .into_iter()
                            .chain(self.own.types.iter().map(Text::as_str)),
                        Some((&seen.tree, &leading.place)),
                    );
                    let mut restored = uncommitted_records(
                        &cx.state.head.bag.snapshot(),
                        seen.tree.stored_node(&leading.place),
                    );
                    let read = seen
                        .tree
                        .get(leading.progress_path().as_str())
                        .and_then(Value::as_int)
                        .map(i64::cast_unsigned);
                    // The tree shows changes from before this process, and the process has seen removals.
                    let mut facts = self.facts.get(&leading.store).into_iter().flatten();
                    if let Some(read) = read.filter(|_| self.own.are_written)
                        && (leading.facts_changed_at > read
                            || facts.any(|facts| facts.changed_since(&seen.tree, read)))
                    {
                        restored.extend(own_facts::missed(leading.store.as_str(), fence));
                    }
                    leading.keep(&restored, &self.own);
                    records.edits.extend(restored);
                    return Some(self.begin_with(records));
                }
            }
            (Phase::Reacting(_), _) if self.reasoner.is_some() => leading.tell_text(self.text_hash),
            _ => {}
        }
        self.take_answers(cx.state, now)
    }

    /// Drops the previous leader's reaction records whose matches no longer exist. Waits until every mirror has heard
    /// from its source during this leader's term.
    pub(crate) fn end_doubt(&mut self, state: &State, now: Time) -> Option<Concluded> {
        let leading = self.leading.as_mut().filter(|leading| leading.reacts())?;
        let reasoner = self.reasoner.as_mut()?;
        leading
            .doubt
            .take_if(|fenced| self.ages.oldest().is_none_or(|oldest| oldest > *fenced))?;
        reasoner.set_uncertain(BTreeSet::new());
        let step = reasoner.step(self.sources.advance_time(now), Changes::new());
        Some(self.concluded(state, step))
    }

    /// Returns the bag with the leader's records in the strong store. `None`: this member reacts itself, or no leader
    /// does.
    pub(crate) fn leaders_records(&self) -> Option<BagNode<'_>> {
        let leading = self.leading.as_ref().filter(|leading| !leading.reacts())?;
        self.sources
            .get(&leading.store)?
            .tree
            .stored_node(&leading.place)
    }

    /// On a member that does not execute reactions, loads the results of the leader's calls, if conclusions depend on
    /// those results.
    fn take_answers(&mut self, state: &State, now: Time) -> Option<Concluded> {
        self.answers_due_ms()
            .filter(|at_ms| *at_ms <= now.monotonic_ms && self.inbox.is_empty())?;
        let leading = self.leading.as_mut()?;
        let seen = self.sources.get(&leading.store)?;
        leading.answers_taken = (seen.revision, now.monotonic_ms + ANSWERS_EVERY_MS);
        let copy = Some((&seen.tree, &leading.place));
        let mut records = replaced(state, self.own.types.iter().map(Text::as_str), copy);
        let rules = self.reasoner.as_ref()?.rules();
        // Own facts alone need no restart of the rules.
        if !rules.concludes_from_answers() {
            records.edits.first()?;
            let head = state.head.bag.snapshot();
            let removals = records
                .edits
                .iter()
                .filter(|guarded| matches!(guarded.edit, Edit::Remove { .. }));
            let removals = removals
                .filter_map(|guarded| own_facts::removals(rules, &head, guarded.edit.path()));
            let facts = seen
                .tree
                .stored_node(&leading.place)
                .map(|top| own_facts::stored(rules, top));
            removals
                .chain(facts)
                .for_each(|changes| self.own.unseen.extend(changes));
            return Some(records);
        }
        records.edits.extend(replaced(state, [FIRED], copy).edits);
        records.edits.extend(uncommitted_records(
            &state.head.bag.snapshot(),
            seen.tree.stored_node(&leading.place),
        ));
        (!records.edits.is_empty()).then(|| self.begin_with(records))
    }

    fn answers_due_ms(&self) -> Option<u64> {
        let leading = self.leading.as_ref().filter(|own| !own.reacts())?;
        let (revision, at_ms) = leading.answers_taken;
        let is_new = self.sources.get(&leading.store)?.revision != revision;
        (is_new && self.has_begun() && leading.has_answers).then_some(at_ms)
    }

    /// Returns the monotonic time in ms at which [`follow_lead`](Self::follow_lead) is due. `None`: it waits for an
    /// input.
    pub(crate) fn lead_wake_ms(&self) -> Option<u64> {
        let fence_ms = match self.leading.as_ref()? {
            Leading {
                phase: Phase::Idle(at_ms),
                role: Role::Leads(_),
                ..
            } => Some(*at_ms),
            _ => None,
        };
        fence_ms.into_iter().chain(self.answers_due_ms()).min()
    }

    /// Returns why no member may react, or why this member would not react like the leader.
    pub(crate) fn lead_problem(&self) -> Option<String> {
        let leading = self.leading.as_ref()?;
        let store = &leading.store;
        match (&leading.role, &leading.failure) {
            _ if leading.reacts() => None,
            (Role::Leads(_), Some(why)) => Some(format!("reactions pause, because {why}")),
            (Role::Leads(_), None) => Some(format!(
                "reactions wait: this member has begun to lead {store}, and its rules have not reached the newest revision"
            )),
            (Role::Follows(None), _) => Some(format!(
                "reactions wait: {store} has no leader that this member knows"
            )),
            (Role::Follows(Some(leader)), _) => {
                let tree = &self.sources.get(store)?.tree;
                let reacting = tree.get(leading.leader_path().as_str());
                if reacting.and_then(Value::as_text) != Some(leader.as_str()) {
                    return Some(format!(
                        "reactions wait: the leader {leader} has not begun to run these rules, which each member must have"
                    ));
                }
                let told = tree.stored_node(&leading.text_path())?.stored_value()?;
                (*told != Value::from(format!("{:016x}", self.text_hash))).then(|| {
                    format!(
                        "the leader {leader} has different rules: load the same text on each member"
                    )
                })
            }
        }
    }

    /// Restarts the rules from the given records.
    fn begin_with(&mut self, records: Concluded) -> Concluded {
        self.begin_anew();
        self.progress = None;
        records
    }
}

/// Returns the edits that replace these bags of records with the bags below the path in `by`. If `by` is `None`, the
/// edits remove the bags.
fn replaced<'a>(
    state: &State,
    bags: impl IntoIterator<Item = &'a str>,
    by: Option<(&Snapshot, &Path<'static>)>,
) -> Concluded {
    let head = state.head.bag.snapshot();
    let mut difference = TreeDifference::new(&head);
    for own in bags
        .into_iter()
        .filter_map(|label| Path::from_labels([label]).ok())
    {
        let Some((tree, Ok(path))) = by.map(|(tree, place)| (tree, place.join(&own))) else {
            difference.take(ChangedRow::Missing(own));
            continue;
        };
        let mut rows = RegionRows::full(tree.clone(), path);
        while !rows.is_done() {
            for mut row in rows.next_page() {
                if let ChangedRow::Missing(path) | ChangedRow::Top { path, .. } = &mut row {
                    path.clone_from(&own);
                }
                difference.take(row);
            }
        }
    }
    // The order of records means nothing to rules.
    let mut edits = difference.edits();
    edits.retain(|guarded| !matches!(guarded.edit, Edit::Move { .. }));
    Concluded::of(edits, "leader".to_owned())
}
