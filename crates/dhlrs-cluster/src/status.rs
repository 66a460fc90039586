//! The state of the cluster: a report for programs, and a line for people.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_raft::{MemberStatus, Stranger};
use dhlrs_wire::{ClusterReport, MemberReport, PartPhase, Problem, ProblemKind};
use tokio::time::sleep;
use tracing::subscriber::NoSubscriber;

use crate::process::Process;

/// The time between two looks at the state.
const LOOK_TIME: Duration = Duration::from_millis(50);

/// The receiver of changes of the state, and of problems.
#[derive(Clone, Default)]
pub(crate) enum Reporter {
    /// `tracing` if there is a subscriber, and stderr otherwise.
    #[default]
    Usual,
    To(Arc<dyn Fn(&str) + Send + Sync>),
}

impl Reporter {
    pub(crate) fn report(&self, line: &str, is_problem: bool) {
        match self {
            Self::To(report) => report(line),
            Self::Usual
                if tracing::dispatcher::get_default(|current| current.is::<NoSubscriber>()) =>
            {
                // Unlike `eprintln`, this does not panic when stderr is closed.
                let _ = std::io::Write::write_all(
                    &mut std::io::stderr(),
                    format!("{line}\n").as_bytes(),
                );
            }
            Self::Usual if is_problem => tracing::warn!("{line}"),
            Self::Usual => tracing::info!("{line}"),
        }
    }
}

/// Whether a member in this state can do everything.
pub(crate) fn is_ready(status: &MemberStatus) -> bool {
    (status.leads || status.leader.is_some())
        && status.has_incarnation
        && status.is_settled
        && status.log_failure.is_none()
}

/// The state of a store's group, without the name of the leader.
pub(crate) fn line(process: &Process, status: &MemberStatus) -> String {
    let (size, alive) = (status.size, status.voters_alive);
    let (linked, of) = (status.linked + 1, status.voters.max(size));
    let address = process.address.borrow();
    let at = address.as_deref().map(|url| {
        format!(
            " at {}",
            url.trim_start_matches("ws://").trim_end_matches('/')
        )
    });
    let at = at.unwrap_or_default();
    let mut line = match &status.log_failure {
        Some(why) => format!("takes no part while its log cannot be written: {why}"),
        None if is_ready(status) && status.is_voter => format!("ready, {alive} of {of}"),
        None if is_ready(status) => format!("ready, {alive} of {of}, not voting"),
        None if status.voters > 0 && alive * 2 <= status.voters => format!(
            "{alive} of {of}, needs {} more; if they are lost, see dhlrs cluster recover",
            status.voters / 2 + 1 - alive
        ),
        None if !status.has_group && status.linked_with_group > 0 => {
            format!("joining{at}; if this lasts, the others have no leader")
        }
        None if !status.has_incarnation && linked < size && status.voters < size => {
            format!("{linked} of {size}{at}, start {} more", size - linked)
        }
        None if !status.has_incarnation || status.leads || status.leader.is_some() => {
            format!("starting{at}")
        }
        None => format!("{alive} of {of}, no leader"),
    };
    for problem in side_problems(status) {
        line += &format!("; {}", problem.message);
    }
    line
}

/// The state of a member as data.
fn report(process: &Process, status: &MemberStatus) -> MemberReport {
    let leader = status
        .leader
        .as_ref()
        .or(status.leads.then_some(&process.node_name));
    let size = status.voters.max(status.size);
    let is_founding = !status.has_incarnation && status.voters < size;
    let running = if is_founding {
        size.min(status.linked + 1)
    } else {
        status.voters_alive
    };
    let mut problems = Vec::new();
    let phase = if let Some(why) = &status.log_failure {
        problems.push(Problem::new(ProblemKind::StoreFenced, why));
        PartPhase::Stopped
    } else if leader.is_none() {
        problems.push(Problem::new(
            ProblemKind::NoLeader,
            "this member knows no leader, so reads and writes fail",
        ));
        PartPhase::Waiting
    } else if is_ready(status) {
        PartPhase::Running
    } else {
        PartPhase::Starting
    };
    if running < size {
        problems.push(Problem::new(
            ProblemKind::MemberMissing,
            format!("running voters: {running} of {size}"),
        ));
    }
    problems.extend(side_problems(status));
    let cluster = ClusterReport {
        leader: leader.cloned(),
        running: running as u64,
        size: size as u64,
    };
    MemberReport {
        phase,
        cluster,
        problems,
    }
}

/// The problems that do not affect the majority.
fn side_problems(status: &MemberStatus) -> impl Iterator<Item = Problem> {
    let checkpoint = status.checkpoint_failure.iter().map(|why| {
        let message =
            format!("its checkpoint cannot be written, and is tried again every 10 s: {why}");
        Problem::new(ProblemKind::CheckpointFailing, message)
    });
    checkpoint.chain(status.strangers.iter().map(|(name, stranger)| {
        let why = match stranger {
            Stranger::OtherGroup {
                has_incarnation: true,
            } => "belongs to another group of this name, which has data. Groups never merge",
            Stranger::OtherGroup { .. } => {
                "belongs to another group of this name, which has shown no data yet. \
                 Groups never merge"
            }
            Stranger::OtherShards(shards) => {
                &format!("cannot join this process, because it has {shards} shards")
            }
            _ => "has another version of dhlrs, whose messages differ",
        };
        Problem::new(ProblemKind::MemberMismatch, format!("{name} {why}"))
    }))
}

/// Reports each change of the state, and shows it as the state of each store.
pub(crate) async fn report_changes(process: Arc<Process>) {
    let mut shown = vec![None; process.further.len() + 1];
    let mut reported = String::new();
    loop {
        sleep(LOOK_TIME).await;
        let mut worst = None;
        for (shard, shown) in process.shards().zip(&mut shown) {
            let status = shard.member.status();
            let line = format!(
                "{}: {}",
                shard.store.address().store(),
                line(&process, &status)
            );
            let report = report(&process, &status);
            let state = match &report.cluster.leader {
                Some(leader) => format!("{line}, leader {leader}"),
                None => line.clone(),
            };
            let current = (report, state);
            if shown.as_ref() != Some(&current) {
                let (report, state) = shown.insert(current).clone();
                shard.member.report(report).await;
                shard.member.describe(state).await;
            }
            // A further shard is reported only for a failure of its own.
            if worst.is_none()
                || status.log_failure.is_some()
                || status.checkpoint_failure.is_some()
            {
                worst = Some((line, status));
            }
        }
        if let Some((line, status)) = worst.filter(|(line, _)| *line != reported) {
            let is_whole = status.voters_alive >= status.size
                && status.strangers.is_empty()
                && status.checkpoint_failure.is_none();
            process
                .reporter
                .report(&line, !(is_ready(&status) && is_whole));
            reported = line;
        }
    }
}
