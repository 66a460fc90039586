//! The inputs and outputs of [`Engine::handle`](crate::Engine::handle).

use std::sync::Arc;

use dhlrs_bag::{Content, Snapshot, SubscriberId};
use dhlrs_link::{Ending, LinkId, LinkInput, Peer};
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_resolver::{Call, FlightId, ResolveError};
use dhlrs_rules::{Fields, Outcome};
use dhlrs_store::{ErrandId, Image, Recovered};
use dhlrs_wire::{BlobReply, BlobRequest, Delivery, Refusal, Reply, Request, Revision, Watch};

use crate::port::{CallId, ToTopic, Write};

/// An event that the driver reports to the engine.
#[derive(Debug)]
pub enum Input {
    /// An event on a connection.
    Link(LinkInput),
    /// A call by this process's own code.
    Local(Local),
    /// A part of a store's recovered log.
    Recovered {
        /// The store.
        store: StoreName,
        /// The recovered part.
        chunk: Recovered,
        /// Whether this is the last part. The store opens after it.
        last: bool,
    },
    /// A commit group of a store is on disk: the answer to [`Output::Persist`].
    Durable {
        /// The store.
        store: StoreName,
        /// The commit group's number.
        ticket: u64,
    },
    /// Persisting a commit group failed: it may or may not be on disk. The store is fenced until its log has been recovered
    /// again.
    PersistFailed {
        /// The store.
        store: StoreName,
        /// The human-readable error message.
        message: String,
    },
    /// The answer to [`Output::Checkpoint`]: the checkpoint was written, or writing it failed.
    ///
    /// During the first read of the log, send this input once after the records that the newest checkpoint covers,
    /// unless the read started at that checkpoint.
    Checkpointed {
        /// The store.
        store: StoreName,
        /// Whether the checkpoint is on disk.
        is_written: bool,
    },
    /// A resolver's result: the answer to [`Output::Resolve`].
    Resolved {
        /// The store that requested the value.
        store: StoreName,
        /// The store's id for the resolver call.
        flight: FlightId,
        /// The value or branch, or the resolver's error.
        result: Result<Content, ResolveError>,
    },
    /// The outcome of an [`Output::Call`].
    Called {
        /// The store whose rule made the call.
        store: StoreName,
        /// The store's id for the call.
        errand: ErrandId,
        /// The function's answer, or the reason why the call produced no answer.
        outcome: Outcome,
    },
    /// The result of an [`Output::Blob`].
    Blob {
        /// The job's number, from [`Output::Blob`].
        job: u64,
        /// The answer to the job's request. `None`: the disk lacks the blob or the requested piece.
        result: Result<Option<BlobReply>, Refusal>,
    },
    /// Time has passed: see [`Engine::next_wake_ms`](crate::Engine::next_wake_ms).
    Tick,
}

/// A call by this process's own code. Each call gets exactly one [`Output::Answer`], unless it is cancelled first.
#[derive(Debug)]
pub enum Local {
    /// Sends a request to a process, or to one of its stores.
    Request {
        /// The call.
        call: CallId,
        /// The process that gets the request.
        node: NodeName,
        /// The store that gets the request. `None`: the process itself.
        store: Option<StoreName>,
        /// The request. Use [`Local::Write`] for writes and [`Local::Watch`] for watches.
        request: Request,
        /// How long the caller waits, in ms.
        timeout_ms: u64,
    },
    /// Writes to a local or remote store. Each write is applied at most once, and in the order of the calls.
    Write {
        /// The call.
        call: CallId,
        /// The store.
        target: StoreAddress,
        /// The edits and their options.
        write: Write,
        /// How long the caller waits, in ms. The write may still be applied after the timeout.
        timeout_ms: u64,
    },
    /// Like [`Local::Write`], for a write that subscribers made in reaction to a change.
    WriteFor {
        /// The call.
        call: CallId,
        /// The store.
        target: StoreAddress,
        /// The edits and their options.
        write: Write,
        /// The subscribers that led to this write, oldest first, at most [`CAUSE_MAX`](dhlrs_wire::CAUSE_MAX).
        cause: Vec<SubscriberId>,
        /// How long the caller waits, in ms. The write may still be applied after the timeout.
        timeout_ms: u64,
    },
    /// Opens a stream of changes. The stream resumes automatically after a lost link.
    Watch {
        /// The call. The stream's deliveries arrive as [`Output::Deliver`].
        call: CallId,
        /// The store.
        target: StoreAddress,
        /// The selection of changes, and where the stream begins.
        watch: Watch,
        /// How long the caller waits for the stream to begin, in ms.
        timeout_ms: u64,
    },
    /// The caller of a watch can accept more changes.
    Credit {
        /// The call that opened the watch.
        call: CallId,
        /// Number of additional changes.
        changes: u32,
    },
    /// The caller no longer waits for the answer. A write is executed anyway.
    Cancel {
        /// The call.
        call: CallId,
    },
    /// The process is about to stop: closes the request sessions that have no unanswered writes.
    Close,
}

/// An instruction to the driver. Execute instructions in the order in which the engine emits them.
#[derive(Debug)]
pub enum Output {
    /// Append a frame to the send queue of a connection.
    Send {
        /// The connection.
        link: LinkId,
        /// The frame.
        frame: bytes::Bytes,
    },
    /// Close a connection once its send queue is empty.
    Close {
        /// The connection.
        link: LinkId,
    },
    /// A connection is established.
    LinkUp {
        /// The connection.
        link: LinkId,
        /// The peer at the other end.
        peer: Arc<Peer>,
    },
    /// A neighbour has sent its first announcement of the node names that it can reach.
    Announced {
        /// The neighbour.
        peer: Arc<Peer>,
    },
    /// A connection has ended.
    LinkDown {
        /// The connection.
        link: LinkId,
        /// The peer at the other end. `None`: the peer had not proven its identity yet.
        peer: Option<Arc<Peer>>,
        /// How and why the connection ended.
        ending: Ending,
    },
    /// Append the records to a store's log as one unit, sync, then report [`Input::Durable`].
    Persist {
        /// The store.
        store: StoreName,
        /// The sequence number of the commit group that the records make up.
        ticket: u64,
        /// The commit group's records.
        records: Vec<Vec<u8>>,
    },
    /// Write a checkpoint of a store, then report [`Input::Checkpointed`].
    Checkpoint {
        /// The store.
        store: StoreName,
        /// The last commit group that the checkpoint covers.
        ticket: u64,
        /// The checkpoint's content.
        image: Box<Image>,
    },
    /// The driver may delete all checkpoints of a store except the newest, and the part of the log that the newest covers.
    Prune {
        /// The store.
        store: StoreName,
    },
    /// Execute a request on a store's local blobs, then report [`Input::Blob`]. Run the jobs of one store one after the
    /// other. At most [`BLOB_JOBS_MAX`](crate::BLOB_JOBS_MAX) jobs are unanswered at a time; the driver may refuse jobs
    /// above this limit.
    Blob {
        /// The store.
        store: StoreName,
        /// The job's number, for the answer.
        job: u64,
        /// The request. Ignore its `fetch` flag: the engine itself asks other processes.
        request: BlobRequest,
    },
    /// Readers of a store see this tree from now on.
    Published {
        /// The store.
        store: StoreName,
        /// The tree.
        tree: Snapshot,
        /// The revision of `tree`.
        revision: Revision,
    },
    /// Run a resolver of this process, then report [`Input::Resolved`].
    Resolve {
        /// The store that requests the value.
        store: StoreName,
        /// The store's id for the resolver call.
        flight: FlightId,
        /// The resolver to run, and its parameters.
        call: Call,
    },
    /// The result of a resolver call is no longer needed.
    CancelResolve {
        /// The store that requested the value.
        store: StoreName,
        /// The store's id for the resolver call.
        flight: FlightId,
    },
    /// Call a function for a rule, then report [`Input::Called`]. The call may take
    /// [`CALL_MS_MAX`](dhlrs_rules::CALL_MS_MAX) at most.
    Call {
        /// The store whose rule makes the call.
        store: StoreName,
        /// The store's id for the call.
        errand: ErrandId,
        /// The function's name.
        function: String,
        /// An idempotency key that is passed to the function. A retry has the same key.
        key: String,
        /// The function's arguments, without the key.
        arguments: Fields,
    },
    /// Write a line from a rule to the log of the process.
    Log {
        /// The store whose rule wrote the line.
        store: StoreName,
        /// The line.
        line: String,
    },
    /// The answer to a [`Local`] call.
    Answer {
        /// The call.
        call: CallId,
        /// The reply, or the refusal.
        result: Result<Reply, Refusal>,
    },
    /// The next delivery of a watch's stream.
    Deliver {
        /// The call that opened the watch.
        call: CallId,
        /// The delivery.
        delivery: Delivery,
    },
    /// A warning for the operator.
    Warning(String),
    /// A message for a broker's topic: see [`Engine::open_topic`](crate::Engine::open_topic).
    Topic {
        /// The link to the topic, from `open_topic`.
        link: dhlrs_feed::FeedLinkId,
        /// The message.
        message: ToTopic,
    },
}
