//! `control adopt`: explains the risks, asks for confirmation, and resumes writing the control log.

use std::collections::BTreeMap;

use dhlrs::feed::Operations;
use dhlrs_json::time_text;
use dhlrs_path::NodeName;
use dhlrs_wire::access::{KeyLine, Right};
use dhlrs_wire::{ControlStatus, KnownReplica, RefusalKind};

use super::author::rights;
use crate::client::Client;
use crate::client::names::learn;
use crate::command::ControlArgs;
use crate::error::{Failure, FailureKind};
use crate::output::notes::{note, remark};
use crate::output::question::may_proceed;
use crate::render::{Names, capability_text, replica_text};

pub(super) async fn adopt(client: &Client, args: &ControlArgs, json: bool) -> Result<(), Failure> {
    let store = client.store(&args.target);
    let peers = store.feeds().timeout(client.timeout()).await?.peers;
    let seen = store.control().timeout(client.timeout()).await?;
    let is_awaited = seen.is_keeper && !seen.may_write;
    if is_awaited {
        let mut names = Names::default();
        let mut listed = rights(client).await.unwrap_or_default().lines;
        listed.retain(|line| {
            line.invited_until.is_none()
                && line.permit.right != Right::Admin
                && line.permit.enters(args.target.store.as_str())
        });
        let unheard = unheard(client, args, &listed, &mut names).await?;
        learn(
            client,
            &mut names,
            seen.rows.iter().map(|row| row.feed.author),
        )
        .await;
        note_unheard(&unheard, &names, json);
        note_writers(&seen, &listed, &names, json);
    }
    if !args.alone && !peers.iter().any(|peer| peer.is_known) {
        let why = "no other node has reported its control records yet: if any node has a record from after the \
                       backup, adopt would fork the control log";
        return Err(
                Failure::new(FailureKind::Refused(RefusalKind::Unavailable), why).hint(
                    "connect this node to another node of the store first, or add --alone if there is none",
                ),
            );
    }
    if is_awaited
        && !args.yes
        && !json
        && !may_proceed("continue the control log from this record?").await
    {
        return Err(Failure::new(
            FailureKind::Refused(RefusalKind::PreconditionFailed),
            "nothing was adopted",
        )
        .hint("repeat the command when more replicas have connected"));
    }
    let adopt = store.adopt_control(seen.standing.number, seen.head);
    Ok(adopt.timeout(client.timeout()).await?)
}

/// Returns the replicas that may have newer control records than this restored node. Also searches the access file, the
/// only record of replicas that joined after the backup.
async fn unheard(
    client: &Client,
    args: &ControlArgs,
    listed: &[KeyLine],
    names: &mut Names,
) -> Result<Vec<KnownReplica>, Failure> {
    let mut rows = client
        .store(&args.target)
        .roster()
        .timeout(client.timeout())
        .await?;
    let store = &args.target.store;
    for line in listed {
        let Some(name) = &line.name else { continue };
        names.insert(line.key, name.clone());
        if rows.iter().all(|row| row.key != line.key) {
            rows.push(KnownReplica {
                store: store.clone(),
                key: line.key,
                is_connected: false,
                contact: None,
            });
        }
    }
    rows.retain(|row| !row.is_heard());
    Ok(rows)
}

fn note_unheard(unheard: &[KnownReplica], names: &Names, json: bool) {
    if unheard.is_empty() {
        return;
    }
    let lines = Vec::from_iter(unheard.iter().map(|row| replica_text(row, names)));
    let hint = "a replica that has a later control record will be cut off, and then needs a new invitation";
    note_list(
        "not_heard",
        "these replicas are unreachable",
        hint,
        &lines,
        json,
    );
}

fn note_writers(status: &ControlStatus, listed: &[KeyLine], names: &Names, json: bool) {
    // Only an author's newest feed matters. If that feed was closed but the key was not revoked, the author can still
    // obtain a new feed.
    let newest = BTreeMap::from_iter(status.rows.iter().map(|row| (row.feed.author, row)));
    let mut lines = Vec::new();
    let message = format!(
        "revocations after record {} of {} may be lost, so these keys will be allowed to write",
        status.standing.number,
        time_text(status.wall_ms)
    );
    // The restored control log does not know keys that joined after the backup. Such a key would get a grant on
    // request, even if it was revoked before the restore.
    for line in listed {
        if line.permit.writes() && !newest.contains_key(&line.key) {
            let name = line.name.as_ref().map_or("-", NodeName::as_str);
            lines.push(format!("{name} {} is listed: {}", line.key, line.permit));
        }
    }
    for (key, row) in newest {
        if row.close.is_none_or(|(_, why)| !why.is_final())
            && row.capability.operations != Operations::NONE
        {
            let name = names.of(&key).map_or("-", NodeName::as_str);
            lines.push(format!("{name} {key} {}", capability_text(&row.capability)));
        }
    }
    let hint = "after adopting, repeat `dhlrs revoke` for each key that must not write; for a key shown as `is \
     listed`, run `dhlrs access rm` now instead";
    note_list("may_write", &message, hint, &lines, json);
}

fn note_list(kind: &str, message: &str, hint: &str, lines: &[String], json: bool) {
    match json {
        true => remark(
            kind,
            &format!("{message}: {}", lines.join("; ")),
            hint,
            json,
        ),
        false => note(&format!(
            "note: {message}; {hint}\n  {}",
            lines.join("\n  ")
        )),
    }
}
