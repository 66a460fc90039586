//! Retries writes if the node is unreachable before a request session is open.

use std::time::Duration;

use dhlrs::Error;
use dhlrs_wire::RefusalKind;

use crate::client::Client;
use crate::values::target::StoreTarget;

/// The delay between retries.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Whether the store is on the `--via` node. The command waits out an outage of that node, but not of other nodes.
pub(super) fn is_near(client: &Client, store: &StoreTarget) -> bool {
    store.node.as_ref().is_none_or(|node| node == client.via())
}

pub(super) fn is_away(error: &Error) -> bool {
    error.refusal() == Some(RefusalKind::NoRoute) && !error.outcome_unknown()
}
