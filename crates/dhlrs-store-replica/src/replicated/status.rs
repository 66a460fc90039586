//! The status of a replica: its problems, its warnings, its memory, and the blobs that it references outside of its tree.

use std::collections::BTreeSet;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Bag, BagNode, Name};
use dhlrs_blob::BlobHash;
use dhlrs_clock::Time;
use dhlrs_feed::{Cell, Payload, TreeOp};
use dhlrs_path::Path;
use dhlrs_policy::PolicyBindings;
use dhlrs_reducer::{FieldRecords, KindView, Reducer, Verdict};
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::port::memory::Footprint;
use dhlrs_store_core::port::provenance::Currency;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::files::{hash_of, with_descendants};
use dhlrs_wire::{FeedsStatus, Problem, ProblemKind, Refusal, RefusalKind};

use crate::membership::Standing;
use crate::queries::feeds::totals;
use crate::replica::Replica;
use crate::replicated::Replicated;

/// The maximum number of bag nodes that one report scans for bags under a policy. Monitors poll often, so a report must
/// not walk a large tree.
const SEARCHED_NODES_MAX: usize = 4_096;
/// The percentage at which the table of retained conflicts is reported as nearly full.
const CONFLICTS_FULL_PERCENT: usize = 80;

impl Replicated {
    /// Returns the status without rows, and with zeros for the state hash. `O(feeds)`.
    pub fn totals(&mut self, state: &State, neighbours: &Neighbours) -> FeedsStatus {
        self.merges.drop_overtaken(&mut self.replica, state);
        totals(&self.replica, &self.inbound, neighbours)
    }

    pub fn footprint(&self, state: &State) -> Footprint {
        self.replica.footprint(&state.head.bag)
    }

    pub fn can_compact(&self) -> bool {
        self.compaction.can_compact(&self.replica)
    }

    pub fn currency(&self, state: &State, now: Time) -> Currency {
        let (catch_up, join) = (&self.merges.catch_up, &self.inbound.join);
        catch_up.currency(&self.replica, state, now, join.is_fetching())
    }

    pub fn is_incomplete(&self, state: &State) -> bool {
        self.replica.facts.has_caught_up == Some(false) && state.dialled.expected > 0
    }

    /// Adds the hashes in conflicts, drafts, waiting events and field records.
    pub fn add_named_blobs(
        &self,
        state: &mut State,
        named: &mut BTreeSet<BlobHash>,
    ) -> Result<(), Refusal> {
        let (replica, Ok(blob)) = (&self.replica, Name::new(BLOB)) else {
            return Ok(());
        };
        if replica.feeds.awaits_events() || self.rejoin.is_pending() {
            let message = "the store is catching up with a peer, and changes that it has not received yet may refer \
                           to attachments";
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        let (reducer, blob) = (&replica.reducer, Cell::Attribute(blob));
        let live = reducer.view().live_values(&blob);
        named.extend(live.filter_map(|value| hash_of(&value)));

        let overruled = reducer.removed_records().overruled_hashes();
        named.extend(overruled.iter().filter_map(|(_, value)| hash_of(value)));
        let mut views = state.config.views.iter_mut();
        let records = views.find(|view| view.name().as_str() == FieldRecords::VIEW);
        let records = records.and_then(|view| view.tree(reducer, None));
        let records = records.ok_or_else(|| {
            let message = "the records of the store cannot be read: restart the node";
            Refusal::new(RefusalKind::Unavailable, message)
        })?;
        named.extend(
            with_descendants(records.root()).filter_map(|node| hash_of(node.stored_value()?)),
        );

        let feeds = replica.feeds.set().frontier();
        let idle =
            feeds.flat_map(|(feed, _)| reducer.history().idle_events_of(&feed).collect::<Vec<_>>());
        let waiting = idle.filter(|stored| stored.verdict == Verdict::Waits);
        let drafts = replica.drafts.events();
        for event in drafts.chain(waiting.map(|stored| stored.event)) {
            match &event.payload {
                Payload::Tree(TreeOp::Write { cell, value, .. }) if *cell == blob => {
                    named.extend(hash_of(value));
                }
                // A field record references its attachment by a string in JSON.
                Payload::Other { bytes, .. } => {
                    let text = String::from_utf8_lossy(bytes);
                    let texts = text.split('"');
                    named.extend(texts.filter_map(|text| text.parse::<BlobHash>().ok()));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Emits the warnings about the clock, the merge policies and the growth of the history that are due.
    pub fn warn(&mut self, now: Time, out: &mut Outputs) {
        self.clock_warnings.check(&mut self.replica.clock, now, out);
        self.merge_warnings.emit(&self.replica.reducer, out);
        out.extend(self.growth.check(&self.replica).map(Output::Warning));
    }

    pub fn problems(&mut self, state: &State) -> Vec<Problem> {
        self.merges.drop_overtaken(&mut self.replica, state);
        let mut problems = policy_problems(&self.replica.reducer, &state.head.bag);
        problems.extend(lost_text_problem(&mut self.replica, &state.head.bag));
        let replica = &self.replica;
        problems.extend(replica.membership().control_problem());
        problems.extend(removal_problems(replica));
        problems.extend(self.inbound.join.problem());
        let mut add = |kind, message: &str| problems.push(Problem::new(kind, message));
        let drafts = replica.drafts.write_count();
        if drafts > 0 {
            let message = format!("withdrawn writes that are kept as drafts: {drafts}");
            add(ProblemKind::DraftsWaiting, &message);
        }
        if replica.membership().standing() == Some(Standing::Revoked) {
            let message = "the root key has revoked this node's key, so the node cannot write";
            add(ProblemKind::KeyRevoked, message);
        }
        if self.rejoin.is_pending() {
            let message = "the old replica's writes are on hold until the new replica has received its grant and the \
                           inviting node's state";
            add(ProblemKind::JoinIncomplete, message);
        }
        if replica.feeds.set().is_full() {
            let message = "the replica has reached its limit of feeds, and accepts no new feeds";
            add(ProblemKind::ReplicaFull, message);
        }
        let percent = replica.reducer.kept_conflicts_percent();
        if percent >= CONFLICTS_FULL_PERCENT {
            let dropped = replica.reducer.dropped_conflicts();
            let message = format!(
                "open conflicts use {percent}% of their capacity; dropped so far: {dropped}"
            );
            add(ProblemKind::ConflictsFull, &message);
        }
        if self.clock_warnings.is_distrusted {
            let message = "this node's clock is years ahead of the latest change";
            add(ProblemKind::ClockWrong, message);
        }
        if self.clock_warnings.is_dated_ahead {
            let message = "the latest change is over a year ahead of this node's clock";
            add(ProblemKind::ClockWrong, message);
        }
        problems
    }
}

fn policy_problems(reducer: &Reducer, bag: &Bag) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut bags = None;
    let bindings = PolicyBindings::of_root(bag.root().attributes());
    for (pattern, policy) in bindings.iter() {
        if !reducer.policies().knows(policy) {
            let message =
                format!("this process has no function for the policy `{policy}` of {pattern}");
            problems.push(Problem::new(ProblemKind::PolicyWithoutFunction, message));
        }
        if !PolicyBindings::passes_over_bags(pattern, policy) {
            continue;
        }
        let bags = bags.get_or_insert_with(|| searched_bags(bag));
        let mut named = bags.iter().filter(|path| pattern.matches_path(path));
        if let Some(path) = named.find(|path| bindings.policy_at(path) == Some(policy)) {
            let message = format!(
                "the policy `{policy}` of {pattern} has no effect on {path}, which is a bag"
            );
            problems.push(Problem::new(ProblemKind::PolicyOnBag, message));
        }
    }
    problems
}

/// Reports the texts of this replica that have lost a conflict.
fn lost_text_problem(replica: &mut Replica, bag: &Bag) -> Option<Problem> {
    let ids = replica.reducer.lost_texts_of(replica.key());
    let first = bag.node_by_id(*ids.first()?)?.path();
    let message = format!(
        "texts in which an edit of this replica has lost a conflict: {}, such as {first}",
        ids.len()
    );
    Some(Problem::new(ProblemKind::EditsOverruled, message))
}

fn removal_problems(replica: &Replica) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut overruled = replica
        .reducer
        .removed_records()
        .overruled_of(replica.key());
    if let Some(first) = overruled.next() {
        let count = 1 + overruled.count();
        let message = format!(
            "records that another replica has removed while this one edited them: {count}, such as {first}"
        );
        problems.push(Problem::new(ProblemKind::EditsOverruled, message));
    }
    if replica.reducer.removed_records().has_too_many_overruled() {
        let message = "the table of removed records with open conflicts is full, so this replica refuses to remove records";
        problems.push(Problem::new(ProblemKind::ConflictsFull, message));
    }
    problems
}

/// Returns the bags to check against merge policies.
fn searched_bags(bag: &Bag) -> Vec<Path<'static>> {
    let first = bag.root().stored_walk().take(SEARCHED_NODES_MAX);
    let bags = first.map(|visited| visited.node).filter(BagNode::is_bag);
    bags.map(|node| node.path()).collect()
}

/// Returns the view of field records, which every replica has.
pub fn records_view() -> Option<KindView> {
    let name = Name::new(FieldRecords::VIEW).ok()?;
    Some(KindView::new(name, FieldRecords))
}
