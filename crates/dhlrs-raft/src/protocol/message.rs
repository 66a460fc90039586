//! The messages between members.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use dhlrs_store::MemoryPressure;
use serde::{Deserialize, Serialize};

use crate::protocol::format::{MemberRecord, PlainEntry, PlainLogId, PlainMeta, PlainVote, encode};
use crate::protocol::history::{HistoryAnswer, HistoryCall};
use crate::protocol::raft_config::{GroupId, MemberId};

/// The version of the messages.
pub(crate) const FORMAT: u16 = 2;

/// The call id reserved for a call that needs no answer.
pub(crate) const NOTICE: u64 = 0;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Info(MemberInfo),
    Call {
        number: u64,
        /// The caller's group. The call is refused if the receiver belongs to a different group.
        group: GroupId,
        from: MemberId,
        /// The id of the intended receiver. A receiver with a different id refuses the call.
        to: MemberId,
        call: Call,
    },
    Answer {
        number: u64,
        answer: Answer,
    },
}

impl Message {
    pub(crate) fn encode(&self) -> Bytes {
        encode(self).into()
    }
}

/// A member's status report. It is sent when a link opens, and when it changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(Default))]
pub(crate) struct MemberInfo {
    pub(crate) format: u16,
    pub(crate) id: MemberId,
    pub(crate) group: Option<GroupId>,
    /// The member that should bootstrap the group. `None`: the sender already has a group.
    pub(crate) founder: Option<MemberId>,
    pub(crate) has_incarnation: bool,
    pub(crate) is_closing: bool,
    pub(crate) shards: u8,
    /// The number of voters that the sender wants.
    pub(crate) size: usize,
    /// The members that do not answer the sender. Empty unless the sender is the leader.
    pub(crate) away: BTreeSet<MemberId>,
    pub(crate) version: String,
    /// The URL at which the process listens. `None`: the process is not listening yet.
    pub(crate) address: Option<String>,
    pub(crate) election_timeout_ms: u64,
    /// See [`MemberOptions::outlets`](crate::MemberOptions::outlets).
    pub(crate) outlets: u64,
    pub(crate) never_votes: bool,
    pub(crate) is_draining: bool,
    /// Whether the member's replica keeps up with the commits.
    pub(crate) is_current: bool,
    /// Whether the member's disk has only enough space left for removals and a checkpoint.
    pub(crate) lacks_room: bool,
    /// Whether the member's disk was rolled back, and the member has not caught up since.
    pub(crate) lacks_acknowledged: bool,
    /// Whether this member is the Raft leader but cannot reach a quorum. Its heartbeats then do not
    /// indicate a working leader.
    pub(crate) leads_in_vain: bool,
    /// The election timeout that the member's disk syncs would require. `None`: the syncs are fast enough.
    pub(crate) disk_needs_timeout_s: Option<u64>,
    /// The leader's view of each member. Empty unless the sender is the leader.
    pub(crate) standings: BTreeMap<MemberId, Standing>,
    pub(crate) memory: MemoryPressure,
    /// See [`MemberOptions::checks`](crate::MemberOptions::checks).
    pub(crate) checks: u64,
}

/// A member as its leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// The number of committed entries that the member's log lacks. `None`: the member has acknowledged no entry to
    /// this leader.
    pub(crate) lag: Option<u64>,
    pub(crate) is_leaving: bool,
    /// The leader's newest committed entry at the time when the leader noticed that the member's disk was rolled back.
    /// `None`: no rollback was noticed.
    pub(crate) lost_upto: Option<PlainLogId>,
}

impl MemberInfo {
    /// Whether the process is or can become a member of this member's group.
    pub(crate) fn fits(&self, member: &MemberRecord) -> bool {
        let is_other_group = self
            .group
            .zip(member.group)
            .is_some_and(|(theirs, ours)| theirs != ours);
        !is_other_group && self.shards == member.shards && self.format == FORMAT
    }

    /// Whether the member wants neither a vote nor leadership.
    pub(crate) fn is_leaving(&self) -> bool {
        self.is_closing || self.is_draining || self.never_votes
    }

    pub(crate) fn standing_of(&self, member: MemberId) -> Option<&Standing> {
        self.standings.get(&member)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Call {
    Append {
        vote: PlainVote,
        previous: Option<PlainLogId>,
        entries: Vec<PlainEntry>,
        committed: Option<PlainLogId>,
    },
    Vote {
        vote: PlainVote,
        last: Option<PlainLogId>,
        is_transfer: bool,
        is_pre_vote: bool,
    },
    /// One chunk of a snapshot's image. Index 0 begins a transfer.
    Chunk {
        transfer: u64,
        index: u64,
        bytes: Bytes,
    },
    /// Ends a transfer of this many chunks.
    Snapshot {
        transfer: u64,
        chunks: u64,
        vote: PlainVote,
        meta: PlainMeta,
    },
    TransferLeader {
        vote: PlainVote,
        to: MemberId,
        last: Option<PlainLogId>,
    },
    /// Asks the leader for an index that covers all committed entries.
    ReadIndex,
    /// An application call, for example to an actor.
    Application(Bytes),
    /// A part of an encoded append or chunk. The answer to the last part is the answer to the whole call.
    Part {
        transfer: u64,
        offset: u64,
        bytes: Bytes,
        is_last: bool,
    },
    History(HistoryCall),
}

impl Call {
    /// Whether Raft's own calls go first.
    pub(crate) const fn is_minor(&self) -> bool {
        matches!(self, Self::Application(_) | Self::History(_))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The call had no effect, or it was a Raft call that failed.
    Refused,
    Done,
    /// Only the entries up to this log id were appended.
    Partial(Option<PlainLogId>),
    Conflict,
    /// The receiver's vote: a higher vote after an append, or the current vote after a snapshot.
    HasVote(PlainVote),
    Voted {
        vote: PlainVote,
        is_granted: bool,
        last: Option<PlainLogId>,
    },
    Index(u64),
    Application(Bytes),
    History(HistoryAnswer),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::raft_config::{Membership, SnapshotMeta, StoredMembership, Vote};

    const LAST: Option<PlainLogId> = Some(PlainLogId { term: 2, index: 3 });

    #[test]
    fn calls_of_raft_keep_their_bytes() {
        let vote = (&Vote::new_committed(2, 5)).into();
        let membership = Membership::new_with_defaults(vec![[4].into(), [5].into()], [6]);
        let meta = SnapshotMeta {
            last_log_id: LAST.map(Into::into),
            last_membership: StoredMembership::new(None, membership),
        };
        let cases: [(Call, &[u8]); 5] = [
            (
                Call::Append {
                    vote,
                    previous: LAST,
                    entries: Vec::new(),
                    committed: None,
                },
                &[0, 2, 5, 1, 1, 2, 3, 0, 0],
            ),
            (
                Call::Vote {
                    vote,
                    last: LAST,
                    is_transfer: true,
                    is_pre_vote: false,
                },
                &[1, 2, 5, 1, 1, 2, 3, 1, 0],
            ),
            (
                Call::Snapshot {
                    transfer: 7,
                    chunks: 8,
                    vote,
                    meta: (&meta).into(),
                },
                &[3, 7, 8, 2, 5, 1, 1, 2, 3, 0, 2, 1, 4, 1, 5, 1, 6],
            ),
            (
                Call::TransferLeader {
                    vote,
                    to: 4,
                    last: LAST,
                },
                &[4, 2, 5, 1, 4, 1, 2, 3],
            ),
            (Call::ReadIndex, &[5]),
        ];
        for (call, bytes) in cases {
            let message = Message::Call {
                number: 9,
                group: 8,
                from: 7,
                to: 6,
                call,
            };
            assert_eq!(
                message.encode(),
                [&[1, 9, 8, 7, 6], bytes].concat(),
                "{message:?}"
            );
        }
    }

    #[test]
    fn answers_of_raft_keep_their_bytes() {
        let vote = (&Vote::new(2, 5)).into();
        let cases: [(Answer, &[u8]); 7] = [
            (Answer::Refused, &[0]),
            (Answer::Done, &[1]),
            (Answer::Partial(LAST), &[2, 1, 2, 3]),
            (Answer::Conflict, &[3]),
            (Answer::HasVote(vote), &[4, 2, 5, 0]),
            (
                Answer::Voted {
                    vote,
                    is_granted: true,
                    last: LAST,
                },
                &[5, 2, 5, 0, 1, 1, 2, 3],
            ),
            (Answer::Index(3), &[6, 3]),
        ];
        for (answer, bytes) in cases {
            let message = Message::Answer { number: 9, answer };
            assert_eq!(message.encode(), [&[2, 9], bytes].concat(), "{message:?}");
        }
    }
}
