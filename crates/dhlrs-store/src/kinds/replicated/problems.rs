//! The problems of a replica.

use dhlrs_bag::{Bag, BagNode};
use dhlrs_path::Path;
use dhlrs_policy::PolicyBindings;
use dhlrs_wire::{AuthorStanding, Problem, ProblemKind};

use crate::kinds::replicated::Replicated;
use crate::state::State;

/// The bag nodes that one report searches for bags under a policy. Monitors ask often, so it cannot walk a large tree.
const SEARCHED_NODES_MAX: usize = 4_096;

impl Replicated {
    pub(crate) fn problems(&mut self, state: &State) -> Vec<Problem> {
        self.drop_overtaken(state);
        let replica = &self.replica;
        let mut problems = self.policy_problems(&state.head.bag);
        let mut add = |kind, message: &str| problems.push(Problem::new(kind, message));
        let drafts: u64 = replica.drafts.values().map(|draft| draft.count()).sum();
        if drafts > 0 {
            add(
                ProblemKind::DraftsWaiting,
                &format!("void writes that wait as drafts: {drafts}"),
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
        if replica.feeds.set().is_full() {
            add(
                ProblemKind::ReplicaFull,
                "the replica has reached its limit of feeds, and takes no new ones",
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
            let bags = bags.get_or_insert_with(|| self.searched_bags(bag));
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

    /// The bags of which this process has warned, and the first bags of the tree.
    fn searched_bags(&self, bag: &Bag) -> Vec<Path<'static>> {
        let warned = self
            .merge_warnings
            .naming_bags
            .iter()
            .filter_map(|(_, path)| bag.stored_node(path));
        let first = bag
            .root()
            .stored_walk()
            .take(SEARCHED_NODES_MAX)
            .map(|visited| visited.node);
        warned
            .chain(first)
            .filter(BagNode::is_bag)
            .map(|node| node.path())
            .collect()
    }
}
