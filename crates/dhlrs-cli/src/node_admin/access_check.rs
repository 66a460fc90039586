//! `access check`: explains which right a principal has at an address.

use dhlrs::NodeHandle;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{
    AdminReply, AdminRequest, Permit, Principal, PrincipalKind, Right, holder_name,
};
use serde_json::json;

use crate::client::{Client, reports};
use crate::error::refusal::unexpected_reply;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::render::principals::caller_text;
use crate::values::target::PathTarget;

struct CheckTarget<'a> {
    target: &'a PathTarget,
    /// Whether the store is on the node being asked.
    is_here: bool,
    is_rule_store: bool,
}

pub(super) async fn check(
    client: &Client,
    name: String,
    target: &PathTarget,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let principals = principals(client, &name).await?;
    let place = CheckTarget::find(client, target, json).await?;
    let unmet = unmet_lines(client, name).await;
    for principal in &principals {
        let (right, why) = place.verdict(principal);
        let right = right.map_or_else(|| "none".to_owned(), |right| right.to_string());
        let kind = principal.kind().as_str();
        out.line(&match json {
            true => json!({ "kind": kind, "name": principal.name(), "right": right, "why": why })
                .to_string(),
            false => format!("{right}: {} {why}", caller_text(principal)),
        })?;
    }
    for line in &unmet {
        remark(
            "unmet_line",
            line,
            "compare the claims of the token with the --http-jwt file",
            json,
        );
    }
    Ok(Exit::Done)
}

/// Returns why lines of the JWT file do not apply.
async fn unmet_lines(client: &Client, name: String) -> Vec<String> {
    if name.starts_with("jwt:")
        && let Ok(AdminReply::UnmetLines(lines)) =
            client.administer(AdminRequest::UnmetLines { name }).await
    {
        return lines;
    }
    Vec::new()
}

/// Looks up the principals with this name. Fails with an explanation if there are none.
async fn principals(client: &Client, name: &str) -> Result<Vec<Principal>, Failure> {
    let request = AdminRequest::Principals {
        name: Some(name.to_owned()),
    };
    let here = NodeHandle::from(client.node());
    match here
        .administer(client.via(), request, client.timeout())
        .await
    {
        Ok(AdminReply::Principals(found)) if found.is_empty() => Err(unknown(client, name).await),
        Ok(AdminReply::Principals(found)) => Ok(found),
        Ok(_) => Err(unexpected_reply()),
        Err(cause) if cause.refusal() == Some(RefusalKind::Missing) => {
            let hint = match name.starts_with("jwt:") {
                true => {
                    r#"specify a JWT user as jwt:TOKEN, jwt:ida or 'jwt:{"sub":"ida","groups":["a"]}'"#
                }
                false => "such a caller has no rights; check a key or a token by its name",
            };
            Err(Failure::from(cause).hint(hint))
        }
        Err(cause) => Err(cause.into()),
    }
}

async fn unknown(client: &Client, name: &str) -> Failure {
    let here = NodeHandle::from(client.node());
    if let Ok(name) = holder_name(name)
        && let Ok(rights) = here.rights_at(client.via(), client.timeout()).await
        && let Some(key) = rights.former_key(&name)
    {
        let message = format!("the key of {name} was removed from the access file: {key}");
        return Failure::new(FailureKind::Missing, message)
            .hint("`dhlrs access add KEY=NAME RIGHT SCOPE` adds the key again");
    }
    // Do not echo the name: the user may have passed a secret token by mistake.
    let message = format!("{} has no key or access token with this name", client.via());
    Failure::new(FailureKind::Missing, message)
        .hint("`dhlrs access list` shows the keys; an access token needs `name=NAME` in its line")
}

impl<'a> CheckTarget<'a> {
    async fn find(client: &Client, target: &'a PathTarget, json: bool) -> Result<Self, Failure> {
        let address = target.store.at(client.via());
        let status = reports::status_of(client, address.node().clone()).await?;
        let store = status
            .stores
            .iter()
            .find(|store| store.name == address.store().as_str());
        if store.is_none() {
            let message = format!("{} has no store {}", status.node, address.store());
            remark("access", &message, "check the name", json);
        }
        Ok(Self {
            target,
            is_here: status.node == *client.via(),
            is_rule_store: store.is_some_and(|store| store.authority == "rules"),
        })
    }

    /// Returns the principal's highest right, and an explanation to print after the principal's name.
    fn verdict(&self, principal: &Principal) -> (Option<Right>, String) {
        let store = &self.target.store.store;
        let mut guard = "";
        for right in [Right::Admin, Right::Write, Right::Read] {
            let Some(permit) = principal
                .scope(right, self.is_here)
                .permit_for(store, &self.target.path)
            else {
                continue;
            };
            match right {
                // Admin requests are never routed to other nodes.
                Right::Admin if !self.is_here => {}
                Right::Write
                    if self.is_rule_store && !principal.may_write_rules(store, self.is_here) =>
                {
                    guard =
                        ", and a write to a rule store needs a line that names the store explicitly"
                }
                _ => return (Some(right), format!("has `{permit}`{guard}")),
            }
        }
        let works = |permit: &&Permit| {
            permit.right == Right::Work && permit.covers(store, &self.target.path)
        };
        if let Some(permit) = principal
            .permits()
            .iter()
            .find(works)
            .filter(|_| self.is_here)
        {
            return (Some(Right::Work), format!("has `{permit}`"));
        }
        let lines = Vec::from_iter(
            principal
                .permits()
                .iter()
                .map(|permit| format!("`{permit}`")),
        )
        .join(", ");
        let why = match principal.kind() {
            PrincipalKind::Admin => {
                "also allows grant and revoke in each store where the key may write everything"
                    .to_owned()
            }
            PrincipalKind::Dialled => {
                "may only sync replicated stores, unless it is the node's own user".to_owned()
            }
            _ if lines.is_empty() => "has no line".to_owned(),
            _ if self.is_here => format!("has only {lines}"),
            _ => format!(
                "has only {lines}, and access to another node's store needs `nodes` in the line"
            ),
        };
        (None, why)
    }
}
