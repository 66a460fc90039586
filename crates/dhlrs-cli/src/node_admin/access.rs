//! The subcommands of `access`, which list and edit a node's access rights.

use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, KeyLine, MemberOutcome, Permit, Right,
};
use serde_json::json;

use super::access_removal::Removal;
use crate::client::Client;
use crate::command::AccessAction;
use crate::error::refusal::unexpected_reply;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;

pub(crate) async fn access(
    client: &Client,
    action: AccessAction,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    match action {
        AccessAction::Check { name, address, .. } => {
            super::access_check::check(client, name, &address, json, out).await
        }
        AccessAction::List { .. } => list(client, json, out).await,
        AccessAction::Rm { holder, places, .. } => {
            remove(client, &Removal { holder, places }, json, out).await
        }
        AccessAction::Add {
            holder,
            right,
            places,
            ..
        } => {
            let permit = Permit::parse([&right].into_iter().chain(&places).map(String::as_str));
            let permit = permit.map_err(|why| {
                Failure::new(FailureKind::Usage, why)
                    .hint("write: dhlrs access add KEY read prices main/reports")
            })?;
            if permit.right != Right::Admin && !permit.has_scopes() {
                remark(
                    "all_stores",
                    "no store or path was given, so this right applies to all stores",
                    "to limit it, list stores or paths after `read` or `write`",
                    json,
                );
            }
            let permits = vec![permit];
            let change = edit(client, AccessEdit::Add { holder, permits }, json).await?;
            print_change(&change, json, out)?;
            Ok(Exit::Done)
        }
    }
}

async fn remove(
    client: &Client,
    removal: &Removal,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    // Look up the token first, because the removal may close this command's own connection.
    let token = removal.token(client).await;
    let request = AccessEdit::Remove {
        holder: removal.holder.clone(),
        places: removal.places.clone(),
    };
    let change = edit(client, request, json).await?;
    print_change(&change, json, out)?;
    out.flush()?;
    if change.members.iter().any(|member| member.refusal.is_some()) {
        let message = "the removal is committed, but some members have not confirmed it";
        let hint = "such a member applies it before the key can use the cluster there; while it runs without a leader, it serves \
            the key stale reads and its own stores";
        remark("unconfirmed", message, hint, json);
    }
    let outcome = check_grants(&change);
    if let Some(name) = token {
        let message = format!(
            "the access token {name} keeps its rights, because this command removes only keys"
        );
        let hint =
            "delete all lines of that token from the --http-tokens file, at each node that has it";
        if outcome.is_ok() {
            return Err(Failure::new(FailureKind::CheckFailed, message).hint(hint));
        }
        remark("token_stays", &message, hint, json);
    }
    outcome?;
    match change.has_changed {
        true => Ok(Exit::Done),
        false => Err(removal.nothing_removed()),
    }
}

async fn edit(client: &Client, edit: AccessEdit, json: bool) -> Result<AccessChange, Failure> {
    let request = AdminRequest::Edit(edit);
    let AdminReply::Edited(change) = client.administer(request).await? else {
        return Err(unexpected_reply());
    };
    for (message, hint) in &change.notes {
        remark("access", message, hint, json);
    }
    Ok(change)
}

fn check_grants(change: &AccessChange) -> Result<(), Failure> {
    if change.grants.is_empty() {
        return Ok(());
    }
    let message =
        "the key has lost its rights at this node, but other replicas still accept its changes";
    let hint = "at the node with the root key, run the printed command, or narrow the grant with `dhlrs grant`";
    Err(Failure::new(FailureKind::CheckFailed, message).hint(hint))
}

async fn list(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    for line in client.access_lines().await? {
        out.line(&if json {
            line_json(&line)
        } else {
            line.to_string()
        })?;
    }
    Ok(Exit::Done)
}

fn line_json(
    KeyLine {
        key,
        name,
        invited_until,
        permit,
    }: &KeyLine,
) -> String {
    json!({
        "key": key.to_string(),
        "name": name.as_ref().map(ToString::to_string),
        "right": permit.right.to_string(),
        "nodes": permit.reaches_nodes,
        "places": Vec::from_iter(permit.places.iter().map(ToString::to_string)),
        "invited_until": invited_until.map(|time| time.to_string()),
    })
    .to_string()
}

fn print_change(change: &AccessChange, json: bool, out: &mut Output) -> Result<(), Failure> {
    let members = change.members.iter();
    let mut revocations = change
        .grants
        .iter()
        .map(|(store, key)| format!("dhlrs revoke '//{}' {key}", store.replace('\'', r"'\''")));
    if json {
        let members = members.map(|MemberOutcome { member, refusal }| json!({ "name": member, "has_change": refusal.is_none(), "error": refusal.as_ref().map(ToString::to_string) }));
        return out.line(&json!({ "changed": change.has_changed, "revoke": Vec::from_iter(revocations), "members": Vec::from_iter(members) }).to_string());
    }
    for MemberOutcome { member, refusal } in members.filter(|_| change.has_changed) {
        out.line(&match refusal {
            None => format!("{member} has the change"),
            Some(why) => format!("{member} has not confirmed the change: {why}"),
        })?;
    }
    revocations.try_for_each(|command| out.line(&command))
}
