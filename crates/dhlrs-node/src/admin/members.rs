//! Changes the access files of the other members of a cluster. The cluster's shared key is an admin at every member.

use std::time::Duration;

use dhlrs_path::NodeName;
use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, KeyRights, MemberOutcome,
};
use dhlrs_wire::{ClusterReport, Refusal, RefusalKind, RosterRow};
use futures_util::future::join_all;

use super::refusal_of;
use super::round::{self, Answer, NO_DIGEST};
use crate::api::node_handle::NodeHandle;
use crate::error::Error;

/// The timeout for each member. It is shorter than a command's default timeout, so that the answer can report which
/// member did not respond.
pub(super) const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) enum Update {
    Edit(AccessEdit),
    Replace(KeyRights),
}

/// The result of an [`Update`] at the other members.
pub(super) struct Updated {
    pub(super) change: AccessChange,
    /// The new rights of the members whose file a push has changed. Only these members have counted its removals.
    pub(super) pushed: Vec<(NodeName, KeyRights)>,
}

/// Adds the outcome at each member to `change`.
pub(super) async fn update(node: &NodeHandle, update: Update, mut change: AccessChange) -> Updated {
    let roster = group(node)
        .await
        .map(|group| group.roster)
        .unwrap_or_default();
    let answers = join_all(roster.iter().map(|row| update_one(node, row, &update))).await;
    let mut pushed = Vec::new();
    for (row, answer) in roster.into_iter().zip(answers) {
        if let (Update::Replace(_), Ok(true)) = (&update, &answer) {
            pushed.extend(row.name.clone());
        }
        let member = row.name.map_or(row.id, |name| name.to_string());
        change.has_changed |= matches!(answer, Ok(true));
        if let Err(error) = &answer {
            tracing::warn!(
                "the member {member} did not apply a change to the access file: {error}"
            );
        }
        change.members.push(MemberOutcome {
            member,
            refusal: answer.err().as_ref().map(refusal_of),
        });
    }
    let asked = pushed.into_iter().map(|member| async move {
        match round::ask(node, &member, NO_DIGEST).await? {
            Answer::Rights(rights) => Some((member, rights)),
            _ => None,
        }
    });
    let pushed = join_all(asked).await.into_iter().flatten().collect();
    Updated { change, pushed }
}

/// Returns the state of the cluster, with only the other members in its roster. `None`: the node is not in a cluster, or
/// is starting.
pub(super) async fn group(node: &NodeHandle) -> Option<ClusterReport> {
    let stores = node.report_of(None, false).await.ok()?.stores;
    let mut group = stores.into_iter().find_map(|store| store.cluster)?;
    group
        .roster
        .retain(|row| row.name.as_ref() != Some(node.name()));
    Some(group)
}

/// `None`: the member is unreachable.
pub(super) fn linked_name<'a>(node: &NodeHandle, member: &'a RosterRow) -> Option<&'a NodeName> {
    member
        .name
        .as_ref()
        .filter(|name| node.shared.neighbours.borrow().is_linked(name))
}

/// Returns whether the member's file has changed.
async fn update_one(node: &NodeHandle, member: &RosterRow, update: &Update) -> Result<bool, Error> {
    let member = linked_name(node, member)
        .ok_or_else(|| Refusal::new(RefusalKind::NoRoute, "it is unreachable"))?;
    let request = match update {
        Update::Edit(edit) => AdminRequest::Edit {
            edit: edit.clone(),
            at_all_members: false,
        },
        Update::Replace(rights) => AdminRequest::Replace(rights.clone()),
    };
    let reply = node.administer(member, request, MEMBER_TIMEOUT).await?;
    Ok(matches!(reply, AdminReply::Edited(change) if change.has_changed))
}
