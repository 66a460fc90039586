//! The records of a store's log, and their encoding.

use dhlrs_bag::{Meta, NodeId, Op};
use dhlrs_codec::{self as codec, bounded_bytes};
use dhlrs_feed::{
    Ask, Capability, CloseProof, ControlForkProof, Epoch, EventId, FeedId, OwnRecord, SealRecord,
    StoreId,
};
use dhlrs_identity::PublicKey;
use dhlrs_wire::{DraftCause, Incarnation};
use serde::{Deserialize, Serialize};

use crate::durable::cursor::{ForwardId, TopicCursor};
use crate::durable::deadline::Deadline;
use crate::durable::entry::RAFT_LOG_MARK;
use crate::durable::mirror::{MirrorOptions, Mirrored};
use crate::durable::replica::{Draft, DraftId};
use crate::durable::rules::{Progress, RuleOptions};
use crate::durable::session::{KeyedWrite, Opener, SessionId};
use crate::error::{StoreError, StoreErrorKind};

/// The most bytes of one encoded record. A write that needs more is refused.
pub const RECORD_BYTES_MAX: usize = 4 << 20;

/// One step of a store's history. Replaying all records rebuilds head, its sessions and its forwards.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Record {
    /// A new incarnation of the log begins. Sessions are forgotten, and revisions continue.
    Incarnation(Incarnation),
    /// A change, with the answer to the request that caused it.
    Change {
        meta: Meta,
        transaction: bool,
        ops: Vec<Op>,
        /// Bound nodes that the change has materialised: no binding covers them any more.
        materialised: Vec<NodeId>,
        answer: Option<SessionAnswer>,
    },
    /// The answer to a request that changed nothing, because it was refused or had no effect. The request uses its counter
    /// nevertheless.
    Answer(SessionAnswer),
    /// Bound nodes that were materialised without a change of the stored tree.
    Materialised(Vec<NodeId>),
    SessionOpened {
        session: SessionId,
        opener: Opener,
    },
    SessionClosed {
        session: SessionId,
    },
    /// A forward is configured for the first time. It sends the changes after this revision.
    ForwardBegan {
        forward: ForwardId,
        revision: u64,
    },
    /// From here on, the forward's messages are counted in this session at the target.
    ForwardSession {
        forward: ForwardId,
        session: SessionId,
    },
    /// The target has answered every message of the forward up to this place. The fields are those of `ForwardCursor`.
    ForwardAnswered {
        forward: ForwardId,
        counter: u64,
        revision: u64,
        sent_of_next: u64,
        answered_ahead: u64,
        refused: u64,
    },
    /// The forward has stopped for good: more changes waited for its target than the limit allows.
    ForwardStopped {
        forward: ForwardId,
    },
    /// The forward is no longer configured, and its cursor is forgotten.
    ForwardEnded {
        forward: ForwardId,
    },
    /// The store is a replica of the store with this id. The record follows the first incarnation.
    Replica {
        id: StoreId,
        /// The key that decides which authors may write. `None`: the store has no root.
        root: Option<PublicKey>,
    },
    /// Events that this process has written, with the answer to the request that caused them.
    Own(Box<OwnChange>),
    /// The signature of own events that earlier records hold, as a run.
    Sealed(SealRecord),
    /// Data that other replicas sent, or held events whose time has come.
    Merged {
        /// The revision after these parts. If they changed nothing, it is that of the record before.
        revision: u64,
        /// The wall-clock time at which the parts were reduced, in ms. With it, a replay holds back the same events.
        now_ms: u64,
        /// Always 0. Older versions wrote the time that other clocks had given.
        unused_ms: u64,
        parts: Vec<Merged>,
    },
    /// All present drafts are forgotten.
    DraftsDropped,
    /// The progress of a publication's topic.
    Topic {
        publication: ForwardId,
        cursor: TopicCursor,
    },
    /// The publication is no longer configured, and its cursor is forgotten.
    TopicEnded {
        publication: ForwardId,
    },
    /// The store's nodes are made by rules with these options. The record follows the first incarnation, and each change of
    /// the options.
    Rules(RuleOptions),
    /// The rules have processed their sources this far, with the records that follow.
    RulesRead(Progress),
    /// The revision is at least this one from now on. Only a recovered cluster has this record.
    Raised {
        revision: u64,
    },
    /// The store is a mirror, with these options from here on.
    Mirror(MirrorOptions),
    /// The tree of a mirror equals this state of its original. `None`: it is incomplete from here on.
    Mirrored(Option<Mirrored>),
    /// Like `Own`, for events that replace these bags by a difference. The changes in each are reported as one.
    Replacing(Box<OwnChange>, Vec<NodeId>),
    /// The key of the write before it in the same ticket.
    Keyed(KeyedWrite),
    /// The deadlines that the write before it in the same ticket has set, or ended.
    Deadlines(Vec<(NodeId, Option<Deadline>)>),
    /// A new incarnation begins after a possible power cut. It has all that was synced, so forwards go on in both directions.
    Continued(Incarnation),
}

/// Own events of a replica: those of an intent, or those that the replica writes by itself.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OwnChange {
    pub(crate) meta: Meta,
    pub(crate) transaction: bool,
    /// The wall-clock time at which the events were reduced, in ms.
    pub(crate) now_ms: u64,
    /// The epoch of the feed that the first event begins. `None`: the events continue the present feed.
    pub(crate) begins: Option<Epoch>,
    pub(crate) written: Vec<OwnWritten>,
    /// Bound nodes that the change has materialised: no binding covers them any more.
    pub(crate) materialised: Vec<NodeId>,
    pub(crate) answer: Option<SessionAnswer>,
    /// The drafts that these events write again.
    pub(crate) applies: Vec<DraftId>,
}

/// One transaction of own events. If an earlier run had to be signed first, `sealed` has its signature.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OwnWritten {
    pub(crate) sealed: Option<SealRecord>,
    pub(crate) record: OwnRecord,
}

/// One part of the data that a replica takes in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Merged {
    /// A complete run of a feed.
    Run {
        feed: FeedId,
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
    },
    /// The proof that a feed has ended.
    Proof(Box<CloseProof>),
    /// A draft that was recovered from a damaged log.
    Draft { id: DraftId, draft: Box<Draft> },
    /// The replica has left an own feed: it writes no more events there, and its next event begins another feed.
    Left(Left),
    /// The first own run that no neighbour has heard of: its feed, and the number of its first event. `None`: neighbours
    /// have heard of all own runs. In a store without a root, only older versions wrote this part, and it has no effect.
    Unheard(Option<(FeedId, u64)>),
    /// A control record. `is_own` is set if this process has written it.
    Control {
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
        is_own: bool,
    },
    /// This process has asked the root for another feed.
    Asked(Ask),
    /// The grants of this process belong to an earlier life of it, so that it has to ask the root for a feed again. The
    /// number is a nonce that no ask has.
    AsksAnew(u64),
    /// The proof that the root key was used in two places.
    ControlFork(Box<ControlForkProof>),
    /// Which control record is the last one, by number and id, so that this process may continue the log. `None`: it writes
    /// no control record until a person has said that.
    Adopted(Option<(u64, EventId)>),
    /// The capability that the author gets when it asks for its next feed.
    Promised {
        author: PublicKey,
        capability: Capability,
    },
    /// A piece of the checkpoint of a Mark. Index 0 discards the pieces before it.
    Piece {
        index: u32,
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
    },
    /// All pieces of the checkpoint are there, and the replica continues from this Mark.
    Mark(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
        )]
        Vec<u8>,
    ),
    /// Only so many of the events that have arrived are reduced now. The next records of the ticket reduce the others.
    Step { events: u32 },
    /// From here on, shares are merged by the built-in functions and these.
    Policies {
        names: Vec<String>,
        /// Whether the values that other functions have merged before are written to the tree again.
        shows_again: bool,
    },
    /// The tree forgets the values that the functions with these names merge in another way than the former ones. The next
    /// record shows them again. Forwards compare the trees around that record, so this one stands alone.
    StaleShares { names: Vec<String> },
}

/// The end of an own feed that this replica has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Left {
    pub(crate) feed: FeedId,
    pub(crate) why: DraftCause,
    /// The number of the first event that is void.
    pub(crate) void_from: u64,
}

/// The answer to one counter of a request session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SessionAnswer {
    pub(crate) session: SessionId,
    pub(crate) counter: u64,
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
    )]
    pub(crate) answer: Vec<u8>,
}

impl Record {
    /// The revision after the record, if the record may change the tree. `None`: it cannot.
    pub(crate) fn changes_to(&self) -> Option<u64> {
        match self {
            Self::Change { meta, .. } => Some(meta.revision),
            Self::Own(change) | Self::Replacing(change, _) => Some(change.meta.revision),
            Self::Merged { revision, .. } => Some(*revision),
            _ => None,
        }
    }

    pub(crate) fn encode(&self) -> Result<Vec<u8>, StoreError> {
        codec::encode(self, RECORD_BYTES_MAX)
            .map_err(|error| StoreError::with_source(StoreErrorKind::TooLarge, "log record", error))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, StoreError> {
        if bytes == RAFT_LOG_MARK {
            let what =
                "it belongs to a member of a cluster: start it with `dhlrs serve --cluster NAME`";
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        codec::decode(bytes, RECORD_BYTES_MAX)
            .map_err(|error| StoreError::with_source(StoreErrorKind::Corrupt, "log record", error))
    }
}
