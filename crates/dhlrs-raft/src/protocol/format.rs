//! The types that are written to the log or sent to another member. They mirror openraft's types, so that an upgrade of
//! that crate changes no format. The encoding is postcard; variants are only ever added at the end.

use std::collections::BTreeSet;

use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use crate::migrate;
use crate::protocol::raft_config::{
    CommitGroup, Entry, GroupId, LogId, MemberId, Membership, SnapshotMeta, StoredMembership, Term,
    Vote,
};

/// One record of a member's log or checkpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Record {
    Member(MemberRecord),
    Vote(PlainVote),
    /// An entry. It invalidates earlier records of entries with this or a higher index.
    Entry(PlainEntry),
    /// Invalidates the entries after this index. `None`: invalidates all entries.
    Cut {
        after: Option<u64>,
    },
    /// The last record of a checkpoint. All further chunks are the image of the store.
    Applied(PlainMeta),
}

/// The identity of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberRecord {
    pub(crate) id: MemberId,
    /// `None`: the member has neither founded nor joined a group.
    pub(crate) group: Option<GroupId>,
    /// The number of strong stores of the cluster.
    pub(crate) shards: u8,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct PlainVote {
    pub(crate) term: u64,
    member: MemberId,
    is_committed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PlainLogId {
    pub(crate) term: u64,
    pub(crate) index: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PlainEntry {
    id: PlainLogId,
    payload: Payload,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Payload {
    Blank,
    CommitGroup(CommitGroup),
    Membership(PlainMembership),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct PlainMembership {
    /// One set of voters, or several in a joint membership.
    voters: Vec<BTreeSet<MemberId>>,
    learners: BTreeSet<MemberId>,
}

/// The last entry that a snapshot covers, and the membership at that entry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PlainMeta {
    applied: Option<PlainLogId>,
    membership_id: Option<PlainLogId>,
    membership: PlainMembership,
}

/// Encoding cannot fail, because the types of this crate contain no sequence of unknown length.
pub(crate) fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).unwrap_or_default()
}

pub(crate) type DecodeError =
    postcard::DeserializerError<postcard::UnexpectedEnd, std::convert::Infallible>;

pub(crate) fn decode(bytes: &[u8]) -> Result<Record, DecodeError> {
    let (mut record, tail) = postcard::take_from_bytes(bytes)?;
    if let Record::Entry(entry) = &mut record
        && let Payload::CommitGroup(commit_group) = &mut entry.payload
    {
        migrate::add_writers(commit_group, tail);
    }
    Ok(record)
}

impl From<&Vote> for PlainVote {
    fn from(vote: &Vote) -> Self {
        Self {
            term: vote.leader_id.term,
            member: vote.leader_id.voted_for,
            is_committed: vote.committed,
        }
    }
}

impl From<PlainVote> for Vote {
    fn from(vote: PlainVote) -> Self {
        match vote.is_committed {
            true => Self::new_committed(vote.term, vote.member),
            false => Self::new(vote.term, vote.member),
        }
    }
}

impl From<LogId> for PlainLogId {
    fn from(id: LogId) -> Self {
        let (term, index) = (id.leader_id.term, id.index);
        Self { term, index }
    }
}

impl From<PlainLogId> for LogId {
    fn from(id: PlainLogId) -> Self {
        Self::new(Term::new(id.term), id.index)
    }
}

impl From<&Entry> for PlainEntry {
    fn from(entry: &Entry) -> Self {
        let payload = match &entry.payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Normal(commit_group) => Payload::CommitGroup(commit_group.clone()),
            EntryPayload::Membership(membership) => Payload::Membership(membership.into()),
        };
        let id = entry.log_id.into();
        Self { id, payload }
    }
}

impl From<PlainEntry> for Entry {
    fn from(entry: PlainEntry) -> Self {
        let payload = match entry.payload {
            Payload::Blank => EntryPayload::Blank,
            Payload::CommitGroup(commit_group) => EntryPayload::Normal(commit_group),
            Payload::Membership(membership) => EntryPayload::Membership(membership.into()),
        };
        let log_id = entry.id.into();
        Self { log_id, payload }
    }
}

impl From<&Membership> for PlainMembership {
    fn from(membership: &Membership) -> Self {
        Self {
            voters: membership.get_joint_config().clone(),
            learners: membership.non_write_voter_ids().collect(),
        }
    }
}

impl From<PlainMembership> for Membership {
    fn from(membership: PlainMembership) -> Self {
        Self::new_with_defaults(membership.voters, membership.learners)
    }
}

impl From<&SnapshotMeta> for PlainMeta {
    fn from(meta: &SnapshotMeta) -> Self {
        Self {
            applied: meta.last_log_id.map(Into::into),
            membership_id: meta.last_membership.log_id().map(Into::into),
            membership: meta.last_membership.membership().into(),
        }
    }
}

impl From<PlainMeta> for SnapshotMeta {
    fn from(meta: PlainMeta) -> Self {
        let membership_id = meta.membership_id.map(Into::into);
        Self {
            last_log_id: meta.applied.map(Into::into),
            last_membership: StoredMembership::new(membership_id, meta.membership.into()),
        }
    }
}

/// The approximate size of an entry in bytes.
pub(crate) fn entry_bytes(entry: &Entry) -> usize {
    const OVERHEAD_BYTES: usize = 32;
    match &entry.payload {
        EntryPayload::Normal(commit_group) => OVERHEAD_BYTES + commit_group.records.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => OVERHEAD_BYTES,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_keep_their_bytes() {
        let member = MemberRecord {
            id: 5,
            group: Some(6),
            shards: 1,
        };
        let commit_group = CommitGroup {
            lead: 9,
            records: vec![7, 8].into(),
        };
        let entry = |payload| {
            let id = PlainLogId { term: 2, index: 3 };
            Record::Entry(PlainEntry { id, payload })
        };
        let membership = Membership::new_with_defaults(vec![[4].into()], [5]);
        let cases: [(Record, &[u8]); 5] = [
            (Record::Member(member), &[0, 5, 1, 6, 1]),
            (
                Record::Vote((&Vote::new_committed(2, 5)).into()),
                &[1, 2, 5, 1],
            ),
            (
                entry(Payload::CommitGroup(commit_group)),
                &[2, 2, 3, 1, 9, 2, 7, 8],
            ),
            (
                entry(Payload::Membership((&membership).into())),
                &[2, 2, 3, 2, 1, 1, 4, 1, 5],
            ),
            (Record::Cut { after: Some(3) }, &[3, 1, 3]),
        ];
        for (record, bytes) in cases {
            assert_eq!(encode(&record), bytes, "{record:?}");
            assert_eq!(encode(&decode(bytes).unwrap()), bytes);
        }
    }
}
