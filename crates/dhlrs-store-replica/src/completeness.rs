//! A replica that has never caught up with a peer cannot tell whether a bag node is missing.

use dhlrs_bag::document::{Action, ImportMode};
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_path::NodeName;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::kinds::neighbours::Neighbours;
use dhlrs_store_core::state::State;
use dhlrs_wire::{Intent, Refusal, RefusalCause, RefusalKind};

use crate::replica::Feeds;
use crate::replicated::{ReplicaContext, Replicated};

impl Replicated {
    /// Notes that an empty replica has not caught up, if it has a peer to connect to.
    pub fn note_empty_start(&mut self, state: &mut State) {
        let is_new = self.replica.facts.has_caught_up.is_none() && state.head.revision == 0;
        if is_new && state.dialled.expected > 0 {
            self.replica.log_fact(state, LocalFact::CaughtUp(false));
        }
    }

    pub(crate) fn note_caught_up(&mut self, cx: &mut ReplicaContext<'_>) {
        if self.replica.facts.has_caught_up == Some(false)
            && self.has_met_its_peers(cx.state, cx.neighbours)
        {
            self.replica.log_fact(cx.state, LocalFact::CaughtUp(true));
        }
    }

    pub fn is_incomplete(&self, state: &State) -> bool {
        self.replica.facts.has_caught_up == Some(false) && state.dialled.expected > 0
    }

    /// Refuses a caller's write that depends on a missing bag node, until the replica has caught up.
    pub fn check_caught_up(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        intent: &Intent,
    ) -> Result<(), Refusal> {
        self.note_caught_up(cx);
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

    /// Whether the replica has all events of a peer that it dials, or all those peers lack the store.
    fn has_met_its_peers(&self, state: &State, neighbours: &Neighbours) -> bool {
        let (Feeds::Gossiping(machine), dialled) = (&self.replica.feeds, &state.dialled) else {
            return false;
        };
        // A replica that connects to this one may be as new as this one.
        let has_all = neighbours.iter().any(|(link, met)| {
            let is_dialled = dialled
                .answered
                .values()
                .any(|node| *node == met.neighbour.node);
            machine.has_caught_up_with(*link) && is_dialled
        });
        let lacks_store = |node: &NodeName| {
            neighbours
                .values()
                .any(|met| met.lacks_store && met.neighbour.node == *node)
        };
        let is_alone = dialled.expected > 0 && dialled.answered.len() >= dialled.expected;
        has_all && self.joining.is_none() || is_alone && dialled.answered.values().all(lacks_store)
    }
}

fn needs_missing(step: &GuardedEdit) -> bool {
    step.precondition == Some(Precondition::Missing)
        || matches!(&step.edit, Edit::Document { action, .. }
            if matches!(&**action, Action::Import(part) if part.rules.mode == ImportMode::IfMissing))
}
