//! The types that configure openraft.

use std::fmt;

use bytes::Bytes;
use dhlrs_storage::LogPosition;
use openraft::vote::leader_id_std::{CommittedLeaderId, LeaderId};
use openraft::{EmptyNode, EntryPayload};
use serde::{Deserialize, Serialize};

use crate::error::{RaftError, RaftErrorKind};

/// The id of a member: 64 random bits, generated when its log is created.
pub type MemberId = u64;
/// The id of a group, which is the member id of its founder.
pub(crate) type GroupId = u64;

/// The content of an entry: the records of one commit group. An entry without records serves only to commit the entries
/// before it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitGroup {
    pub(crate) lead: u64,
    pub(crate) records: Bytes,
}

impl fmt::Display for CommitGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes of lead {:x}", self.records.len(), self.lead)
    }
}

openraft::declare_raft_types!(
    pub(crate) Types:
        D = CommitGroup,
        R = (),
        NodeId = MemberId,
        Node = EmptyNode,
        LeaderId = LeaderId<u64, MemberId>,
);

pub(crate) type Term = CommittedLeaderId<u64>;
pub(crate) type Entry = openraft::Entry<Term, EntryPayload<CommitGroup, Membership>>;
pub(crate) type LogId = openraft::LogId<Term>;
pub(crate) type Vote = openraft::Vote<LeaderId<u64, MemberId>>;
pub(crate) type Membership = openraft::Membership<MemberId, EmptyNode>;
pub(crate) type StoredMembership = openraft::StoredMembership<Term, Membership>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<Term, Membership>;
pub(crate) type Snapshot = openraft::Snapshot<Term, Membership, SnapshotData>;

/// Returns 64 random bits from the operating system.
///
/// # Errors
///
/// [`Entropy`](RaftErrorKind::Entropy).
pub fn random() -> Result<u64, RaftError> {
    getrandom::u64().map_err(|error| {
        let message = format!("cannot get random bytes from the operating system: {error}");
        RaftError::new(RaftErrorKind::Entropy, message)
    })
}

/// The image of one of Raft's snapshots.
#[derive(Debug)]
pub(crate) enum SnapshotData {
    /// The image is in the checkpoint at this position.
    Stored(LogPosition),
    /// The image was received from the leader, in these chunks.
    Received(Vec<Vec<u8>>),
}
