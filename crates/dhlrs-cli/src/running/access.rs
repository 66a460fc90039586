//! `access list`, `access add` and `access rm`.

use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, KeyLine, MemberOutcome, Right,
};
use serde_json::json;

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
    let edit = match action {
        AccessAction::List { .. } => return list(client, json, out).await,
        AccessAction::Rm { holder, places, .. } => AccessEdit::Remove { holder, places },
        AccessAction::Add {
            holder,
            right,
            places,
            ..
        } => {
            let permit =
                KeyLine::parse_permit([&right].into_iter().chain(&places).map(String::as_str));
            let permit = permit.map_err(|why| {
                Failure::new(FailureKind::Usage, why)
                    .hint("write: dhlrs access add KEY read prices main/reports")
            })?;
            if permit.right != Right::Admin && !permit.has_places() {
                remark(
                    "all_stores",
                    "a line without places holds for all stores",
                    "name stores or paths after the right",
                    json,
                );
            }
            AccessEdit::Add {
                holder,
                permits: vec![permit],
            }
        }
    };
    let AdminReply::Edited(change) = client
        .administer(AdminRequest::Edit {
            edit: edit.clone(),
            at_all_members: true,
        })
        .await?
    else {
        return Err(unexpected_reply());
    };
    for (message, hint) in &change.notes {
        remark("access", message, hint, json);
    }
    print_change(client, &change, json, out)?;
    out.flush()?;
    match edit {
        _ if change.members.iter().any(|member| member.refusal.is_some()) => Err(Failure::new(
            FailureKind::CheckFailed,
            "some members lack the change",
        )
        .hint("edit their files before they start, or repeat the command when they are back")),
        AccessEdit::Remove { holder, .. } if !change.has_changed => Err(Failure::new(
            FailureKind::Missing,
            format!("the access file has nothing to remove for {holder}"),
        )
        .hint("`dhlrs access list` shows its lines; a key of --allow goes only with a restart")),
        _ => Ok(Exit::Done),
    }
}

async fn list(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let AdminReply::Lines(lines) = client.administer(AdminRequest::List).await? else {
        return Err(unexpected_reply());
    };
    for line in lines {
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

fn print_change(
    client: &Client,
    change: &AccessChange,
    json: bool,
    out: &mut Output,
) -> Result<(), Failure> {
    let here = (!change.members.is_empty()).then(|| MemberOutcome {
        member: client.via().to_string(),
        refusal: None,
    });
    let members = here.iter().chain(&change.members);
    let mut revocations = change
        .grants
        .iter()
        .map(|(store, key)| format!("dhlrs revoke '//{}' {key}", store.replace('\'', r"'\''")));
    if json {
        let members = members.map(|MemberOutcome { member, refusal }| json!({ "name": member, "has_change": refusal.is_none(), "error": refusal.as_ref().map(ToString::to_string) }));
        return out.line(&json!({ "changed": change.has_changed, "revoke": Vec::from_iter(revocations), "members": Vec::from_iter(members) }).to_string());
    }
    for MemberOutcome { member, refusal } in members {
        out.line(&match refusal {
            None => format!("{member} has the change"),
            Some(why) => format!("{member} lacks the change: {why}"),
        })?;
    }
    if !change.grants.is_empty() {
        remark(
            "grant_stays",
            "the key keeps its grant, so other copies take its changes, and compaction waits for it",
            "to end that for good, run this at the node with the root key",
            json,
        );
    }
    revocations.try_for_each(|command| out.line(&command))
}
