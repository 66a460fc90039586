//! One round of questions to the other members about their access files.

use dhlrs_path::NodeName;
use dhlrs_wire::access::{AdminReply, AdminRequest, KeyRights};
use dhlrs_wire::{MemberRole, RefusalKind};
use futures_util::future::join_all;

use super::members::{self, MEMBER_TIMEOUT};
use crate::api::node_handle::NodeHandle;

/// A digest that no rights have, so that every member answers.
pub(super) const NO_DIGEST: [u8; 32] = [0; 32];

#[derive(Default)]
pub(super) struct Round {
    /// `None`: this member knows no leader.
    pub(super) leader: Option<NodeName>,
    /// The answers of the linked members whose digest differs from ours.
    pub(super) answers: Vec<(NodeName, Answer)>,
    /// The names or ids of the other voters that are not in `answers`.
    pub(super) silent_voters: Vec<String>,
}

pub(super) enum Answer {
    Rights(KeyRights),
    /// The member has yet to copy an access file.
    Awaits,
    /// The member runs without an access file.
    NoFile,
}

impl Round {
    pub(super) async fn run(node: &NodeHandle, digest: [u8; 32]) -> Self {
        let Some(group) = members::group(node).await else {
            return Self::default();
        };
        let asked = group.roster.iter().map(|row| async move {
            let member = members::linked_name(node, row)?;
            Some((member.clone(), ask(node, member, digest).await?))
        });
        let answers = join_all(asked).await;
        let mut round = Self {
            leader: group.leader,
            ..Self::default()
        };
        for (row, answer) in group.roster.into_iter().zip(answers) {
            if answer.is_none() && matches!(row.role, MemberRole::Leader | MemberRole::Voter) {
                let member = row.name.map_or(row.id, |name| name.to_string());
                round.silent_voters.push(member);
            }
            round.answers.extend(answer);
        }
        round
    }
}

impl Answer {
    pub(super) const fn rights(&self) -> Option<&KeyRights> {
        match self {
            Self::Rights(rights) => Some(rights),
            Self::Awaits | Self::NoFile => None,
        }
    }
}

/// Requests a member's rights. Returns `None` if the member's digest matches, or if it does not answer.
pub(super) async fn ask(node: &NodeHandle, member: &NodeName, digest: [u8; 32]) -> Option<Answer> {
    let request = AdminRequest::Rights {
        unless: Some(digest),
    };
    let error = match node.administer(member, request, MEMBER_TIMEOUT).await {
        Ok(AdminReply::Rights(rights)) => return rights.map(Answer::Rights),
        Ok(_) => return None,
        Err(error) => error,
    };
    match error.refusal()? {
        RefusalKind::Missing => Some(Answer::Awaits),
        RefusalKind::Invalid => Some(Answer::NoFile),
        _ => None,
    }
}
