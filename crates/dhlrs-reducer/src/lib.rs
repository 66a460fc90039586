//! Reduces the events of a replicated store to one tree: the same events give the same tree, in every order of arrival.
//!
//! ```
//! use dhlrs_bag::{Label, Value};
//! use dhlrs_clock::{Dot, Stamp};
//! use dhlrs_feed::{Cell, Epoch, Event, EventId, FeedId, HomePath, Payload, TreeOp};
//! use dhlrs_identity::PublicKey;
//! use dhlrs_reducer::Reducer;
//!
//! let orders = HomePath::root().child(Label::new("orders")?, 0)?;
//! let write = |author: u8, label: &str, value: i64| -> Result<_, Box<dyn std::error::Error>> {
//!     let feed = FeedId::new(PublicKey::from_bytes([author; 32]), Epoch::default());
//!     let event = Event {
//!         dot: Dot::new(feed, 1),
//!         stamp: Stamp::new(1_000, 0).unwrap_or_default(),
//!         control: 0,
//!         deps: Vec::new(),
//!         following: 0,
//!         payload: Payload::Tree(TreeOp::Write {
//!             node: orders.child(Label::new(label)?, 0)?,
//!             cell: Cell::Scalar,
//!             value: Value::from(value),
//!         }),
//!     };
//!     let id = EventId::NONE.followed_by(&event.encode()?);
//!     Ok((event, id))
//! };
//!
//! // Two replicas make `orders` at once, each with another child: both children are there, everywhere.
//! let (a, b) = (write(1, "count", 3)?, write(2, "price", 70)?);
//! let mut here = Reducer::without_root();
//! here.reduce([a.clone(), b.clone()], [], 1_000);
//! let mut there = Reducer::without_root();
//! there.reduce([b], [], 1_000);
//! there.reduce([a], [], 1_000);
//!
//! assert_eq!(here.children(orders.id()).count(), 2);
//! assert_eq!(here.state_hash(), there.state_hash());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! An event is reduced after all events that its author had seen. Moves are undone and redone in one total order. A Remove
//! takes away the writes that its author had seen, and concurrent writes only if it says so. At a Mark, history that can
//! make no difference any more is dropped.
//!
//! [`Reducer::attempt`] turns edits of a [`Bag`](dhlrs_bag::Bag) into tree ops. [`Reducer::show`] brings the bag up to date
//! after a reduction, and returns the same kind of changes as any other tree.
//!
//! Counters and merge policies keep their values in *shares*: children that never show. `dhlrs-policy` merges them into the
//! value of their bag node.
//!
//! No IO, no clock, no random source, no recursion. Signatures, transfer and storage are in other crates.

mod compaction;
mod edits;
mod error;
mod fault;
mod image;
mod kinds;
mod log;
mod reducer;
mod small_list;
mod tree;
mod view;

pub use compaction::checkpoint::CHECKPOINT_BYTES_MAX;
pub use compaction::mark_trial::MarkTrial;
pub use compaction::traces::Divergence;
pub use edits::attempt::{Attempt, TRANSACTION_BYTES_MAX};
#[doc(hidden)]
pub use edits::replacements::Replacements;
pub use error::{CheckpointError, CheckpointErrorKind, IntentError, IntentErrorKind};
pub use fault::Fault;
pub use image::{IMAGE_CHUNK_BYTES_MAX, ReducerImage, ReducerReader};
pub use kinds::field_records::{FIELD_RECORD_KINDS, FieldAttachment, FieldRecord, FieldRecords};
pub use kinds::kind_view::KindView;
pub use kinds::total_order::{KindReducer, TotalOrder};
pub use log::history::{Logged, Stored, Verdict};
pub use log::knowledge::Knowledge;
pub use reducer::Reducer;
pub use tree::state_hash::StateHash;
pub use view::conflicts::{ConflictKind, NodeConflict};
#[doc(hidden)]
pub use view::displaced_labels::looks_displaced;
pub use view::{BeforeAndNow, NodeView, ViewChanges};
