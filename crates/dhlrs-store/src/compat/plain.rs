//! The inputs and outputs of [`Store::handle`](crate::Store::handle).

use std::collections::BTreeSet;

use dhlrs_bag::{Content, GuardedEdit, Snapshot, SubscriberId};
use dhlrs_feed::FeedLinkId;
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_resolver::{Call, FlightId, ResolveError};
use dhlrs_rules::Outcome;
use dhlrs_wire::{Delivery, Refusal, Reply, Request, Revision};

use crate::durable::image::Image;
use crate::port::{Gossip, Reacting, Recovered, Source};
use crate::request::{Caller, ErrandId, RequestId};

/// An event or a request that a store handles.
#[derive(Debug)]
pub enum Input {
    /// A part of the log, read when the store opens or after a failed sync. The store opens after the last part.
    Recovered {
        /// The content of this part.
        chunk: Recovered,
        /// Whether this is the last part.
        last: bool,
    },
    /// A request, answered by exactly one [`Output::Answer`] unless it is cancelled first.
    Request {
        /// The request id, which the answer carries.
        id: RequestId,
        /// The process that makes the request.
        caller: Caller,
        /// The time that the caller waits for the answer, in ms.
        timeout_ms: u64,
        /// The request itself.
        request: Request,
    },
    /// The caller no longer waits for the answer. If the request is a watch, the watch ends.
    Cancel(RequestId),
    /// The receiver of a watch has room for more changes.
    Credit {
        /// The request that began the watch.
        id: RequestId,
        /// The number of additional changes that the receiver can accept.
        changes: u32,
    },
    /// The commit group is on disk.
    Durable {
        /// The sequence number of the commit group.
        ticket: u64,
    },
    /// A write or sync of the log failed, so the commit group may or may not be on disk. The store is fenced until its log is
    /// recovered.
    PersistFailed {
        /// The human-readable cause of the failure.
        message: String,
    },
    /// The attempt to write a checkpoint has ended.
    ///
    /// During the first read of the log, send this input once after the records that the newest checkpoint covers,
    /// unless the read started at that checkpoint.
    Checkpointed {
        /// Whether the checkpoint is on disk.
        is_written: bool,
    },
    /// A resolver call has finished.
    Resolved {
        /// The id of the call, from [`Output::Resolve`].
        flight: FlightId,
        /// The resolved value or branch, or the resolver's error.
        result: Result<Content, ResolveError>,
    },
    /// The answer to a request that the store itself has made.
    ErrandDone {
        /// The id of the store's outgoing request.
        errand: ErrandId,
        /// The reply, or the reason why the request was refused.
        result: Result<Reply, Refusal>,
    },
    /// A message or link event from a neighbour that may hold a replica of the same store.
    Gossip(Gossip),
    /// The newest tree of a store that this store's rules read ([`Output::Reads`]).
    Source(Source),
    /// A [`Reacting::Call`] has ended.
    Called {
        /// The call id.
        errand: ErrandId,
        /// The result of the call.
        outcome: Outcome,
    },
    /// Time has passed: the store does whatever has become due.
    Tick,
}

/// An action that the store asks of its driver.
#[derive(Debug)]
pub enum Output {
    /// Append these records to the log as one unit, sync, then pass in [`Input::Durable`]. At most one commit group is
    /// in flight.
    Persist {
        /// The sequence number of the commit group.
        ticket: u64,
        /// The encoded records.
        records: Vec<Vec<u8>>,
    },
    /// Write this checkpoint, then pass in [`Input::Checkpointed`].
    Checkpoint {
        /// The sequence number of the last commit group in the checkpoint. The checkpoint covers all earlier groups
        /// too.
        ticket: u64,
        /// The content, which the driver encodes while it writes.
        image: Box<Image>,
    },
    /// Delete all checkpoints except the newest, and the part of the log that precedes the newest checkpoint.
    Prune,
    /// A new tree is published: readers see it from now on.
    Published {
        /// The published tree.
        tree: Snapshot,
        /// The revision of `tree`.
        revision: Revision,
    },
    /// The answer to a request.
    Answer {
        /// The request id.
        id: RequestId,
        /// The reply, or the reason why the request was refused.
        result: Result<Reply, Refusal>,
    },
    /// The next part of a watch's stream.
    Deliver {
        /// The request that began the watch.
        id: RequestId,
        /// The changes, or the number of revisions that the watch has lost.
        delivery: Delivery,
    },
    /// Call a resolver, then pass in [`Input::Resolved`].
    Resolve {
        /// The call id, which the result carries.
        flight: FlightId,
        /// The resolver to call, and its arguments.
        call: Call,
    },
    /// Stop this call of a resolver: no read waits for its result any more.
    CancelResolve(FlightId),
    /// Send a request to another store. The store itself numbers and retries such requests.
    Errand {
        /// The request id, which the answer carries.
        errand: ErrandId,
        /// The store that receives the request.
        target: StoreAddress,
        /// The request itself.
        request: Request,
        /// The time to wait for the answer, in ms.
        timeout_ms: u64,
    },
    /// Write to another store for a trigger, in the session that this process has with that store.
    Emit {
        /// The store to write to.
        target: StoreAddress,
        /// The edit.
        edit: GuardedEdit,
        /// The reason for the write, which subscribers see with the change. `None`: the trigger gave no reason.
        reason: Option<String>,
        /// The subscribers that the change has already passed through.
        cause: Vec<SubscriberId>,
    },
    /// Send a message to a neighbour if the link has room for it. The replica sends lost messages again.
    Gossip {
        /// The link to the neighbour.
        link: FeedLinkId,
        /// The message. The neighbour hands it to its replica as [`Gossip::Received`].
        bytes: Vec<u8>,
    },
    /// A warning for the operator.
    Warning(String),
    /// The stores that the rules of this store read. Pass in their trees as [`Input::Source`], now and whenever the
    /// trees change.
    Reads(BTreeSet<StoreName>),
    /// The newest published tree of this store, for the rules of other stores.
    Shown(Box<Source>),
    /// Execute the reaction of a rule.
    React(Box<Reacting>),
    /// A line that a rule writes to the process's log.
    Log(String),
}
