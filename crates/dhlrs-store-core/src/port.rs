//! The store's interface: all its inputs and outputs.

pub mod attribution;
pub mod kept_log;
#[cfg(feature = "replicated")]
pub mod long_read;
pub mod memory;
pub mod provenance;
pub mod replay;
pub mod spool;
pub mod strong;
pub mod viewer;
pub mod work;

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{Changes, Content, GuardedEdit, Snapshot, SubscriberId};
use dhlrs_expr::{Fields, Outcome};
use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Path, Pattern, StoreAddress, StoreName};
use dhlrs_resolver::{Call, FlightId, ResolveError};
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Answer, Delivery, Extra, Request, Revision, WritePurpose};

use crate::durable::freshness::UpToDate;
use crate::durable::image::Image;
use crate::port::attribution::AttributionBatch;
use crate::port::provenance::WholeState;
use crate::port::strong::{StrongInput, StrongOutput};
use crate::port::work::{Work, Worked};
use crate::request::{Caller, OutgoingId, RequestId};

/// An event or a request that a store handles.
#[derive(Debug)]
pub enum Input {
    /// A part of the log, read when the store opens or after a failed sync. The store opens after the last part.
    Recovered { chunk: Recovered, last: bool },
    /// A request, answered by exactly one [`Output::Answer`] unless it is cancelled first.
    Request {
        id: RequestId,
        caller: Caller,
        /// The principal that the history records for a write. `None`: this process makes the request for itself.
        principal: Option<Arc<Principal>>,
        timeout_ms: u64,
        request: Request,
    },
    /// The caller no longer waits for the answer. If the request is a watch, the watch ends.
    Cancel(RequestId),
    /// The receiver of the watch that request `id` began has room for `changes` more changes.
    Credit { id: RequestId, changes: u32 },
    /// The commit group is on disk.
    Durable { commit_group: u64 },
    /// A write or sync of the log failed, so the commit group may or may not be on disk. The store is fenced until its log is
    /// recovered.
    PersistFailed { message: String },
    /// The attempt to write a checkpoint has ended.
    ///
    /// During the first read of the log, send this input once after the records that the newest routine checkpoint
    /// covers, unless the read started at that checkpoint or a later one.
    Checkpointed { is_written: bool },
    /// A resolver call has finished.
    Resolved {
        flight: FlightId,
        result: Result<Content, ResolveError>,
    },
    /// The answer to a request that the store itself has made.
    OutgoingAnswered {
        outgoing: OutgoingId,
        result: Answer,
    },
    /// A message or link event from a neighbour that may hold a replica of the same store.
    Gossip(Gossip),
    /// The newest tree of a store that this store's rules read ([`Output::Reads`]).
    Source(Box<Source>),
    /// The link that [`Gossip::Opened`] has just reported is slow.
    SlowLink(FeedLinkId),
    /// The neighbour at this link has answered that it has no replica of the store.
    LinkWithoutStore(FeedLinkId),
    /// The neighbour at this link may write only these paths. Its events are dropped unless its grant lies within one
    /// of the paths.
    LimitedLink(FeedLinkId, Vec<Path<'static>>),
    /// A slow link is still carrying messages, so a replica resends nothing over it for the next `for_ms` ms.
    BusyLink { link: FeedLinkId, for_ms: u64 },
    /// The result of an [`Output::Work`].
    Worked(Worked),
    /// A message from the Raft group of a strong store.
    Strong(StrongInput),
    /// A [`Reacting::Call`] has ended.
    Called {
        outgoing: OutgoingId,
        outcome: Outcome,
    },
    /// Time has passed: the store does whatever has become due.
    Tick,
}

/// Whether further inputs follow at once. The writes of one turn are logged and published together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Turn {
    /// Further inputs follow. After the last input, the driver passes a tick if one is due.
    Continues,
    #[default]
    Ends,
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
    /// Whether this is a strong store that has not caught up since its start. Its tree may be older than one that an
    /// earlier process has seen.
    pub is_replaying: bool,
    /// The revisions that are new in `tree`, the oldest first.
    pub revised: Vec<Revised>,
    /// When the store was last up to date. `None`: the store depends on no mirror.
    pub up_to_date: Option<UpToDate>,
    /// The newest complete snapshots of a rule store, the oldest first. `None`: each revision of the store is a
    /// complete snapshot.
    pub states: Option<Vec<Arc<WholeState>>>,
}

/// A reaction of a rule store.
#[derive(Clone, Debug)]
pub enum Reacting {
    /// Write to a store of this process, then pass in [`Input::OutgoingAnswered`].
    Write {
        /// The request id, which the answer carries.
        outgoing: OutgoingId,
        /// The store to write to.
        store: StoreName,
        /// The edits. Either all are applied, or none.
        edits: Vec<GuardedEdit>,
        /// The newest revision of the target store that the rules have seen.
        revision: u64,
        /// The paths that the rules have read in the target store. The write is valid only if none of them has changed
        /// since `revision` (`Store::has_changed`).
        reads: Vec<Pattern>,
        /// The reason for the write, which subscribers see with the change.
        reason: String,
        /// The subscribers that the change has already passed through.
        cause: Vec<SubscriberId>,
    },
    /// Call a function, then pass in [`Input::Called`].
    Call {
        /// The call id, which the outcome carries.
        outgoing: OutgoingId,
        /// The name of the function.
        function: String,
        /// Identifies the call. A retry of the call has the same key, so that the function can detect the duplicate.
        key: String,
        /// The arguments of the function, excluding the key.
        arguments: Fields,
    },
}

/// A message or link event from a neighbour, for a replica. An owned store ignores this input.
#[derive(Clone, Debug)]
pub enum Gossip {
    /// A link to the neighbour is up.
    Opened {
        /// The link id. The process chooses the id when it reports the link, and never reuses it.
        link: FeedLinkId,
        /// The limits of the link.
        options: LinkOptions,
        /// The process at the other end of the link.
        neighbour: Neighbour,
    },
    /// The link is down, and messages in flight are lost.
    Closed {
        /// The link id.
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
        /// The message, as produced by the neighbour's replica in [`Output::Gossip`].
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
    /// Append these records to the log as one unit, sync if `syncs` is set, then pass in [`Input::Durable`]. At most
    /// one commit group is in flight.
    Persist {
        commit_group: u64,
        records: Vec<Vec<u8>>,
        syncs: bool,
        attributions: AttributionBatch,
    },
    /// Write this checkpoint in place of any extra one, then pass in [`Input::Checkpointed`].
    Checkpoint {
        /// The last commit group that the checkpoint covers.
        commit_group: u64,
        /// The content, which the driver encodes while it writes.
        image: Box<Image>,
    },
    /// Delete the checkpoints and the part of the log that precede the newest routine checkpoint. See
    /// [`CheckpointRole`](crate::durable::image::CheckpointRole).
    Prune,
    /// A new tree is published: readers see it from now on.
    Published { tree: Snapshot, revision: Revision },
    /// The answer to a request.
    Answer { id: RequestId, result: Answer },
    /// The next part of a watch's stream.
    Deliver { id: RequestId, delivery: Delivery },
    /// Call a resolver, then pass in [`Input::Resolved`].
    Resolve { flight: FlightId, call: Call },
    /// Stop this call of a resolver: no read waits for its result any more.
    CancelResolve(FlightId),
    /// Send a request to another store. The store itself numbers and retries such requests.
    OutgoingRequest {
        outgoing: OutgoingId,
        target: StoreAddress,
        request: Request,
        timeout_ms: u64,
    },
    /// Write to another store for a trigger, in the session that this process has with that store.
    Emit {
        target: StoreAddress,
        edit: GuardedEdit,
        reason: Option<String>,
        /// The subscribers that the change has already passed through.
        cause: Vec<SubscriberId>,
    },
    /// Send a message to a neighbour if the link has room for it. The replica sends lost messages again.
    Gossip { link: FeedLinkId, bytes: Vec<u8> },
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
    /// Run this job in another thread, and pass its result to [`Input::Worked`].
    Work(Work),
    /// The answer to this request waits for an [`Output::Work`], so it can take longer than a usual timeout.
    Prolonged(RequestId),
    /// Write the records of rules to a strong store of this process, then pass in [`Input::OutgoingAnswered`].
    Records {
        outgoing: OutgoingId,
        store: StoreName,
        /// The edits. Each edit may fail independently.
        edits: Vec<GuardedEdit>,
        /// The precondition of the whole write. `None`: this write sets the fence that later writes check.
        fence: Option<Extra>,
    },
    /// A message to the Raft group of a strong store.
    Strong(StrongOutput),
}

impl From<StrongOutput> for Output {
    fn from(output: StrongOutput) -> Self {
        Self::Strong(output)
    }
}

/// The outputs that follow from one input, in their order.
#[derive(Debug, Default)]
pub struct Outputs {
    pub list: Vec<Output>,
}

impl Outputs {
    pub fn push(&mut self, output: impl Into<Output>) {
        self.list.push(output.into());
    }

    pub fn extend(&mut self, outputs: impl IntoIterator<Item = Output>) {
        self.list.extend(outputs);
    }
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

impl Revised {
    /// Whether the revision is a restore to which rules do not react.
    pub fn is_restore(&self) -> bool {
        WritePurpose::of(self.changes.meta.reason.as_deref()) == WritePurpose::QuietRestore
    }
}
