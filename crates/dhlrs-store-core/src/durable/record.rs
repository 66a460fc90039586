//! The records of a store's log, and their encoding.

use dhlrs_bag::{Meta, NodeId, Op};
use dhlrs_codec as codec;
use dhlrs_codec::bounded_bytes;
use dhlrs_feed::{
    Ask, Capability, CloseProof, ControlForkProof, Epoch, EventId, FeedId, OwnRecord, SealRecord,
    StoreId,
};
use dhlrs_identity::PublicKey;
use dhlrs_wire::access::RightsChange;
use dhlrs_wire::{DraftCause, Incarnation, Revision};
use serde::{Deserialize, Serialize};

use crate::durable::cursor::{ForwardId, TopicCursor};
use crate::durable::deadline::Deadline;
use crate::durable::draft::{Draft, DraftId};
use crate::durable::entry::RAFT_LOG_MARK;
use crate::durable::mirror::{MirrorOptions, Mirrored};
use crate::durable::replica::LocalFact;
use crate::durable::rules::{Progress, RuleOptions};
use crate::durable::session::{KeyedWrite, Opener, SessionId, StoredKey};
use crate::error::{StoreError, StoreErrorKind};

/// The maximum size of one encoded record in bytes. A write that needs a larger record is refused.
pub const RECORD_BYTES_MAX: usize = 4 << 20;

/// One step of a store's history. Replaying all records rebuilds the newest tree (head), the sessions and the forwards'
/// cursors.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// The log is new, or was restored, and begins another history. Sessions are forgotten, and revisions continue.
    Incarnation(Incarnation),
    /// A change, with the answer to the request that caused it.
    Change {
        meta: Meta,
        transaction: bool,
        ops: Vec<Op>,
        /// Resolver-bound nodes that the change has materialised: no resolver binding covers them any more.
        materialised: Vec<NodeId>,
        answer: Option<SessionAnswer>,
    },
    /// The answer to a request that changed nothing, because it was refused or had no effect. The request still
    /// consumes its session counter.
    Answer(SessionAnswer),
    /// Resolver-bound nodes that were materialised without a change of the stored tree.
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
    /// From this record on, the forward's messages are numbered in this session at the target.
    ForwardSession {
        forward: ForwardId,
        session: SessionId,
    },
    /// The target has answered every message of the forward up to this position. The fields are those of
    /// `ForwardCursor`.
    ForwardAnswered {
        forward: ForwardId,
        counter: u64,
        revision: u64,
        sent_of_next: u64,
        answered_ahead: u64,
        refused: u64,
    },
    /// The forward has stopped permanently: more changes waited for its target than the limit allows.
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
        /// The key that decides which authors may write. `None`: the store has no root key.
        root: Option<PublicKey>,
    },
    /// Events that this process has written, with the answer to the request that caused them.
    Own(Box<OwnChange>),
    /// The signature over local events that earlier records contain. The signature completes a signed batch (`Run`).
    Sealed(SealRecord),
    /// Data that other replicas sent, or events that were delayed for having a future timestamp and are now due.
    Merged {
        /// The revision after these parts. If the parts changed nothing, it equals the previous record's revision.
        revision: u64,
        /// The wall-clock time in ms at which the parts were applied to the tree. Events with future timestamps are
        /// delayed, so a replay needs this time to delay the same events.
        now_ms: u64,
        /// Always 0. Older versions wrote the time reported by other clocks.
        unused_ms: u64,
        parts: Vec<Merged>,
    },
    /// All current drafts are discarded.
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
    /// The store's nodes are produced by rules with these options. The record is written after the first incarnation,
    /// and after each change of the options.
    Rules(RuleOptions),
    /// How far the rules have processed their sources, once the following records are applied.
    RulesRead(Progress),
    /// Raises the store's revision to at least this value. Only a recovered cluster and a restored owned store have
    /// this record.
    Raised {
        revision: u64,
    },
    /// The store is a mirror, with these options from this record on.
    Mirror(MirrorOptions),
    /// The tree of a mirror equals this state of its source. `None`: the tree is incomplete from this record on.
    Mirrored(Option<Mirrored>),
    /// Like `Own`, for events that replace these bags by writing a diff. The changes in each bag are reported as one
    /// change.
    Replacing(Box<OwnChange>, Vec<NodeId>),
    /// The idempotency key of the preceding write in the same commit group.
    Keyed(KeyedWrite),
    /// The deadlines that the preceding write in the same commit group has set or cleared.
    Deadlines(Vec<(NodeId, Option<Deadline>)>),
    /// Like `Succeeded`, after a power cut that may have lost acknowledged counters of sessions.
    Continued(Incarnation),
    /// Like `Keyed`, for a key of a series.
    KeyedInSeries(StoredKey),
    /// The current incarnation ends, and this one makes the following revisions.
    Succeeded(Incarnation),
    /// An incoming forward has sent changes up to this revision of its source.
    Received {
        forward: ForwardId,
        revision: Revision,
    },
    /// The origin of the store at a mirror's first address. `None`: the mirror follows any store there.
    MirroredOrigin(Option<Incarnation>),
    /// A fact of a replica that does not change its tree.
    Fact(LocalFact),
    /// The time and the principal of the following writes in the same commit group. A replica has no such records.
    Writer(Writer),
    /// A change of the rights of a cluster.
    Rights(RightsChange),
}

/// The time and the principal of a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Writer {
    /// In ms since 1970, by the clock of the node that has ordered the write.
    pub wall_ms: u64,
    /// As `KIND:NAME`. `None`: the node itself has written.
    pub principal: Option<String>,
}

impl Writer {
    pub const fn at(wall_ms: u64) -> Self {
        Self {
            wall_ms,
            principal: None,
        }
    }
}

impl From<StoredKey> for Record {
    fn from(key: StoredKey) -> Self {
        match key.series {
            Some(_) => Self::KeyedInSeries(key),
            None => Self::Keyed(key.write),
        }
    }
}

/// Events that this replica has written, either for an intent or automatically.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OwnChange {
    pub meta: Meta,
    pub transaction: bool,
    /// The wall-clock time at which the events were applied to the tree, in ms.
    pub now_ms: u64,
    /// The epoch of the feed that the first event begins. `None`: the events continue the current feed.
    pub begins: Option<Epoch>,
    pub written: Vec<OwnWritten>,
    /// Resolver-bound nodes that the change has materialised: no resolver binding covers them any more.
    pub materialised: Vec<NodeId>,
    pub answer: Option<SessionAnswer>,
    /// The drafts that these events reapply.
    pub applies: Vec<DraftId>,
}

/// One transaction of this replica's events. If the preceding batch of events had to be signed first, `sealed` contains
/// that batch's signature.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OwnWritten {
    pub sealed: Option<SealRecord>,
    pub record: OwnRecord,
}

/// One part of the data that a replica merges.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Merged {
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
    /// The replica has abandoned one of its feeds. It writes no more events to that feed, and its next event starts a
    /// new feed.
    Left(Left),
    /// Identifies the first locally signed batch of events that no neighbour knows about, as (feed, sequence number of
    /// the first event). `None`: neighbours know about all local batches. In a store without a root key, only older
    /// versions wrote this part, and it has no effect.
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
    /// This process has asked the root-key node for a new feed.
    Asked(Ask),
    /// This process's grants predate a restore, move or salvage, so it must request a new feed. The number is a nonce
    /// that no request for a feed has used.
    AsksAnew(u64),
    /// The proof that the root key was used in two places.
    ControlFork(Box<ControlForkProof>),
    /// The sequence number and id of the control record that is confirmed as the last. This process may append to the
    /// control log after that record. `None`: the process writes no control record until an operator confirms the last
    /// record.
    Adopted(Option<(u64, EventId)>),
    /// The capability that the author gets when it asks for its next feed.
    Promised {
        author: PublicKey,
        capability: Capability,
    },
    /// A chunk of a compaction point's checkpoint. Index 0 discards all earlier chunks.
    Piece {
        index: u32,
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
    },
    /// All chunks of the checkpoint have arrived, and the replica continues from this compaction point.
    Mark(
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
        )]
        Vec<u8>,
    ),
    /// Only this many of the received events are applied to the tree now. The following records of the commit group
    /// apply the rest. Only earlier releases write this part.
    Step { events: u32 },
    /// From this record on, the writers' contributions (shares) to a value are merged by the built-in functions and the
    /// listed functions.
    Policies {
        names: Vec<String>,
        /// Whether values that were previously merged by other functions are rewritten to the tree.
        shows_again: bool,
    },
    /// Clears the values that the named functions merge differently from the previous functions. The next record writes
    /// these values to the tree again. This is a separate record because forwards compare the trees before and after
    /// that next record.
    StaleShares { names: Vec<String> },
    /// Drops these drafts, which came from an old replica, because peers have since delivered the same changes.
    DraftsArrived(Vec<DraftId>),
    /// The events that this record applies are those of a restore to which rules must not react.
    Restore,
    /// The reducer applies only one step of the events that are ready. A transaction that was written at or after this
    /// wall-clock time in ms is a step of its own.
    Stepwise { single_from_ms: u64 },
}

/// The end of a feed that this replica wrote and has abandoned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Left {
    pub feed: FeedId,
    pub why: DraftCause,
    /// The sequence number from which the feed's events are invalid and ignored.
    pub void_from: u64,
}

/// The answer to one request of a session, identified by its counter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionAnswer {
    pub session: SessionId,
    pub counter: u64,
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "bounded_bytes::<_, RECORD_BYTES_MAX>"
    )]
    pub answer: Vec<u8>,
}

impl Record {
    /// Returns the revision after the record, if the record may change the tree. `None`: the record cannot change the
    /// tree.
    pub fn changes_to(&self) -> Option<u64> {
        match self {
            Self::Change { meta, .. } => Some(meta.revision),
            Self::Own(change) | Self::Replacing(change, _) => Some(change.meta.revision),
            Self::Merged { revision, .. } => Some(*revision),
            _ => None,
        }
    }

    /// Returns the reason of the write that the record holds.
    pub fn reason(&self) -> Option<&str> {
        match self {
            Self::Change { meta, .. } => meta.reason.as_deref(),
            Self::Own(change) | Self::Replacing(change, _) => change.meta.reason.as_deref(),
            Self::Merged { parts, .. }
                if parts.iter().any(|own| matches!(own, Merged::Restore)) =>
            {
                Some(dhlrs_wire::RESTORED_WITHOUT_REACTIONS)
            }
            _ => None,
        }
    }

    /// Returns the time at which this node, or the leader, wrote the record, in ms since 1970. `None`: it has no time.
    pub fn wall_ms(&self) -> Option<u64> {
        match self {
            Self::Writer(writer) => Some(writer.wall_ms),
            Self::Own(change) | Self::Replacing(change, _) => Some(change.now_ms),
            Self::Merged { now_ms, .. } => Some(*now_ms),
            _ => None,
        }
    }

    pub fn encode(&self) -> Result<Vec<u8>, StoreError> {
        codec::encode(self, RECORD_BYTES_MAX)
            .map_err(|error| StoreError::with_source(StoreErrorKind::TooLarge, "log record", error))
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, StoreError> {
        if bytes == RAFT_LOG_MARK {
            let what = "the directory belongs to a member of a cluster: start the member with `dhlrs serve --cluster NAME`";
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        codec::decode(bytes, RECORD_BYTES_MAX)
            .map_err(|error| StoreError::with_source(StoreErrorKind::Corrupt, "log record", error))
    }
}
