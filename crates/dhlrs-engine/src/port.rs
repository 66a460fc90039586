//! The engine's interface: inputs report events to it, outputs are its instructions to the driver.

pub(crate) mod member;

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Content, GuardedEdit, MsgId, Snapshot, SubscriberId};
use dhlrs_blob::BlobHash;
use dhlrs_clock::Stamp;
use dhlrs_expr::{Fields, Outcome};
use dhlrs_identity::PublicKey;
use dhlrs_link::{Ending, LinkId, LinkInput, Peer};
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_resolver::{Call, FlightId, ResolveError};
pub use dhlrs_store::Turn;
use dhlrs_store::{AttributionBatch, Image, OutgoingId, Recovered, Work, Worked};
use dhlrs_wire::access::Principal;
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{
    Answer, BlobReply, BlobRequest, Delivery, Extra, Incarnation, Intent, KnownName, LiveSearch,
    OtherEvent, PrunedBlobs, Refusal, Request, Revision, Watch,
};

use crate::access::AccessList;
use crate::port::member::{MemberInput, MemberOutput};

/// Identifies a call by this process's own code. The driver numbers calls from 1 and never reuses a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// An event that the driver reports to the engine.
///
/// Each call by this process's own code gets exactly one [`Output::Answer`], unless it is cancelled first.
#[derive(Debug)]
pub enum Input {
    /// An event on a connection.
    Link(LinkInput),
    /// A channel has transferred part of a frame.
    Advanced { link: LinkId },
    /// Sends a request to a process, or to one of its stores.
    Request {
        call: CallId,
        node: NodeName,
        store: Option<StoreName>,
        /// Writes and watches have inputs of their own.
        request: Request,
        timeout_ms: u64,
        /// Whether the caller specified no timeout. If so, a long read of a local store may exceed the default timeout.
        is_default_timeout: bool,
        /// The caller whose scopes apply to positions in lists. `None`: this process asks for itself.
        principal: Option<Arc<Principal>>,
    },
    /// Writes to a local or remote store. Each write is applied at most once, and in the order of the calls.
    Write {
        call: CallId,
        target: StoreAddress,
        write: Write,
        /// The subscribers that led to this write, oldest first, at most [`CAUSE_MAX`](dhlrs_wire::CAUSE_MAX).
        cause: Vec<SubscriberId>,
        /// How long the caller waits, in ms. The write may still be applied after the timeout.
        timeout_ms: u64,
        /// The principal that the history of a local store records. `None`: this process writes for itself.
        principal: Option<Arc<Principal>>,
    },
    /// Opens a stream of changes. The stream resumes automatically after a lost link.
    Watch {
        call: CallId,
        target: StoreAddress,
        watch: Watch,
        /// Whether the stream ends, instead of resuming, when its node is unreachable or is a member without a leader.
        ends_if_away: bool,
        timeout_ms: u64,
        /// The caller whose scopes apply to positions in lists. `None`: this process asks for itself.
        principal: Option<Arc<Principal>>,
    },
    /// Opens a live query's stream of notices. The stream resumes like a watch, and sends a notice after resuming.
    WatchSearch {
        call: CallId,
        target: StoreAddress,
        live: Box<LiveSearch>,
        ends_if_away: bool,
        timeout_ms: u64,
    },
    /// The caller of a watch can accept more changes.
    Credit { call: CallId, changes: u32 },
    /// The caller no longer waits for the answer. A write is executed anyway.
    Cancel { call: CallId },
    /// The process is about to stop: closes the request sessions that have no unanswered writes.
    Close,
    /// The process stops: ends all connections and link sessions. Send this input after [`Input::Close`].
    ShutDown,
    /// A part of a store's recovered log.
    Recovered {
        store: StoreName,
        chunk: Recovered,
        last: bool,
    },
    /// A commit group of a store is on disk: the answer to [`Output::Persist`].
    Durable { store: StoreName, commit_group: u64 },
    /// Persisting a commit group failed: it may or may not be on disk. The store is fenced until its log has been recovered
    /// again.
    PersistFailed { store: StoreName, message: String },
    /// The answer to [`Output::Checkpoint`]: the checkpoint was written, or writing it failed.
    ///
    /// During the first read of the log, send this input once after the records that the newest checkpoint covers,
    /// unless the read started at that checkpoint.
    Checkpointed { store: StoreName, is_written: bool },
    /// A resolver's result: the answer to [`Output::Resolve`].
    Resolved {
        store: StoreName,
        flight: FlightId,
        result: Result<Content, ResolveError>,
    },
    /// The outcome of an [`Output::Call`].
    Called {
        store: StoreName,
        outgoing: OutgoingId,
        outcome: Outcome,
    },
    /// The result of an [`Output::Blob`].
    Blob {
        job: u64,
        /// `None`: the disk lacks the blob or the requested piece.
        result: Result<Option<BlobReply>, Refusal>,
    },
    /// The result of an [`Output::PruneBlobs`].
    PrunedBlobs {
        job: u64,
        result: Result<PrunedBlobs, Refusal>,
    },
    /// The result of an [`Output::Work`].
    Worked { store: StoreName, worked: Worked },
    /// A message from the Raft group of a strong store.
    Member {
        store: StoreName,
        input: MemberInput,
    },
    /// The current content of the access file. After the first such input, peers that this process dials also need a
    /// right.
    Access(AccessList),
    /// Gives a key the rights of a signed-in user for a time. It replaces the key's earlier loan.
    Lend {
        /// The key, and the only name that it may use.
        peer: Peer,
        principal: Principal,
        for_ms: u64,
    },
    /// Ends the loan of a key. `None`: of all keys.
    EndLoan(Option<PublicKey>),
    /// Answers [`Reply::IsReplica`](dhlrs_wire::Reply::IsReplica) once the store exists, which a template may create now.
    UseStore {
        call: CallId,
        store: StoreName,
        timeout_ms: u64,
    },
    /// The answer to an [`Output::CreateStore`].
    StoreCreated {
        store: StoreName,
        result: Result<(), Refusal>,
    },
    /// Drops a store, and fails its requests. Its files stay.
    CloseStore(StoreName),
    /// The answer to an [`Output::Admin`].
    Administered {
        id: u64,
        result: Result<AdminReply, Refusal>,
    },
    /// Time has passed: see [`Engine::next_wake_ms`](crate::Engine::next_wake_ms).
    Tick,
}

/// Edits and the options of their write.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    /// The edits.
    pub edits: Vec<GuardedEdit>,
    /// `true`: if any edit is refused, the whole write is refused. `false`: refused edits are skipped.
    pub atomic: bool,
    /// The incarnation to which the revisions in `if_revision` belong. A store that lacks them refuses the write.
    /// `None`: any incarnation.
    pub incarnation: Option<Incarnation>,
    /// The reason for the write, for people and for filters.
    pub reason: Option<String>,
    /// Non-tree events. They follow the edits. Only replicated stores accept them.
    pub emitted: Vec<OtherEvent>,
    /// Further preconditions and options.
    pub extras: Vec<Extra>,
}

impl Write {
    /// Creates a transaction without further options.
    pub(crate) const fn atomic(edits: Vec<GuardedEdit>, reason: Option<String>) -> Self {
        Self {
            edits,
            atomic: true,
            incarnation: None,
            reason,
            emitted: Vec::new(),
            extras: Vec::new(),
        }
    }

    /// Returns the write in its wire format. The session that sends it sets `msg_id`.
    pub(crate) fn into_intent(self, stamp: Stamp, cause: Vec<SubscriberId>) -> Intent {
        let Self {
            edits,
            atomic,
            incarnation,
            reason,
            emitted,
            extras,
        } = self;
        Intent {
            msg_id: MsgId {
                session: [0; 16],
                counter: 0,
            },
            edits,
            atomic,
            incarnation,
            reason,
            stamp,
            cause,
            emitted,
            extras,
        }
    }
}

/// An instruction to the driver. Execute instructions in the order in which the engine emits them.
#[derive(Debug)]
pub enum Output {
    /// Append a frame to the send queue of a connection.
    Send { link: LinkId, frame: bytes::Bytes },
    /// Close a connection once its send queue is empty.
    Close { link: LinkId },
    /// A connection is established.
    LinkUp { link: LinkId, peer: Arc<Peer> },
    /// A neighbour has sent its first announcement of the node names that it can reach.
    Announced { peer: Arc<Peer> },
    /// A connection has ended.
    LinkDown {
        link: LinkId,

        /// `None`: the peer had not proven its identity yet.
        peer: Option<Arc<Peer>>,
        ending: Ending,
    },
    /// Append the records to a store's log as one unit, sync if `syncs` is set, then report [`Input::Durable`].
    Persist {
        store: StoreName,
        commit_group: u64,
        records: Vec<Vec<u8>>,
        syncs: bool,
        attributions: AttributionBatch,
    },
    /// Write a checkpoint of a store, then report [`Input::Checkpointed`].
    Checkpoint {
        store: StoreName,
        commit_group: u64,
        image: Box<Image>,
    },
    /// The driver may delete the checkpoints and the part of the log that precede the newest routine checkpoint of a store.
    Prune { store: StoreName },
    /// Execute a request on a store's local blobs, then report [`Input::Blob`]. Run the jobs of one store one after the
    /// other. At most [`BLOB_JOBS_MAX`](crate::BLOB_JOBS_MAX) jobs are unanswered at a time; the driver may refuse jobs
    /// above this limit.
    Blob {
        store: StoreName,
        job: u64,
        /// Ignore its flag `fetch`: the engine itself asks other processes.
        request: BlobRequest,
    },
    /// Readers of a store see this tree from now on.
    Published {
        store: StoreName,
        tree: Snapshot,
        revision: Revision,
    },
    /// Run a resolver of this process, then report [`Input::Resolved`].
    Resolve {
        store: StoreName,
        flight: FlightId,
        call: Call,
    },
    /// The result of a resolver call is no longer needed.
    CancelResolve { store: StoreName, flight: FlightId },
    /// Call a function for a rule, then report [`Input::Called`]. The call may take
    /// [`CALL_MS_MAX`](dhlrs_expr::CALL_MS_MAX) at most.
    Call {
        store: StoreName,
        outgoing: OutgoingId,
        function: String,
        /// The idempotency key. A retry has the same key.
        key: String,
        arguments: Fields,
    },
    /// Write a line from a rule to the log of the process.
    Log { store: StoreName, line: String },
    /// A line for the log about a grant, a revocation or an eviction.
    Decided { store: StoreName, line: String },
    /// The answer to a call.
    Answer { call: CallId, result: Answer },
    /// The next delivery of a watch's stream.
    Deliver { call: CallId, delivery: Delivery },
    /// A warning for the operator.
    Warning(String),
    /// A message for a broker's topic: see [`Engine::open_topic`](crate::Engine::open_topic).
    Topic {
        link: dhlrs_feed::FeedLinkId,
        message: ToTopic,
    },
    /// Delete all complete blobs of a store that are not in `named`, then report [`Input::PrunedBlobs`]. Run this job
    /// in order with the [`Output::Blob`] jobs.
    PruneBlobs {
        store: StoreName,
        job: u64,
        named: BTreeSet<BlobHash>,
        dry_run: bool,
    },
    /// Run this job in another thread, then report [`Input::Worked`].
    Work { store: StoreName, work: Work },
    /// The last contacts with replicas, which the driver keeps for the next start.
    Roster(Vec<dhlrs_wire::KnownReplica>),
    /// The updated list of remembered neighbour names, oldest first. A driver may store the list for the next start.
    Names(Vec<KnownName>),
    /// Add this store of a template, and report [`Input::StoreCreated`] once it is open. Its requests wait until then.
    CreateStore(StoreName),
    /// Execute an already authorised request from this key, then report [`Input::Administered`].
    Admin {
        id: u64,
        caller: PublicKey,
        request: Box<AdminRequest>,
    },
    /// A message to the Raft group of a strong store.
    Member {
        store: StoreName,
        output: MemberOutput,
    },
}

/// A message from a replica to a broker's topic. The replica resends lost messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ToTopic {
    /// A gossip message, as the replica sends it to any neighbour.
    Says(Vec<u8>),
    /// A request for the checkpoint of a compaction point. Answer it with
    /// [`Engine::topic_answers`](crate::Engine::topic_answers).
    Asks {
        /// The request's number, for the answer.
        id: u64,
        /// The sequence number of the compaction point.
        mark: u64,
        /// Index of the piece, from 0. `None` requests the outline.
        piece: Option<u32>,
    },
}
