//! The state of a store, as other processes and people see it.

use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_clock::Time;
use dhlrs_path::NodeName;
use dhlrs_wire::{FeedsStatus, PartPhase, Problem, ProblemKind, SourceReport, StoreStatus};

use crate::config::Authority;
use crate::kinds::Kind;
use crate::kinds::mirror::Mirror;
use crate::machine::Store;
use crate::serving::forward::sources;
use crate::state::Phase;

impl Store {
    /// Which processes order the writes of the store.
    #[must_use]
    pub fn authority(&self) -> Authority {
        self.kind.name().authority()
    }

    /// Whether the store is a replica, or is to become one.
    #[must_use]
    pub fn is_replica(&self) -> bool {
        self.kind.replica().is_some() || self.state.config.authority == Some(Authority::Replicated)
    }

    /// Whether rules produce the tree.
    #[must_use]
    pub fn has_rules(&self) -> bool {
        self.kind.rules().is_some()
    }

    /// Returns a hash of a replica's visible tree, and of the events that the replica has applied. Replicas with the
    /// same events have the same hash. `None`: the store is not replicated. `O(feeds)`, and some microseconds for each
    /// bag node that has changed since the last call.
    pub fn state_hash(&mut self) -> Option<[u8; 32]> {
        match &mut self.kind {
            Kind::Replicated(replicated) => Some(replicated.replica.state_hash()),
            _ => None,
        }
    }

    /// Returns the status of a replica without rows, and with zeros for the state hash. `None`: the store is not an
    /// open replica.
    pub fn replica_totals(&mut self) -> Option<FeedsStatus> {
        match &mut self.kind {
            Kind::Replicated(own) if self.state.is_open() => {
                Some(own.totals(&self.state, &self.neighbours))
            }
            _ => None,
        }
    }

    /// Returns an attribute of the root in the newest tree, which readers may not see yet. `None`: there is no such
    /// attribute, or the store is not open.
    #[must_use]
    pub fn newest_root_attribute(&self, name: &str) -> Option<Value> {
        let root = self.is_open().then(|| self.state.head.bag.root())?;
        root.attributes().get(name).cloned()
    }

    /// Returns the problems of all parts of the store.
    pub fn problems(&mut self, now: Time) -> Vec<Problem> {
        let (state, forwards) = (&self.state, &self.serving.forwards);
        let mut problems = match (&state.phase, &mut self.kind) {
            (Phase::Opening, _) | (Phase::Open, Kind::Owned | Kind::Strong(_)) => Vec::new(),
            (Phase::Fenced { why }, _) => vec![Problem::new(ProblemKind::StoreFenced, why)],
            (Phase::Open, Kind::Replicated(replicated)) => replicated.problems(state),
            (Phase::Open, Kind::Ruled(ruled)) => ruled.problems(state, now),
            (Phase::Open, Kind::Mirror(mirror)) => Vec::from_iter(mirror.problem(state, now)),
        };
        let member = self.kind.strong().and_then(|strong| strong.report.as_ref());
        problems.extend(member.iter().flat_map(|member| &member.problems).cloned());
        if state.checkpoint.has_failed {
            let message = "the last checkpoint has failed, so the log keeps growing";
            problems.push(Problem::new(ProblemKind::CheckpointFailing, message));
        }
        problems.extend(forwards.problems(&state.head));
        problems.extend(forwards.move_problems(&state.head));
        problems.extend(state.emitted.problem(now));
        problems.extend(state.checks.problem(now));
        problems.extend(self.serving.searches.failing.problems());
        problems.extend(self.link_problems());
        let in_store = |problem: Problem| problem.in_store(self.state.config.name.as_str());
        problems.into_iter().map(in_store).collect()
    }

    /// Returns the forwards into this store. `has_route` says whether this process reaches a node.
    #[must_use]
    pub fn sources(&self, now: Time, has_route: impl Fn(&NodeName) -> bool) -> Vec<SourceReport> {
        sources::reports(&self.state.head, now.wall_ms, has_route)
    }

    /// Lets the store's forwards report the problems of its node to their targets.
    pub fn note_node_problems(&mut self, kinds: &[ProblemKind]) {
        self.serving.forwards.note_problems(kinds);
    }

    /// Whether the store cannot tell that a bag node is missing: it is a replica or a mirror that has never caught up.
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        match &self.kind {
            Kind::Replicated(replica) => replica.is_incomplete(&self.state),
            Kind::Mirror(_) => !self.state.published.standing.is_complete,
            Kind::Owned | Kind::Ruled(_) | Kind::Strong(_) => false,
        }
    }

    /// Returns the status of the store, without its backlogs and indexes. `O(forwards)`.
    #[must_use]
    pub fn status(&self) -> StoreStatus {
        let (state, serving) = (&self.state, &self.serving);
        let phase = match (&state.phase, &self.kind) {
            (Phase::Opening, _) => PartPhase::Starting,
            (Phase::Fenced { .. }, _) => PartPhase::Stopped,
            (Phase::Open, Kind::Owned | Kind::Replicated(_) | Kind::Ruled(_)) => PartPhase::Running,
            (Phase::Open, Kind::Strong(strong)) => strong.phase(),
            (Phase::Open, Kind::Mirror(_)) => Mirror::phase(state),
        };
        let member = self.kind.strong().and_then(|strong| strong.report.as_ref());
        StoreStatus {
            phase,
            cluster: member.map(|member| member.cluster.clone()),
            backlogs: Vec::new(),
            sources: Vec::new(),
            indexes: Vec::new(),
            delaying_compaction: Vec::new(),
            conflicts: None,
            history: None,
            name: state.config.name.to_string(),
            authority: self.kind.name().to_string(),
            state: match &state.phase {
                Phase::Opening => "opening".to_owned(),
                Phase::Open if let Some(strong) = self.kind.strong() => strong.state.clone(),
                Phase::Open if let Some(mirror) = self.kind.mirror() => mirror.state(state),
                Phase::Open if let Some(ms) = state.tickets.sync_within_ms => {
                    let within = Duration::from_millis(ms);
                    format!("open: acknowledges up to {within:?} before the sync")
                }
                Phase::Open => "open".to_owned(),
                Phase::Fenced { why } => format!("fenced: {why}"),
            },
            revision: self.revision(),
            oldest: serving.watches.oldest(),
            nodes: state.published.tree.len(),
            durable: state.config.logged && !matches!(state.phase, Phase::Fenced { .. }),
            sessions: state.head.sessions.len() as u64,
            watches: (serving.watches.len()
                + serving.searches.live.len()
                + serving.questions.waiting.len()) as u64,
            forwards: serving.forwards.status(&state.head),
        }
    }
}
