//! Admin requests to the other members of a cluster. The cluster's shared key is an admin at every member.

use std::time::Duration;

use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{ClusterReport, Refusal, RefusalKind, RosterRow};

/// The timeout for each member. It is shorter than a command's default timeout, so that the answer can report which
/// member did not respond.
pub(super) const MEMBER_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the state of the cluster. `None`: the member is starting.
pub(super) async fn group(node: &NodeHandle) -> Option<ClusterReport> {
    let stores = node.report_of(None, false).await.ok()?.stores;
    stores.into_iter().find_map(|store| store.cluster)
}

pub(super) fn is_own(node: &NodeHandle, member: &RosterRow) -> bool {
    member.name.as_ref() == Some(node.name())
}

/// Returns the name of a member, or its id if it has not been seen.
pub(super) fn name_of(member: &RosterRow) -> String {
    let name = member.name.as_ref();
    name.map_or_else(|| member.id.clone(), ToString::to_string)
}

pub(super) async fn ask(
    node: &NodeHandle,
    member: &RosterRow,
    request: AdminRequest,
) -> Result<AdminReply, Error> {
    let name = member.name.as_ref();
    let linked = name.filter(|name| node.shared().neighbours.borrow().is_linked(name));
    let name = linked.ok_or_else(|| Refusal::new(RefusalKind::NoRoute, "it is unreachable"))?;
    node.administer(name, request, MEMBER_TIMEOUT).await
}
