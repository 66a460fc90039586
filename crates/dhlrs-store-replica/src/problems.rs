//! The problems of a replica.

use dhlrs_bag::{Bag, BagNode};
use dhlrs_path::Path;
use dhlrs_policy::PolicyBindings;
use dhlrs_store_core::state::State;
use dhlrs_wire::{AuthorStanding, Problem, ProblemKind};

use crate::replica::Replica;
use crate::replicated::Replicated;

/// The maximum number of bag nodes that one report scans for bags under a policy. Monitors poll often, so a report must
/// not walk a large tree.
const SEARCHED_NODES_MAX: usize = 4_096;
/// The percentage at which the table of retained conflicts is reported as nearly full.
const CONFLICTS_FULL_PERCENT: usize = 80;

impl Replicated {
    pub fn problems(&mut self, state: &State) -> Vec<Problem> {
        self.drop_overtaken(state);
        let mut problems = self.policy_problems(&state.head.bag);
        problems.extend(self.lost_text_problem(&state.head.bag));
        let replica = &self.replica;
        problems.extend(replica.control_problem());
        problems.extend(replica.removal_problems());
        problems.extend(self.join_problem());
        let mut add = |kind, message: &str| problems.push(Problem::new(kind, message));
        let drafts: u64 = replica.drafts.values().map(|draft| draft.count()).sum();
        if drafts > 0 {
            add(
                ProblemKind::DraftsWaiting,
                &format!("withdrawn writes that are kept as drafts: {drafts}"),
            );
        }
        if replica
            .control_standing()
            .is_some_and(|control| control.author == AuthorStanding::Revoked)
        {
            add(
                ProblemKind::KeyRevoked,
                "the root key has revoked this node's key, so the node cannot write",
            );
        }
        if self.is_returning() {
            add(
                ProblemKind::JoinIncomplete,
                "the old replica's writes are on hold until the new replica has received its grant and the inviting \
                 node's state",
            );
        }
        if replica.feeds.set().is_full() {
            add(
                ProblemKind::ReplicaFull,
                "the replica has reached its limit of feeds, and accepts no new feeds",
            );
        }
        let percent = replica.reducer.kept_conflicts_percent();
        if percent >= CONFLICTS_FULL_PERCENT {
            let dropped = replica.reducer.dropped_conflicts();
            add(
                ProblemKind::ConflictsFull,
                &format!(
                    "open conflicts use {percent}% of their capacity; dropped so far: {dropped}"
                ),
            );
        }
        if !self.believes_clock {
            add(
                ProblemKind::ClockWrong,
                "this node's clock is years ahead of the latest change",
            );
        }
        if self.is_dated_ahead {
            add(
                ProblemKind::ClockWrong,
                "the latest change is over a year ahead of this node's clock",
            );
        }
        problems
    }

    fn policy_problems(&self, bag: &Bag) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut bags = None;
        let bindings = PolicyBindings::of_root(bag.root().attributes());
        for (pattern, policy) in bindings.iter() {
            if !self.replica.reducer.policies().knows(policy) {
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
    fn lost_text_problem(&mut self, bag: &Bag) -> Option<Problem> {
        let ids = self.replica.reducer.lost_texts_of(self.replica.key());
        let first = bag.node_by_id(*ids.first()?)?.path();
        let message = format!(
            "texts in which an edit of this replica has lost a conflict: {}, such as {first}",
            ids.len()
        );
        Some(Problem::new(ProblemKind::EditsOverruled, message))
    }
}

/// Returns the bags to check against merge policies.
fn searched_bags(bag: &Bag) -> Vec<Path<'static>> {
    let first = bag.root().stored_walk().take(SEARCHED_NODES_MAX);
    let bags = first.map(|visited| visited.node).filter(BagNode::is_bag);
    bags.map(|node| node.path()).collect()
}

impl Replica {
    fn removal_problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut overruled = self.reducer.overruled_of(self.key());
        if let Some(first) = overruled.next() {
            let count = 1 + overruled.count();
            let message = format!(
                "records that another replica has removed while this one edited them: {count}, such as {first}"
            );
            problems.push(Problem::new(ProblemKind::EditsOverruled, message));
        }
        if self.reducer.has_too_many_overruled() {
            problems.push(Problem::new(
                ProblemKind::ConflictsFull,
                "the table of removed records with open conflicts is full, so this replica refuses to remove records",
            ));
        }
        problems
    }

    /// Whether this process has the root key, and may not use it before `control adopt`.
    pub(crate) fn awaits_adoption(&self) -> bool {
        let log = self.feeds.set().control();
        self.replication.keeper.is_some()
            && log.is_some_and(|log| !log.may_append() && !log.is_stopped_by_fork())
    }

    /// Returns the problem of the control log that prevents this process from writing events or control records.
    pub(crate) fn control_problem(&self) -> Option<Problem> {
        let log = self.feeds.set().control()?;
        if self.awaits_adoption() {
            let message = "a backup was restored, or the root key was moved here: this node cannot grant, compact or write \
                           until you run `dhlrs control adopt`";
            return Some(Problem::new(ProblemKind::AdoptionAwaited, message));
        }
        if let Some(fork) = log
            .fork()
            .filter(|_| self.replication.keeper.is_some() && !log.may_append())
        {
            let message = format!(
                "the control log has forked at record {}, so this node cannot grant or compact until you run `dhlrs control adopt`",
                fork.number()
            );
            return Some(Problem::new(ProblemKind::ControlForked, message));
        }
        let message = "this replica waits for a new feed from the root-key node, and no write takes effect until then";
        self.awaits_feed()
            .map(|_| Problem::new(ProblemKind::FeedAwaited, message))
    }
}
