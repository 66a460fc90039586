//! Repeats an edit of the access file at the other members of a cluster. Their shared key is an admin at each of them.

use std::time::Duration;

use dhlrs_wire::access::{AccessChange, AccessEdit, AdminReply, AdminRequest, MemberOutcome};
use dhlrs_wire::{Refusal, RefusalKind, RosterRow};
use futures_util::future::join_all;

use super::refusal_of;
use crate::api::node_handle::NodeHandle;

/// Shorter than the default timeout of a command, so that its answer can name a silent member.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);

/// Adds the outcome at each member to `change`. A node without a cluster has none.
pub(super) async fn edit(node: &NodeHandle, edit: AccessEdit, change: &mut AccessChange) {
    let stores = node
        .report_of(None, false)
        .await
        .map(|report| report.stores)
        .unwrap_or_default();
    let mut roster = stores
        .into_iter()
        .find_map(|store| store.cluster)
        .map(|cluster| cluster.roster)
        .unwrap_or_default();
    roster.retain(|row| row.name.as_ref() != Some(node.name()));
    let request = AdminRequest::Edit {
        edit,
        at_all_members: false,
    };
    let answers = join_all(roster.iter().map(|row| ask(node, row, request.clone()))).await;
    for (row, answer) in roster.into_iter().zip(answers) {
        let member = row.name.map_or(row.id, |name| name.to_string());
        change.has_changed |=
            matches!(&answer, Ok(AdminReply::Edited(theirs)) if theirs.has_changed);
        if let Err(refusal) = &answer {
            tracing::warn!("the member {member} lacks a change of the access file: {refusal}");
        }
        change.members.push(MemberOutcome {
            member,
            refusal: answer.err(),
        });
    }
}

async fn ask(
    node: &NodeHandle,
    member: &RosterRow,
    request: AdminRequest,
) -> Result<AdminReply, Refusal> {
    let linked = member
        .name
        .as_ref()
        .filter(|name| node.shared.neighbours.borrow().is_linked(name));
    let name = linked.ok_or_else(|| Refusal::new(RefusalKind::NoRoute, "it is away"))?;
    node.administer(name, request, MEMBER_TIMEOUT)
        .await
        .map_err(|error| refusal_of(&error))
}
