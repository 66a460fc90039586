//! The status of the nodes that a client reaches.

use dhlrs_path::NodeName;
use dhlrs_wire::{NodeReport, RefusalKind, Status};
use tokio::time::timeout;

use crate::client::Client;
use crate::error::{Failure, FailureKind};

/// Nodes that are asked at once.
pub(crate) const ASKED_MAX: usize = 64;

/// The nodes that this one reaches, in the order of their names.
pub(crate) fn others(here: &Status) -> Vec<NodeName> {
    let others = here.routes.iter().map(|route| route.node.clone());
    let mut others: Vec<_> = others.filter(|node| *node != here.node).collect();
    others.sort_unstable();
    others
}

/// The status of a node, within `--timeout`.
pub(crate) async fn status_of(client: &Client, node: NodeName) -> Result<Status, Failure> {
    in_time(client, &node, client.node().status_of(Some(&node))).await
}

/// The status of a node with its phases and problems, within `--timeout`.
pub(crate) async fn report_of(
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
