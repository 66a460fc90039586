//! Fetches the status of reachable nodes.

use dhlrs_path::NodeName;
use dhlrs_wire::{RefusalKind, Status};
use tokio::time::timeout;

use crate::client::Client;
use crate::error::{Failure, FailureKind};

/// The maximum number of concurrent status requests.
pub(crate) const ASKED_MAX: usize = 64;

/// Returns the other reachable nodes, sorted by name.
pub(crate) fn others(here: &Status) -> Vec<NodeName> {
    let others = here.routes.iter().map(|route| route.node.clone());
    let mut others: Vec<_> = others.filter(|node| *node != here.node).collect();
    others.sort_unstable();
    others
}

/// Fetches the status of a node, waiting at most `--timeout`.
pub(crate) async fn status_of(client: &Client, node: NodeName) -> Result<Status, Failure> {
    in_time(client, &node, client.node().status_of(Some(&node))).await
}

/// Like [`status_of`], with the node's problems, backlogs and indexes.
pub(crate) async fn report_of(client: &Client, node: NodeName) -> Result<Status, Failure> {
    let handle = dhlrs::NodeHandle::from(client.node());
    in_time(client, &node, handle.report_of(Some(&node), true)).await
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

pub(crate) fn note_unlisted_stores(status: &Status, json: bool) {
    if let count @ 1.. = status.unlisted_stores {
        let message = format!("{} has {count} more stores of templates", status.node);
        let hint = "GET /v2/stores at its --http lists all";
        crate::output::notes::remark("unlisted_stores", &message, hint, json);
    }
}
