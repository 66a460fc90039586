//! The state of a store, as other processes and people see it.

use std::time::Duration;

use dhlrs_clock::Time;
use dhlrs_store_core::state::{Phase, State};
use dhlrs_store_outlets::Mirror;
use dhlrs_wire::{PartPhase, Problem, ProblemKind, StoreStatus};

use crate::kinds::Kind;
use crate::serving::Serving;

pub(crate) fn problems(
    state: &State,
    serving: &Serving,
    kind: &mut Kind,
    now: Time,
) -> Vec<Problem> {
    let (state, forwards) = (state, &serving.forwards);
    let mut problems = match (&state.phase, &mut *kind) {
        (Phase::Opening, _) | (Phase::Open, Kind::Owned | Kind::Strong(_)) => Vec::new(),
        (Phase::Fenced { why }, _) => vec![Problem::new(ProblemKind::StoreFenced, why)],
        #[cfg(feature = "replicated")]
        (Phase::Open, Kind::Replicated(replicated)) => replicated.problems(state),
        #[cfg(feature = "rules")]
        (Phase::Open, Kind::RuleStore(rule_store)) => rule_store.problems(state, now),
        (Phase::Open, Kind::Mirror(mirror)) => Vec::from_iter(mirror.problem(state, now)),
    };
    let member = kind.strong().and_then(|strong| strong.report.as_ref());
    problems.extend(member.iter().flat_map(|member| &member.problems).cloned());
    if state.checkpoint.has_failed {
        let message = "the last checkpoint has failed, so the log keeps growing";
        problems.push(Problem::new(ProblemKind::CheckpointFailing, message));
    }
    problems.extend(forwards.problems(&state.head));
    problems.extend(forwards.move_problems(&state.head));
    problems.extend(state.emitted.problem(now));
    problems.extend(state.checks.problem(now));
    problems.extend(serving.searches.failing.problems());
    #[cfg(feature = "replicated")]
    if let Kind::Replicated(own) = &mut *kind {
        problems.extend(own.link_problems(&serving.neighbours));
    }
    let in_store = |problem: Problem| problem.in_store(state.config.name.as_str());
    problems.into_iter().map(in_store).collect()
}

pub(crate) fn status(state: &State, serving: &Serving, kind: &Kind) -> StoreStatus {
    let phase = match (&state.phase, kind) {
        (Phase::Opening, _) => PartPhase::Starting,
        (Phase::Fenced { .. }, _) => PartPhase::Stopped,
        (Phase::Open, Kind::Strong(strong)) => strong.phase(),
        (Phase::Open, Kind::Mirror(_)) => Mirror::phase(state),
        (Phase::Open, _) => PartPhase::Running,
    };
    let member = kind.strong().and_then(|strong| strong.report.as_ref());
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
        authority: kind.name().to_string(),
        state: match &state.phase {
            Phase::Opening => "opening".to_owned(),
            Phase::Open if let Some(strong) = kind.strong() => strong.state.clone(),
            Phase::Open if let Some(mirror) = kind.mirror() => mirror.state(state),
            Phase::Open if let Some(ms) = state.commit_groups.sync_within_ms => {
                let within = Duration::from_millis(ms);
                format!("open: acknowledges up to {within:?} before the sync")
            }
            Phase::Open => "open".to_owned(),
            Phase::Fenced { why } => format!("fenced: {why}"),
        },
        revision: state.revision(),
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
