//! The store's interface: its inputs and outputs.

pub(crate) mod extended;
pub(crate) mod strong;
pub(crate) mod work;

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Changes, Content, GuardedEdit, Snapshot, SubscriberId};
use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Pattern, StoreAddress, StoreName};
use dhlrs_resolver::{Call, FlightId, ResolveError};
use dhlrs_rules::{Fields, Outcome};
use dhlrs_wire::{Delivery, Refusal, Reply, Request, Revision};

use crate::durable::image::Image;
use crate::request::{Caller, ErrandId, RequestId};

/// An event or a request that a store handles.
#[derive(Debug)]
pub enum Input {
    /// A part of the log, at opening and after a failed sync. The last part opens the store.
    Recovered {
        /// The content of this part.
        chunk: Recovered,
        /// Whether this is the last part.
        last: bool,
    },
    /// A request, answered by exactly one [`Output::Answer`] unless it is cancelled first.
    Request {
        /// The name under which the answer comes back.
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
        /// The number of further changes that it has room for.
        changes: u32,
    },
    /// The ticket is on disk.
    Durable {
        /// The number of the ticket.
        ticket: u64,
    },
    /// A write or sync of the log failed, so the ticket may or may not be on disk. The store is fenced until its log is
    /// recovered.
    PersistFailed {
        /// The cause of the failure, for a person.
        message: String,
    },
    /// The attempt to write a checkpoint has ended.
    ///
    /// While the log is read for the first time, hand this over once behind the records that the newest checkpoint covers,
    /// unless the reading began at that checkpoint.
    Checkpointed {
        /// Whether the checkpoint is on disk.
        is_written: bool,
    },
    /// A resolver has ended.
    Resolved {
        /// The name of the call, from [`Output::Resolve`].
        flight: FlightId,
        /// The value or branch, or the reason why there is none.
        result: Result<Content, ResolveError>,
    },
    /// The answer to a request that the store itself has made.
    ErrandDone {
        /// The name of that request.
        errand: ErrandId,
        /// The reply, or the reason why the request was refused.
        result: Result<Reply, Refusal>,
    },
    /// News of a neighbour that may hold a replica of the same store.
    Gossip(Gossip),
    /// The newest tree of a store that this store's rules read ([`Output::Reads`]).
    Source(Source),
    /// A [`Reacting::Call`] has ended.
    Called {
        /// The name of the call.
        errand: ErrandId,
        /// The result of the call.
        outcome: Outcome,
    },
    /// Time has passed: the store does whatever has become due.
    Tick,
}

/// The published tree of a store, for the rules of other stores.
#[derive(Clone, Debug)]
pub struct Source {
    /// The name of the store.
    pub store: StoreName,
    /// The published tree.
    pub tree: Snapshot,
    /// The revision of `tree`.
    pub revision: u64,
    /// Whether other processes hold replicas of the store, or of a store that its rules read.
    pub is_replicated: bool,
    /// The revisions that are new in `tree`, the oldest first.
    pub revised: Vec<Revised>,
}

/// A reaction of a rule store.
#[derive(Clone, Debug)]
pub enum Reacting {
    /// Write to a store of this process, then hand over [`Input::ErrandDone`].
    Write {
        /// The name under which the answer comes back.
        errand: ErrandId,
        /// The store to write to.
        store: StoreName,
        /// The edits. Either all are applied, or none.
        edits: Vec<GuardedEdit>,
        /// The newest revision of that store that the rules have seen.
        revision: u64,
        /// The places that the rules have read there. The write is valid only if none of them has changed since `revision`
        /// ([`Store::has_changed`](crate::Store::has_changed)).
        reads: Vec<Pattern>,
        /// The reason for the write, which subscribers see with the change.
        reason: String,
        /// The subscribers that the change has passed on its way.
        cause: Vec<SubscriberId>,
    },
    /// Call a function, then hand over [`Input::Called`].
    Call {
        /// The name under which the outcome comes back.
        errand: ErrandId,
        /// The name of the function.
        function: String,
        /// Identifies the call. A repetition of the call has the same key, so that the function can recognise it.
        key: String,
        /// The arguments of the function, beside the key.
        arguments: Fields,
    },
}

/// News of a neighbour, for a replica. An owned store ignores it.
#[derive(Clone, Debug)]
pub enum Gossip {
    /// A link to the neighbour is up.
    Opened {
        /// Names the link. The process chooses it when it hands the link over, and never uses it twice.
        link: FeedLinkId,
        /// The limits of the link.
        options: LinkOptions,
        /// The process at the other end of the link.
        neighbour: Neighbour,
    },
    /// The link is down, and messages in flight are lost.
    Closed {
        /// The name of the link.
        link: FeedLinkId,
    },
    /// The neighbour's wall clock differs from the local one, measured when the link came up.
    Clock {
        /// The link to the neighbour.
        link: FeedLinkId,
        /// How far the neighbour's clock is ahead of the local one, in ms; negative if it is behind.
        ahead_ms: i64,
    },
    /// The neighbour has sent a message.
    Received {
        /// The link over which the message came.
        link: FeedLinkId,
        /// The message, as the neighbour's replica has made it in [`Output::Gossip`].
        bytes: Vec<u8>,
    },
}

/// A process that may also hold a replica of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Neighbour {
    /// The name of the process.
    pub node: NodeName,
    /// The public key of the process.
    pub key: PublicKey,
}

/// A part of a log. Parts come in the order in which they were written.
#[derive(Debug)]
pub enum Recovered {
    /// The next chunk of the checkpoint. All chunks come before the first record.
    Image(Vec<u8>),
    /// Records after the checkpoint.
    Records(Vec<Vec<u8>>),
}

/// An action that the store asks of its driver.
#[derive(Debug)]
pub enum Output {
    /// Append these records to the log as one unit, sync, then hand over [`Input::Durable`]. At most one ticket is in
    /// flight.
    Persist {
        /// The number of the ticket.
        ticket: u64,
        /// The encoded records.
        records: Vec<Vec<u8>>,
    },
    /// Write this checkpoint, then hand over [`Input::Checkpointed`].
    Checkpoint {
        /// The last ticket that the checkpoint covers; it covers all earlier ones too.
        ticket: u64,
        /// The content, which the driver encodes while it writes.
        image: Box<Image>,
    },
    /// Delete every checkpoint but the newest, and the log before the newest.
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
        /// The name of the request.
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
    /// Call a resolver, then hand over [`Input::Resolved`].
    Resolve {
        /// The name under which the result comes back.
        flight: FlightId,
        /// The resolver to call, and its arguments.
        call: Call,
    },
    /// Stop this call of a resolver: no read waits for its result any more.
    CancelResolve(FlightId),
    /// Send a request to another store. The store itself numbers and retries such requests.
    Errand {
        /// The name under which the answer comes back.
        errand: ErrandId,
        /// The store that is to answer.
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
        /// The subscribers that the change has passed on its way.
        cause: Vec<SubscriberId>,
    },
    /// Send a message to a neighbour if the link has room for it. The replica sends lost messages again.
    Gossip {
        /// The link to the neighbour.
        link: FeedLinkId,
        /// The message. The neighbour hands it to its replica as [`Gossip::Received`].
        bytes: Vec<u8>,
    },
    /// A warning for the person who runs the process.
    Warning(String),
    /// The stores that the rules of this store read. Hand over their trees as [`Input::Source`], now and whenever they
    /// change.
    Reads(BTreeSet<StoreName>),
    /// The newest published tree of this store, for the rules of other stores.
    Shown(Box<Source>),
    /// Carry out the reaction of a rule.
    React(Box<Reacting>),
    /// A line that a rule writes to the process's log.
    Log(String),
}

/// A revision that touched a pattern, with the trees before and after it. A clone copies three pointers.
#[derive(Clone, Debug)]
pub struct Revised {
    /// The changes of the revision.
    pub changes: Arc<Changes>,
    /// The tree before the revision.
    pub before: Snapshot,
    /// The tree after the revision.
    pub after: Snapshot,
}
