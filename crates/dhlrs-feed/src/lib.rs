//! The events that replicas exchange, in signed runs, and the protocol that finds the runs that a peer lacks.
//!
//! ```
//! use dhlrs_bag::{Label, Value};
//! use dhlrs_clock::{Dot, Stamp};
//! use dhlrs_feed::{Cell, Epoch, Event, FeedId, HomePath, Payload, TreeOp};
//! use dhlrs_identity::PublicKey;
//!
//! // Two processes that never met derive the same id for the same path.
//! let orders = HomePath::root().child(Label::new("orders")?, 0)?;
//! let status = orders.child(Label::new("status")?, 0)?;
//!
//! let feed = FeedId::new(PublicKey::from_bytes([7; 32]), Epoch::numbered(1));
//! let event = Event {
//!     dot: Dot::new(feed, 1),
//!     stamp: Stamp::new(1_700_000_000_000, 0).unwrap_or_default(),
//!     control: 1,
//!     deps: Vec::new(),
//!     following: 0,
//!     payload: Payload::Tree(TreeOp::Write {
//!         node: status,
//!         cell: Cell::Scalar,
//!         value: Value::from("paid"),
//!     }),
//! };
//! assert_eq!(Event::decode(&event.encode()?)?, event);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! An author logs its events one by one and signs them in runs ([`Run`]). A replica checks the runs that it receives and
//! keeps each feed without a gap. It exchanges missing runs with its peers, whichever author wrote them. `dhlrs-store` drives
//! these steps through items that are hidden here; this documentation shows the data that replicas exchange.
//!
//! In a store with a root, the control log says which authors may write, how much, and where feeds end ([`ControlLog`]).
//!
//! `dhlrs-reducer` computes the tree from the events. No IO, no clock, no random source.

mod accepted;
mod admission;
mod anti_entropy;
mod ask;
mod body;
mod branch;
mod capability;
mod close;
mod context;
mod control;
mod control_error;
mod control_exchange;
mod control_fork;
mod control_image;
mod control_log;
mod control_state;
mod cursor;
mod dictionary;
mod early;
mod error;
mod event;
mod exchange;
mod fault;
mod feed;
mod feed_error;
mod feed_id;
mod feed_image;
mod feed_set;
mod fork;
mod frontier;
mod grants;
mod home_path;
mod id_map;
mod lag;
mod mark_base;
mod message;
mod order_key;
mod packed;
mod packed_run;
mod peer;
mod peer_control;
mod pending;
mod port;
mod run;
mod run_error;
mod run_writer;
mod send_queue;
mod serve;
mod signed_record;
mod sketch;
mod store_id;
mod topic_replica;
mod transfer;
mod tree_op;

pub use ask::Ask;
pub use capability::{Capability, Operations};
pub use close::{AuthorClose, CLOSE_PROOF_BYTES_MAX, CloseProof};
pub use control::{CloseReason, ControlRecord, MARK_FEEDS_MAX};
pub use control_error::{ControlError, ControlErrorKind};
pub use control_fork::{CONTROL_FORK_PROOF_BYTES_MAX, ControlForkProof};
pub use control_image::CONTROL_IMAGE_BYTES_MAX;
pub use control_log::{CONTROL_FEEDS_MAX, CONTROL_RECORDS_MAX, ControlLog, RecordOutcome};
pub use error::{EventError, EventErrorKind, HomePathError, OrderKeyError};
pub use event::{
    DEPS_MAX, Dep, EVENT_BYTES_MAX, Event, EventDot, EventId, FeedEnd, OTHER_PAYLOAD_BYTES_MAX,
    Payload, TRANSACTION_EVENTS_MAX,
};
pub use feed::FeedState;
pub use feed_error::{FeedError, FeedErrorKind};
pub use feed_id::{Epoch, FeedId};
pub use feed_set::{FEEDS_OF_A_KEY_MAX, FeedLimits};
pub use fork::ForkProof;
pub use grants::{Grant, GrantClose};
pub use home_path::{HomePath, HomeStep};
pub use message::{MESSAGE_BYTES_MAX, MESSAGE_BYTES_MIN, MessageError};
pub use order_key::{ORDER_KEY_BYTES_MAX, OrderKey};
pub use peer::LinkOptions;
pub use port::{FeedLinkId, ReadTicket, Refusal};
pub use run::{RUN_BYTES_MAX, RUN_EVENTS_MAX, Run, RunClaim, RunHeader};
pub use run_error::{RunError, RunErrorKind};
pub use signed_record::{RecordClaim, SIGNED_RECORD_BYTES_MAX, SignedRecord};
pub use store_id::StoreId;
pub use topic_replica::{Passed, TopicOutput, TopicRecord, TopicReplica};
pub use tree_op::{Cell, OnConcurrentWrite, TreeOp};

// For the other crates of this workspace.
#[doc(hidden)]
pub use accepted::{Accepted, Conflict, FeedClosed, FeedCut, NewRun, Outcome};
#[doc(hidden)]
pub use anti_entropy::AntiEntropy;
#[doc(hidden)]
pub use branch::bytes_needed;
#[doc(hidden)]
pub use fault::Fault;
#[doc(hidden)]
pub use feed_image::FEED_IMAGE_BYTES_MAX;
#[doc(hidden)]
pub use feed_set::FeedSet;
#[doc(hidden)]
pub use id_map::{IdHasher, IdMap, IdSet};
#[doc(hidden)]
pub use lag::PeerLag;
#[doc(hidden)]
pub use mark_base::MARK_BASE_BYTES_MAX;
#[doc(hidden)]
pub use packed::{EventPlace, PackedEvents};
#[doc(hidden)]
pub use packed_run::PackedRun;
#[doc(hidden)]
pub use peer::{ACKNOWLEDGE_MS, RETRY_MS, RETRY_MS_MAX};
/// The former name of [`FeedLinkId`].
#[doc(hidden)]
pub use port::FeedLinkId as LinkId;
#[doc(hidden)]
pub use port::{FeedInput, FeedOutput};
#[doc(hidden)]
pub use run_writer::{
    NewEvent, OwnRecord, RunLimits, RunWriter, SealRecord, Sealed, Written, WrittenEvents,
};
