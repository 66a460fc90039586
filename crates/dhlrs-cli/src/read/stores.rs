//! `ls` without a store: the stores of all nodes that can be reached.

use futures_util::{StreamExt, stream};

use crate::client::Client;
use crate::client::reports::{ASKED_MAX, others, report_of};
use crate::command::ListArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::render::{store_json, store_line};
use crate::values::target::ListTarget;

/// What can be refused without a node.
pub(crate) fn check(args: &ListArgs) -> Result<(), Failure> {
    let lists_stores = !matches!(args.target, Some(ListTarget::Path(_)));
    if lists_stores && (args.view.stored || args.view.at.is_some()) {
        let message = "--static and --at need a store";
        return Err(Failure::new(FailureKind::Usage, message)
            .hint("leave them out, or name a store: dhlrs ls '//main' --static"));
    }
    Ok(())
}

pub(crate) async fn stores(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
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
