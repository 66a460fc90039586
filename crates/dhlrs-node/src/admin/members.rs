//! Changes the access files of the other members of a cluster. The cluster's shared key is an admin at every member.

use std::time::Duration;

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_wire::access::{
    AccessChange, AccessEdit, AdminReply, AdminRequest, Holder, KeyRights, MemberOutcome,
};
use dhlrs_wire::{ClusterReport, Refusal, RefusalKind, RosterRow};
use futures_util::future::join_all;

use super::lines_by_key::LinesByKey;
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

pub(super) async fn remove(
    node: &NodeHandle,
    member: &NodeName,
    key: PublicKey,
) -> Result<bool, Error> {
    let removal = AccessEdit::Remove {
        holder: Holder::Key(key, None),
        places: Vec::new(),
    };
    edit(node, member, removal).await
}

/// Returns whether the member's file has changed.
async fn update_one(node: &NodeHandle, member: &RosterRow, update: &Update) -> Result<bool, Error> {
    let member = linked_name(node, member)
        .ok_or_else(|| Refusal::new(RefusalKind::NoRoute, "it is unreachable"))?;
    let rights = match update {
        Update::Edit(asked) => return edit(node, member, asked.clone()).await,
        Update::Replace(rights) => rights,
    };
    match ask(node, member, AdminRequest::Replace(rights.clone())).await {
        Err(error) if error.refusal() == Some(RefusalKind::Unsupported) => {
            replace_by_edits(node, member, rights).await
        }
        answer => answer,
    }
}

/// Replaces a member's rights through individual edits. Used for members of protocol level 5.
async fn replace_by_edits(
    node: &NodeHandle,
    member: &NodeName,
    rights: &KeyRights,
) -> Result<bool, Error> {
    let theirs = node.rights_at(member, MEMBER_TIMEOUT).await?;
    let keys = LinesByKey::new(rights).differences(&LinesByKey::new(&theirs));
    // All removals come first, because a name may have moved to another key.
    for key in &keys {
        remove(node, member, *key).await?;
    }
    for line in &rights.lines {
        if keys.contains(&line.key) {
            let addition = AccessEdit::Add {
                holder: Holder::Key(line.key, line.name.clone()),
                permits: vec![line.permit.clone()],
            };
            edit(node, member, addition).await?;
        }
    }
    Ok(!keys.is_empty())
}

async fn edit(node: &NodeHandle, member: &NodeName, edit: AccessEdit) -> Result<bool, Error> {
    let request = AdminRequest::Edit {
        edit,
        at_all_members: false,
    };
    ask(node, member, request).await
}

async fn ask(node: &NodeHandle, member: &NodeName, request: AdminRequest) -> Result<bool, Error> {
    let reply = node.administer(member, request, MEMBER_TIMEOUT).await?;
    Ok(matches!(reply, AdminReply::Edited(change) if change.has_changed))
}
