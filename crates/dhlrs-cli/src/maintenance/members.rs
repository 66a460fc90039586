//! `cluster members` and `cluster drain`.

use std::time::Duration;

use dhlrs_path::{NodeName, StoreAddress};
use dhlrs_wire::{DrainState, MemberRole, MemberState, RefusalKind, RosterRow, Status};
use serde_json::{Value as Json, json};
use tokio::time::sleep;

use crate::client::Client;
use crate::client::reports::status_of;
use crate::command::ClusterAction;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;

/// The polling interval while a member drains.
const POLL_TIME: Duration = Duration::from_millis(100);
const COLUMNS: [&str; 6] = ["name", "address", "role", "state", "version", "lag"];

pub(crate) async fn ask(
    client: &Client,
    action: &ClusterAction,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let report = status_of(client, client.via().clone()).await?;
    let roster = roster(&report)?;
    match action {
        ClusterAction::Drain { member, undo, .. } => {
            let name = find(&roster, member)?;
            set_draining(client, &report, name, !undo).await?;
            if !undo {
                await_drained(client, name, json).await?;
            }
            out.line(&match (json, undo) {
                (true, _) => json!({ "member": name.as_str(), "drained": !undo }).to_string(),
                (false, false) => format!("{name} can be stopped"),
                (false, true) => format!("{name} may vote and lead again"),
            })?;
        }
        _ if json => roster
            .iter()
            .try_for_each(|row| out.line(&json!(row).to_string()))?,
        _ => table(&roster).try_for_each(|line| out.line(&line))?,
    }
    Ok(Exit::Done)
}

/// Returns the members of the cluster's main store. Each member's lag is summed over all shards.
fn roster(report: &Status) -> Result<Vec<RosterRow>, Failure> {
    let node = &report.node;
    let mut shards = report
        .stores
        .iter()
        .filter_map(|store| store.cluster.as_ref());
    let Some(mut roster) = shards.next().map(|first| first.roster.clone()) else {
        let message = format!("{node} is not a member of a cluster");
        return Err(
            Failure::new(FailureKind::Refused(RefusalKind::Unsupported), message)
                .hint("specify a member with --via; the usual one is ws://127.0.0.1:7421"),
        );
    };
    for further in shards.flat_map(|shard| &shard.roster) {
        if let Some(row) = roster.iter_mut().find(|row| row.id == further.id) {
            row.lag = row
                .lag
                .zip(further.lag)
                .map(|(one, other)| one.saturating_add(other));
            if row.state == MemberState::Ready {
                row.state = further.state;
            }
        }
    }
    Ok(roster)
}

fn table(roster: &[RosterRow]) -> impl Iterator<Item = String> {
    let cells = |row: &RosterRow| {
        let fields = json!(row);
        COLUMNS.map(|column| match &fields[column] {
            Json::Null if column == "name" => row.id.clone(),
            Json::Null => "-".to_owned(),
            Json::String(text) => text.replace('\n', "\\n"),
            number => number.to_string(),
        })
    };
    let rows: Vec<_> = std::iter::once(COLUMNS.map(str::to_uppercase))
        .chain(roster.iter().map(cells))
        .collect();
    let width = |column: usize| {
        rows.iter()
            .map(|row| row[column].chars().count())
            .max()
            .unwrap_or(0)
    };
    let widths: [usize; COLUMNS.len()] = std::array::from_fn(width);
    rows.into_iter().map(move |row| {
        let padded = row
            .iter()
            .zip(widths)
            .map(|(cell, width)| cell.clone() + &" ".repeat(width + 2 - cell.chars().count()));
        padded.collect::<String>().trim_end().to_owned()
    })
}

fn find<'a>(roster: &'a [RosterRow], text: &str) -> Result<&'a NodeName, Failure> {
    let bare = |url: &str| {
        url.rsplit("://")
            .next()
            .unwrap_or(url)
            .trim_end_matches('/')
            .to_owned()
    };
    let is_meant = |row: &&RosterRow| {
        row.id == text
            || row
                .address
                .as_deref()
                .is_some_and(|url| bare(url) == bare(text))
            || row
                .name
                .as_ref()
                .is_some_and(|name| [name.as_str(), name.machine(), name.process()].contains(&text))
    };
    let (kind, why) = match roster.iter().filter(is_meant).collect::<Vec<_>>()[..] {
        [
            RosterRow {
                name: Some(name), ..
            },
        ] => return Ok(name),
        [_] => (FailureKind::Refused(RefusalKind::NoRoute), "is unreachable"),
        [] => (
            FailureKind::Refused(RefusalKind::Missing),
            "is not a member",
        ),
        _ => (FailureKind::Usage, "matches several members"),
    };
    Err(Failure::new(kind, format!("{text} {why}"))
        .hint("`dhlrs cluster members` lists their names"))
}

async fn set_draining(
    client: &Client,
    report: &Status,
    member: &NodeName,
    is_wanted: bool,
) -> Result<(), Failure> {
    let shards = report.stores.iter().filter(|store| store.cluster.is_some());
    for name in shards.filter_map(|store| store.name.parse().ok()) {
        let store = client
            .node()
            .remote(&StoreAddress::new(member.clone(), name));
        store
            .drain(is_wanted, client.timeout())
            .await
            .map_err(|cause| match cause.refusal() {
                Some(RefusalKind::NoRoute) => Failure::from(cause).hint(
                    "an unreachable member does not need to be drained: a new member replaces it as a voter",
                ),
                _ => cause.into(),
            })?;
    }
    Ok(())
}

async fn await_drained(client: &Client, member: &NodeName, json: bool) -> Result<(), Failure> {
    loop {
        sleep(POLL_TIME).await;
        let report = status_of(client, member.clone()).await?;
        let shards = || {
            report
                .stores
                .iter()
                .filter_map(|store| store.cluster.as_ref())
        };
        let obstacle = match shards()
            .map(|shard| shard.drain)
            .find(|state| *state != Some(DrainState::Drained))
        {
            Some(Some(DrainState::Needed)) => {
                "the other members have no quorum without it: start another member, or undo the drain of another member"
            }
            Some(Some(DrainState::HandingOver)) => "its replacement is not ready",
            Some(_) if shards().any(|shard| shard.leader.is_none()) => {
                "it does not know which member is the leader"
            }
            Some(_) => "the leader has not confirmed the drain",
            None if shards().next().is_none() => "it has restarted",
            None => {
                // Just after transferring leadership, a member still lists itself as the leader.
                let keeps_vote = |row: &RosterRow| {
                    row.name.as_ref() == Some(member)
                        && matches!(row.role, MemberRole::Voter | MemberRole::Leader)
                };
                if shards().flat_map(|shard| &shard.roster).any(keeps_vote) {
                    let message = "no other member could replace this one as a voter, so the cluster will have one \
                     voter fewer while this member is down";
                    remark(
                        "vote_kept",
                        message,
                        "restart this member, or start a new one, before you stop the next member",
                        json,
                    );
                }
                return Ok(());
            }
        };
        if client.time_left().is_zero() {
            let message = format!(
                "{member} is still not safe to stop after {:?}, because {obstacle}",
                client.timeout()
            );
            return Err(
                Failure::new(FailureKind::Refused(RefusalKind::Timeout), message).hint(
                    "the member is still draining: repeat the command to wait, or add --undo",
                ),
            );
        }
    }
}
