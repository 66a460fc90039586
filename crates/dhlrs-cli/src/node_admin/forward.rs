//! `forward repair` and `forward dismiss`.

use std::time::Duration;

use dhlrs::{BacklogReport, StoreAddress, StoreHandle};
use dhlrs_wire::{PartPhase, Problem, ProblemKind, RefusalKind, Status};
use tokio::time::{Instant, sleep};

use crate::client::Client;
use crate::client::reports::{report_of, status_of};
use crate::command::{ForwardAction, ForwardArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;

/// The polling interval for the state of a repair.
const POLL_TIME: Duration = Duration::from_millis(200);

const CHOICE_HINT: &str = "run this command on the forward's source store, or on a target store whose status shows the gap. \
                           For --to, copy the target's name from `dhlrs status`";

pub(crate) async fn forward(
    client: &Client,
    args: &ForwardArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    let mut request = match args.action {
        ForwardAction::Repair => store.repair_gaps(),
        ForwardAction::Dismiss => store.dismiss_gaps(),
    };
    if let Some(target) = &args.to {
        request = request.to(target);
    }
    let mut reports =
        request
            .timeout(client.timeout())
            .await
            .map_err(|cause| match cause.refusal() {
                Some(RefusalKind::Missing) => Failure::from(cause).hint(CHOICE_HINT),
                _ => cause.into(),
            })?;
    let address = store.address().clone();
    let own = store.backlogs().timeout(client.timeout()).await?;
    let is_incoming = |report: &BacklogReport| own.iter().all(|own| own.pattern != report.pattern);
    if args.action == ForwardAction::Repair {
        let sender = sender(client, store).await?;
        await_repairs(client, &sender, &mut reports).await?;
    }
    for report in &reports {
        let outcome = match args.action {
            ForwardAction::Dismiss => "dismissed",
            ForwardAction::Repair if report.is_repairing => "repairing",
            ForwardAction::Repair if is_incoming(report) => "marked for its source to repair",
            ForwardAction::Repair if report.has_gap => "incomplete",
            ForwardAction::Repair => "repaired",
        };
        out.line(&match json {
            true => dhlrs_json::backlog_value(report).to_string(),
            false => format!("{} -> {}\t{outcome}", report.pattern, report.target),
        })?;
        if report.is_repairing {
            let message = format!("{} has not accepted all values yet", report.target);
            let hint = "the repair continues automatically when the target is reachable again; `dhlrs status` shows when it has finished";
            remark("repair_waits", &message, hint, json);
        }
    }
    let settled = reports.iter().filter(|report| !report.is_repairing);
    let left = Vec::from_iter(settled.filter_map(|report| report.gap_message.as_deref()));
    if args.action == ForwardAction::Repair && !left.is_empty() {
        let message = format!("a gap remains after the repair: {}", left.join("\n"));
        return Err(Failure::new(FailureKind::CheckFailed, message));
    }
    if args.to.is_none()
        && !reports
            .iter()
            .any(|report| report.is_repairing || is_incoming(report))
    {
        remark_other_gaps(client, &address, json).await;
    }
    Ok(Exit::Done)
}

/// The store's own gaps are settled, so any other gap belongs to a forward into the store.
async fn remark_other_gaps(client: &Client, store: &StoreAddress, json: bool) {
    let is_gap = |problem: &Problem| {
        problem.kind == ProblemKind::ForwardGap
            && problem.store.as_deref() == Some(store.store().as_str())
    };
    if let Ok(node) = report_of(client, store.node().clone()).await
        && node.problems.listed().iter().any(is_gap)
    {
        remark(
            "other_gaps",
            "the store still reports other gaps, for example in forwards that write to it",
            "select each gap with --to; `dhlrs status` shows their targets",
            json,
        );
    }
}

/// Returns a handle to the store on the node that runs the store's forwards. In a cluster, that node is the leader.
async fn sender(client: &Client, store: StoreHandle) -> Result<StoreHandle, Failure> {
    let name = store.address().store().clone();
    let report = status_of(client, store.address().node().clone()).await?;
    let leader = report
        .stores
        .iter()
        .find(|own| own.name == name.as_str())
        .and_then(|own| own.cluster.as_ref()?.leader.clone());
    Ok(leader.map_or(store, |leader| {
        client.node().handle(&StoreAddress::new(leader, name))
    }))
}

/// Polls the forwards' status until each repair has finished, or its target has been unreachable for `--timeout`.
async fn await_repairs(
    client: &Client,
    store: &StoreHandle,
    reports: &mut [BacklogReport],
) -> Result<(), Failure> {
    let address = store.address();
    let mut last_sent = Instant::now();
    while reports.iter().any(|report| report.is_repairing) && last_sent.elapsed() < client.timeout()
    {
        sleep(POLL_TIME).await;
        let node = status_of(client, address.node().clone()).await?;
        let backlogs = store.backlogs().timeout(client.timeout()).await?;
        for (new, phase) in backlogs
            .into_iter()
            .zip(phases(&node, address.store().as_str()))
        {
            let is_same =
                |old: &&mut BacklogReport| old.pattern == new.pattern && old.target == new.target;
            let Some(old) = reports.iter_mut().find(is_same) else {
                continue;
            };
            if new.is_repairing && matches!(phase, PartPhase::Starting | PartPhase::Running) {
                last_sent = Instant::now();
            }
            *old = new;
        }
    }
    Ok(())
}

/// Returns the state of each of a store's forwards and publications, in the order in which the status lists their
/// backlogs.
fn phases(node: &Status, store: &str) -> Vec<PartPhase> {
    let stores = node.stores.iter().filter(|own| own.name == store);
    let topics = node
        .topics
        .iter()
        .filter(|topic| topic.store == store && topic.used_for == "publish");
    let forwards = stores
        .flat_map(|own| &own.forwards)
        .map(|forward| forward.phase);
    forwards.chain(topics.map(|topic| topic.phase)).collect()
}
