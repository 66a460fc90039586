//! Signed event logs for replication, and the anti-entropy protocol that finds the events that a peer lacks.
//!
//! ```
//! use dhlrs_bag::{Label, Value};
//! use dhlrs_clock::{Dot, Stamp};
//! use dhlrs_feed::{Cell, Epoch, Event, FeedId, HomePath, Payload, TreeOp};
//! use dhlrs_identity::PublicKey;
//!
//! // Two processes derive the same id for the same path without communicating.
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
//! Each author appends events to its own log, called a *feed*, and signs them in batches called *runs* ([`Run`]). A
//! replica verifies the runs that it receives, and stores each feed without gaps. It exchanges missing runs with its
//! peers, whichever author wrote them. `dhlrs-store` drives these steps through items that are hidden from rustdoc;
//! this documentation covers the data that replicas exchange.
//!
//! In a store with a root key, the [`ControlLog`] records which authors may write, their quotas, and where feeds end.
//!
//! The default feature `sync` has the code that writes, verifies and exchanges runs, and the control log. Without it, the
//! crate has only ids, events, and the records that logs and messages contain.
//!
//! `dhlrs-reducer` computes the tree from the events. No IO, no clock, no random source.

#![cfg_attr(
    not(feature = "sync"),
    expect(unused, reason = "the feature `sync` uses some of the code")
)]

mod close_proof;
mod control;
mod event;
mod fault;
mod fork_proof;
mod keyed_hash;
mod limits;
mod link;
mod run;
#[cfg(feature = "sync")]
mod set;
#[cfg(feature = "sync")]
mod sync;

pub use close_proof::{AuthorClose, CLOSE_PROOF_BYTES_MAX, CloseProof};
pub use control::ask::Ask;
pub use control::capability::{Capability, Operations};
pub use control::error::{ControlError, ControlErrorKind};
pub use control::fork_proof::{CONTROL_FORK_PROOF_BYTES_MAX, ControlForkProof};
#[cfg(feature = "sync")]
pub use control::grants::{Grant, GrantClose};
#[cfg(feature = "sync")]
pub use control::image::CONTROL_IMAGE_BYTES_MAX;
#[cfg(feature = "sync")]
pub use control::log::{ControlLog, RecordOutcome};
pub use control::record::{CloseReason, ControlRecord, MARK_FEEDS_MAX};
pub use control::signed_record::{RecordClaim, SIGNED_RECORD_BYTES_MAX, SignedRecord};
pub use event::error::{EventError, EventErrorKind, HomePathError, OrderKeyError};
pub use event::feed_id::{Epoch, FeedId};
pub use event::home_path::{HomePath, HomeStep};
pub use event::order_key::{ORDER_KEY_BYTES_MAX, OrderKey};
pub use event::record_fields::{RECORD_FIELDS_MAX, RecordField, RecordFields};
pub use event::store_id::StoreId;
pub use event::tree_op::{Cell, OnConcurrentWrite, TreeOp};
pub use event::{
    DEPS_MAX, Dep, EVENT_BYTES_MAX, Event, EventDot, EventId, FeedEnd, OTHER_PAYLOAD_BYTES_MAX,
    Payload, TRANSACTION_EVENTS_MAX,
};
pub use fork_proof::ForkProof;
pub use limits::{CONTROL_FEEDS_MAX, CONTROL_RECORDS_MAX, FeedLimits};
pub use link::{FeedLinkId, LinkOptions};
pub use run::error::{RunError, RunErrorKind};
pub use run::{RUN_BYTES_MAX, RUN_EVENTS_MAX, Run, RunClaim, RunHeader};
#[cfg(feature = "sync")]
pub use set::FEEDS_OF_A_KEY_MAX;
#[cfg(feature = "sync")]
pub use set::error::{FeedError, FeedErrorKind};
#[cfg(feature = "sync")]
pub use set::feed::FeedState;
#[cfg(feature = "sync")]
pub use sync::message::{MESSAGE_BYTES_MAX, MESSAGE_BYTES_MIN, MessageError};
#[cfg(feature = "sync")]
pub use sync::port::{ReadTicket, Refusal};
#[cfg(feature = "sync")]
pub use sync::topic_replica::{Passed, TopicOutput, TopicRecord, TopicReplica};

// For the other crates of this workspace.
#[doc(hidden)]
pub use event::id_map::{IdHasher, IdMap, IdSet};
#[doc(hidden)]
pub use fault::Fault;
#[doc(hidden)]
pub use run::log_record::{OwnRecord, SealRecord};
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use run::packed_events::{EventPlace, PackedEvents};
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use run::packed_run::PackedRun;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use run::writer::{NewEvent, RunLimits, RunWriter, Sealed, Written, WrittenEvents};
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use set::FeedSet;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use set::accepted::{Accepted, Conflict, FeedClosed, FeedCut, NewRun, Outcome};
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use set::branch::bytes_needed;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use set::image::FEED_IMAGE_BYTES_MAX;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use set::mark_base::MARK_BASE_BYTES_MAX;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use sync::anti_entropy::AntiEntropy;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use sync::lag::PeerLag;
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use sync::peer::{ACKNOWLEDGE_MS, RETRY_MS, RETRY_MS_MAX};
#[cfg(feature = "sync")]
#[doc(hidden)]
pub use sync::port::{FeedInput, FeedOutput};
