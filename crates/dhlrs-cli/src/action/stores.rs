//! `ls` without a store: the stores of all nodes that can be reached. And `store add`.

use dhlrs_path::NodeName;
use dhlrs_wire::{
    NodeReport, RefusalKind, Status,
    access::{AdminReply, AdminRequest},
};
use futures_util::{StreamExt, stream};
use tokio::time::timeout;

use crate::{
    Exit, Failure, FailureKind, ListTarget, StoreKind, StoreOption,
    client::Client,
    command::ListArgs,
    output::Output,
    program::remark,
    refusal::unexpected_reply,
    render::{store_json, store_line},
};

/// Nodes that are asked at once.
pub(super) const ASKED_MAX: usize = 64;

/// What can be refused without a node.
pub(super) fn check(args: &ListArgs) -> Result<(), Failure> {
    let lists_stores = !matches!(args.target, Some(ListTarget::Path(_)));
    if lists_stores && (args.view.stored || args.view.at.is_some()) {
        let message = "--static and --at need a store";
        return Err(Failure::new(FailureKind::Usage, message)
            .hint("leave them out, or name a store: dhlrs ls '//main' --static"));
    }
    Ok(())
}

pub(super) async fn stores(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let here = report_of(client, client.via().clone(), false).await?;
    for (store, details) in here.stores() {
        out.line(&match json {
            true => store_json(&here.status.node, store),
            false => store_line(None, store, details.phase),
        })?;
    }
    let mut others = stream::iter(others(&here.status))
        .map(|node| async move { (node.clone(), report_of(client, node, false).await) })
        .buffered(ASKED_MAX);
    while let Some((node, status)) = others.next().await {
        let status = match status {
            Ok(status) => status,
            // It may be away for long, which is no reason to show nothing.
            Err(failure) => {
                let message = format!("the stores of {node} are not known: {failure}");
                let hint = "`dhlrs status` shows the route to this node";
                remark("no_answer", &message, hint, json);
                continue;
            }
        };
        for (store, details) in status.stores() {
            out.line(&match json {
                true => store_json(&node, store),
                false => store_line(Some(&node), store, details.phase),
            })?;
        }
    }
    Ok(Exit::Done)
}

pub(super) async fn add(
    client: &Client,
    store: StoreOption,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let is_plain = store.topics.is_empty()
        && !store.fetches_attachments
        && store.rules.is_none()
        && store.mirror.is_none();
    let (is_replicated, root) =
        match store.kind {
            StoreKind::Owned if is_plain => (false, None),
            StoreKind::Replicated {
                root,
                retains_all: false,
            } if is_plain => (true, root),
            _ => return Err(Failure::new(
                FailureKind::Usage,
                "a running node adds owned and replicated stores, and keeps no option but root=",
            )
            .hint("give this store to `dhlrs serve --store`")),
        };
    let name = store.name;
    let AdminReply::StoreAdded { is_new } = client
        .administer(AdminRequest::AddStore {
            name: name.clone(),
            is_replicated,
            root,
        })
        .await?
    else {
        return Err(unexpected_reply());
    };
    let report = report_of(client, client.via().clone(), false).await?;
    if report
        .status
        .stores
        .iter()
        .any(|listed| listed.name == name.as_str() && !listed.durable)
    {
        remark(
            "in_memory",
            "the store ends with the process of its node",
            "`serve --data DIR` keeps it",
            json,
        );
    }
    if report.stores.iter().any(|listed| listed.cluster.is_some()) {
        remark(
            "one_member",
            "only this member has the store, which is not strong",
            "for a replicated one, repeat the command at each member",
            json,
        );
    }
    let address = format!("{}/{name}", client.via());
    out.line(&match json {
        true => serde_json::json!({ "address": address, "new": is_new }).to_string(),
        false => address,
    })?;
    Ok(Exit::Done)
}

/// The nodes that this one reaches, in the order of their names.
pub(super) fn others(here: &Status) -> Vec<NodeName> {
    let others = here.routes.iter().map(|route| route.node.clone());
    let mut others: Vec<_> = others.filter(|node| *node != here.node).collect();
    others.sort_unstable();
    others
}

/// The status of a node, within `--timeout`.
pub(super) async fn status_of(client: &Client, node: NodeName) -> Result<Status, Failure> {
    in_time(client, &node, client.node().status_of(Some(&node))).await
}

/// The status of a node with its phases and problems, within `--timeout`.
pub(super) async fn report_of(
    client: &Client,
    node: NodeName,
    with_problems: bool,
) -> Result<NodeReport, Failure> {
    in_time(
        client,
        &node,
        dhlrs::NodeHandle::from(client.node()).report_of(Some(&node), with_problems),
    )
    .await
}

async fn in_time<T>(
    client: &Client,
    node: &NodeName,
    request: impl Future<Output = Result<T, dhlrs::Error>>,
) -> Result<T, Failure> {
    match timeout(client.timeout(), request).await {
        Ok(status) => Ok(status?),
        Err(_) => Err(Failure::new(
            FailureKind::Refused(RefusalKind::Timeout),
            format!("{node} has not sent its status"),
        )
        .hint("try again, or wait longer with --timeout")),
    }
}
