//! The state of the cluster, as a machine-readable report and as a human-readable line.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_raft::{MemberStatus, Stranger};
use dhlrs_wire::{DrainState, MemberReport, PartPhase, Problem, ProblemKind};
use tokio::time::{Instant, sleep};

use crate::mutex::lock;
use crate::process::Process;
use crate::process::shard::Shard;
use crate::tasks::readiness::Readiness;

/// The interval for polling the state.
const LOOK_TIME: Duration = Duration::from_millis(50);
/// The interval between two log lines about the progress of a snapshot transfer.
const PROGRESS_TIME: Duration = Duration::from_secs(5);

/// Whether a member in this state is fully operational.
pub(crate) fn is_ready(status: &MemberStatus) -> bool {
    Readiness::of(status).is_ready()
}

fn is_catching_up(status: &MemberStatus) -> bool {
    status.leader.is_some() && !status.is_current && status.applied < status.committed
}

/// The state of one store's group at one moment.
pub(crate) struct Look {
    /// The human-readable state, without the name of the leader.
    pub(crate) line: String,
    report: MemberReport,
    status: MemberStatus,
    /// Whether the store has a problem that the first store may not share.
    is_failing: bool,
}

impl Look {
    pub(crate) fn at(process: &Process, shard: &Shard) -> Self {
        let status = shard.member.status();
        let (cluster, of_members) = shard.member.survey(&process.node_name, &status);
        let side_problems: Vec<Problem> = side_problems(&status).chain(of_members).collect();
        let mut line = format!(
            "{}: {}",
            shard.store.address().store(),
            summary(process, &status)
        );
        line += match cluster.drain {
            None => "",
            Some(DrainState::Drained) => ", drained",
            Some(_) => ", draining",
        };
        for problem in &side_problems {
            line += &format!("; {}", problem.message);
        }
        let (phase, problem) = phase(process, &status);
        let missing = (cluster.running < cluster.size).then(|| {
            Problem::new(
                ProblemKind::MemberMissing,
                format!("running voters: {} of {}", cluster.running, cluster.size),
            )
        });
        let mut problems: Vec<Problem> = problem
            .into_iter()
            .chain(missing)
            .chain(side_problems)
            .collect();
        if std::ptr::eq(shard, &process.first) {
            problems.extend_from_slice(&lock(&process.problems));
        }
        let is_failing = problems.iter().any(|problem| {
            use ProblemKind::{CheckpointFailing, DiskLow, DiskRolledBack, StoreFenced};
            matches!(
                problem.kind,
                StoreFenced | CheckpointFailing | DiskLow | DiskRolledBack
            )
        });
        Self {
            line,
            report: MemberReport {
                phase,
                cluster,
                problems,
            },
            status,
            is_failing,
        }
    }
}

fn summary(process: &Process, status: &MemberStatus) -> String {
    let (size, alive) = (status.size, status.voters_alive);
    let (linked, of) = (status.able_to_vote, status.voters.max(size));
    let address = process.address.borrow();
    let at = address.as_deref().map(|url| {
        format!(
            " at {}",
            url.trim_start_matches("ws://").trim_end_matches('/')
        )
    });
    let at = at.unwrap_or_default();
    match &status.log_failure {
        Some(why) => format!("takes no part while its log cannot be written: {why}"),
        None if is_ready(status) && process.awaits_rights() => {
            "waiting for the rights of the cluster".to_owned()
        }
        None if is_ready(status) && status.is_voter => format!("ready, {alive} of {of}"),
        None if is_ready(status) => format!("ready, {alive} of {of}, not voting"),
        None if is_catching_up(status) && status.snapshot_bytes > 0 => {
            format!(
                "catching up, {} kB of a copy received",
                status.snapshot_bytes / 1_000
            )
        }
        None if is_catching_up(status) => format!(
            "catching up, at entry {} of {}",
            status.applied, status.committed
        ),
        None if status.copies_history && status.is_current => "copying the history".to_owned(),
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
    }
}

/// Returns the phase of a member, and the problem that keeps the member in that phase.
fn phase(process: &Process, status: &MemberStatus) -> (PartPhase, Option<Problem>) {
    match Readiness::of_process(process, status) {
        Readiness::Ready => (PartPhase::Running, None),
        Readiness::Starting => (PartPhase::Starting, None),
        Readiness::NoLeader => {
            let message = "this member knows no leader, so reads and writes fail";
            (
                PartPhase::Waiting,
                Some(Problem::new(ProblemKind::NoLeader, message)),
            )
        }
        Readiness::LogFailing | Readiness::Closed => (
            PartPhase::Stopped,
            status
                .log_failure
                .as_ref()
                .map(|why| Problem::new(ProblemKind::StoreFenced, why)),
        ),
    }
}

/// The problems that do not affect the quorum.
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
            } => "belongs to another group of this name, which has data. The two groups never merge",
            Stranger::OtherGroup { .. } => {
                "belongs to another group of this name, which has reported no data so far. The two groups never merge"
            }
            Stranger::OtherShards(shards) => {
                &format!("cannot join this process, because it has {shards} shards")
            }
            _ => "has another version of dhlrs, with an incompatible protocol",
        };
        Problem::new(ProblemKind::MemberMismatch, format!("{name} {why}"))
    }))
}

/// Reports each change of the cluster's state, and publishes the new state in each store's status.
pub(crate) async fn report_changes(process: Arc<Process>) {
    let mut shown = vec![None; process.further.len() + 1];
    let (mut reported, mut progress_due) = (String::new(), None);
    loop {
        sleep(LOOK_TIME).await;
        let mut worst = None;
        for (shard, shown) in process.shards().zip(&mut shown) {
            let look = Look::at(&process, shard);
            let state = match &look.report.cluster.leader {
                Some(leader) => format!("{}, leader {leader}", look.line),
                None => look.line.clone(),
            };
            let current = (look.report.clone(), state);
            if shown.as_ref() != Some(&current) {
                let (report, state) = shown.insert(current).clone();
                shard.member.report(report).await;
                shard.member.describe(state).await;
            }
            if worst.is_none() || look.is_failing {
                worst = Some(look);
            }
        }
        let Some(look) = worst.filter(|look| look.line != reported) else {
            continue;
        };
        let (now, is_progress) = (Instant::now(), is_catching_up(&look.status));
        if is_progress && progress_due.is_some_and(|due| now < due) {
            continue;
        }
        progress_due = is_progress.then(|| now + PROGRESS_TIME);
        process.reporter.report(
            &look.line,
            !is_ready(&look.status) || !look.report.problems.is_empty(),
        );
        reported = look.line;
    }
}
