//! The messages between members. Variants and fields are only ever added at the end.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::format::{PlainEntry, PlainLogId, PlainMeta, PlainVote};
use crate::raft_config::{GroupId, MemberId};

/// The version of the messages and of the entries.
pub(crate) const FORMAT: u16 = 1;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Info(MemberInfo),
    Call {
        number: u64,
        /// The caller's group. The call is refused if the receiver has another.
        group: GroupId,
        from: MemberId,
        /// The call is refused if the receiver has another id.
        to: MemberId,
        call: Call,
    },
    Answer {
        number: u64,
        answer: Answer,
    },
}

/// A member's account of itself. It is sent when a link opens, and when it changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberInfo {
    pub(crate) format: u16,
    pub(crate) id: MemberId,
    pub(crate) group: Option<GroupId>,
    /// The member that is to found the group. `None`: this one has a group.
    pub(crate) founder: Option<MemberId>,
    pub(crate) has_incarnation: bool,
    pub(crate) is_closing: bool,
    pub(crate) shards: u8,
    /// The number of voters that it wants.
    pub(crate) size: usize,
    /// The members that do not answer this one. Empty unless it leads.
    pub(crate) away: BTreeSet<MemberId>,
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
    /// Ends the transfer of so many chunks.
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
    /// A call of the program, such as one of an actor.
    Application(Bytes),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The call had no effect, or is one of Raft and has failed.
    Refused,
    Done,
    /// The entries up to this one were appended, and the others not.
    Partial(Option<PlainLogId>),
    Conflict,
    /// The receiver's vote: a higher one after an append, or the present one after a snapshot.
    HasVote(PlainVote),
    Voted {
        vote: PlainVote,
        is_granted: bool,
        last: Option<PlainLogId>,
    },
    Index(u64),
    Application(Bytes),
}
