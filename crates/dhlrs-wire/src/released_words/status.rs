//! Parses the states of nodes below protocol level 5, which send their states only as human-readable text.

use crate::cluster_report::ClusterReport;
use crate::problem::{Problem, ProblemKind, Problems};
use crate::report::{NodeReport, PartPhase, StoreReport};
use crate::status::{Status, StoreStatus, TopicStatus};

/// Builds a report from the status of a node that runs an earlier release. Includes only the problems that can be
/// parsed from the status text.
#[must_use]
pub fn report(status: Status, topics: Vec<TopicStatus>) -> NodeReport {
    let mut problems = Problems::default();
    let stores = status
        .stores
        .iter()
        .map(|store| store_report(store, &mut problems))
        .collect();
    let peers = status.peers.iter().map(|peer| phase(&peer.state)).collect();
    let topics = topics.into_iter().map(|topic| {
        let phase = phase(&topic.state);
        problems.extend(topic.problem(phase));
        (topic, phase)
    });
    NodeReport {
        lines: Vec::new(),
        airtime: None,
        history_bytes: None,
        links_max: None,
        streams_max: None,
        trusted: Vec::new(),
        level: None,
        commit: None,
        backlogs: Default::default(),
        indexes: Vec::new(),
        status,
        stores,
        peers,
        topics: topics.collect(),
        problems,
    }
}

/// Derives the phase of a forward, topic or link from its state text.
#[must_use]
pub fn phase(state: &str) -> PartPhase {
    match state {
        "running" | "connected" => PartPhase::Running,
        _ if state.starts_with("comparing") => PartPhase::Starting,
        _ if state.starts_with("stopped") => PartPhase::Stopped,
        _ => PartPhase::Waiting,
    }
}

fn store_report(store: &StoreStatus, problems: &mut Problems) -> StoreReport {
    let mut add =
        |kind, message: &str| problems.extend([Problem::new(kind, message).in_store(&store.name)]);
    let mut forwards = Vec::new();
    for forward in &store.forwards {
        let phase = phase(&forward.state);
        let message = format!(
            "{} -> {}: {}",
            forward.pattern, forward.store, forward.state
        );
        match phase {
            PartPhase::Starting | PartPhase::Running => {}
            PartPhase::Waiting => add(ProblemKind::ForwardWaiting, &message),
            PartPhase::Stopped => add(ProblemKind::ForwardStopped, &message),
        }
        forwards.push(phase);
    }
    let (head, rest) = store.state.split_once(": ").unwrap_or((&store.state, ""));
    let (phase, cluster) = match head {
        _ if store.authority == "strong" && head == store.name && !rest.is_empty() => {
            member(rest, add)
        }
        "open" => (PartPhase::Running, None),
        "fenced" => {
            add(ProblemKind::StoreFenced, rest);
            (PartPhase::Stopped, None)
        }
        "open, not following" => {
            add(ProblemKind::MirrorFailing, rest);
            (PartPhase::Running, None)
        }
        "incomplete" | "incomplete, not following" => {
            add(ProblemKind::MirrorFailing, &store.state);
            (PartPhase::Waiting, None)
        }
        _ => (PartPhase::Starting, None),
    };
    StoreReport {
        phase,
        forwards,
        cluster,
    }
}

/// Reads a line such as `ready, 2 of 3; its checkpoint cannot be written…, leader box/shop-1-fcf0`.
fn member(
    line: &str,
    mut add: impl FnMut(ProblemKind, &str),
) -> (PartPhase, Option<ClusterReport>) {
    let (line, leader) = line.rsplit_once(", leader ").unwrap_or((line, ""));
    let leader = leader.parse().ok();
    let (summary, remarks) = line.split_once("; ").unwrap_or((line, ""));
    for remark in remarks.split("; ") {
        if remark.starts_with("its checkpoint") {
            add(ProblemKind::CheckpointFailing, remark);
        } else if ["another group", "cannot join", "another version"]
            .iter()
            .any(|words| remark.contains(words))
        {
            add(ProblemKind::MemberMismatch, remark);
        }
    }
    let phase = if summary.starts_with("ready") {
        PartPhase::Running
    } else if summary.starts_with("takes no part") {
        add(ProblemKind::StoreFenced, summary);
        PartPhase::Stopped
    } else if leader.is_some() {
        PartPhase::Starting
    } else {
        add(ProblemKind::NoLeader, summary);
        PartPhase::Waiting
    };
    let counts = summary.split(", ").find_map(|part| {
        let (running, size) = part.split_once(" of ")?;
        Some((running.parse().ok()?, size.split(' ').next()?.parse().ok()?))
    });
    let cluster = counts.map(|(running, size)| ClusterReport {
        leader,
        running,
        size,
        ..ClusterReport::default()
    });
    if cluster
        .as_ref()
        .is_some_and(|cluster| cluster.running < cluster.size)
    {
        add(ProblemKind::MemberMissing, summary);
    }
    (phase, cluster)
}
