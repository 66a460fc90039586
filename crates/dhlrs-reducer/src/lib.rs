//! The tree CRDT of a replicated store: the same events produce the same tree, in any order of arrival.
//!
//! ```
//! use dhlrs_reducer::TestReplica;
//!
//! let (mut hill, mut coast) = (TestReplica::new(1), TestReplica::new(2));
//! hill.set("pump.place", "well 7")?;
//! hill.add("pump.hours", 3)?;
//! coast.add("pump.hours", 4)?;
//!
//! hill.merge(&coast);
//! coast.merge(&hill);
//! assert_eq!(hill.bag().get("pump.hours"), Some(&7.into()));
//! assert_eq!(hill.to_json(), coast.to_json());
//! # Ok::<(), Box<dyn std::error::Error + Send + Sync>>(())
//! ```
//!
//! Use [`TestReplica`] to test a data model; the example `merge_laws` drives three replicas with `proptest`. A store
//! passes its events to [`Reducer::reduce`].
//!
//! Events are *reduced* (applied to the tree) in causal order. Moves are undone and redone in one total order. A Remove
//! deletes the writes that its author had seen, and optionally concurrent writes too. At a compaction point (`Mark` in
//! the code), history that can no longer affect the result is dropped.
//!
//! [`Reducer::attempt`] turns edits of a [`Bag`](dhlrs_bag::Bag) into tree ops. [`Reducer::show`] brings the bag up to date
//! after a reduction, and returns the same kind of changes as any other tree.
//!
//! Counters and merge policies keep their values in *shares*: hidden children. `dhlrs-policy` merges them into the
//! value of their bag node.
//!
//! No IO, no clock, no random source, no recursion. Signatures, transfer and storage are in other crates.

mod compaction;
mod comparison;
mod edits;
mod error;
mod fault;
mod image;
mod kinds;
mod log;
mod migrate;
mod records;
mod reducer;
mod small_list;
mod test_replica;
mod tree;
mod view;

pub use compaction::checkpoint::CHECKPOINT_BYTES_MAX;
pub use compaction::compaction_trial::CompactionTrial;
pub use compaction::marks::CompactionStatus;
pub use compaction::traces::Divergence;
#[doc(hidden)]
pub use comparison::MissingWrite;
pub use edits::attempt::{Attempt, PART_EVENTS_MAX, TRANSACTION_BYTES_MAX};
#[doc(hidden)]
pub use edits::callers::Repetition;
#[doc(hidden)]
pub use edits::replacements::Replacements;
pub use error::{CheckpointError, CheckpointErrorKind, IntentError, IntentErrorKind};
pub use fault::Fault;
pub use image::{IMAGE_CHUNK_BYTES_MAX, ReducerImage, ReducerReader};
pub use kinds::field_records::{FIELD_RECORD_KINDS, FieldAttachment, FieldRecord, FieldRecords};
pub use kinds::kind_view::KindView;
pub use kinds::total_order::{KindReducer, TotalOrder};
pub use log::history::{EventHistory, Logged, Stored, Verdict};
pub use log::knowledge::Knowledge;
pub use log::past_paths::PastPaths;
pub use log::step::{DeliveryStep, RESTORE_KIND, StepKind};
pub use records::overruled::RemovedRecord;
#[doc(hidden)]
pub use records::overruled_list::RemovedRecords;
pub use reducer::Reducer;
#[doc(hidden)]
pub use reducer::snapshots::LentHashes;
pub use test_replica::TestReplica;
pub use tree::state_hash::StateHash;
#[doc(hidden)]
pub use view::conflict_index::ConflictIndex;
pub use view::conflicts::{ConflictKind, ConflictReader, NodeConflict};
#[doc(hidden)]
pub use view::displaced_labels::looks_displaced;
pub use view::queries::TreeView;
pub use view::{BeforeAndNow, NodeView, ViewChanges};
