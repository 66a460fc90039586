//! `ls` without an address: lists the stores of all reachable nodes.

use futures_util::{StreamExt, stream};

use crate::client::Client;
use crate::client::reports::{ASKED_MAX, note_unlisted_stores, others, status_of};
use crate::command::ListArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::render::{store_json, store_line};
use crate::values::target::ListTarget;

/// Validates the arguments before connecting to a node.
pub(crate) fn check(args: &ListArgs) -> Result<(), Failure> {
    let lists_stores = !matches!(args.target, Some(ListTarget::Path(_)));
    if lists_stores && (args.view.stored || args.view.at.is_some()) {
        let message = "--static and --at need a store";
        return Err(Failure::new(FailureKind::Usage, message)
            .hint("omit these options, or specify a store: dhlrs ls '//main' --static"));
    }
    Ok(())
}

pub(crate) async fn stores(client: &Client, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let here = status_of(client, client.via().clone()).await?;
    for store in &here.stores {
        out.line(&match json {
            true => store_json(&here.node, store),
            false => store_line(None, store),
        })?;
    }
    note_unlisted_stores(&here, json);
    let mut others = stream::iter(others(&here))
        .map(|node| async move { (node.clone(), status_of(client, node).await) })
        .buffered(ASKED_MAX);
    while let Some((node, status)) = others.next().await {
        let status = match status {
            Ok(status) => status,
            // One node's failure must not abort the listing, because that node may be offline for a long time.
            Err(failure) => {
                let message = format!("cannot list the stores of {node}: {failure}");
                let hint = "`dhlrs status` shows the route to this node";
                remark("no_answer", &message, hint, json);
                continue;
            }
        };
        note_unlisted_stores(&status, json);
        for store in &status.stores {
            out.line(&match json {
                true => store_json(&node, store),
                false => store_line(Some(&node), store),
            })?;
        }
    }
    Ok(Exit::Done)
}
