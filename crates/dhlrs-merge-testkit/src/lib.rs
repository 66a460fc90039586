//! Property tests of how the concurrent edits of your data model merge.
//!
//! State a type, its edits and an invariant. Three replicas then edit and merge at random. If the invariant breaks, or the
//! replicas disagree, the error is the shortest such history that shrinking has found.
//!
//! ```
//! use dhlrs_merge_testkit::MergeTest;
//!
//! #[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
//! struct Gauge { peak: u8 }
//!
//! let raise = |gauge: &mut Gauge, level: &u8| gauge.peak = gauge.peak.max(*level);
//! // The invariant gets a replica's document, and the edits that have reached this replica.
//! let has_peak = |gauge: &Gauge, levels: &[&u8]| levels.iter().all(|level| gauge.peak >= **level);
//!
//! // By default the last writer wins, so a concurrent peak is lost.
//! let test = MergeTest::new("gauge", &Gauge::default());
//! let lost = test.check(1..100_u8, raise, has_peak).unwrap_err();
//! assert_eq!(lost.history().edits().count(), 2);
//! println!("{lost}");
//!
//! test.policy("gauge.peak", "max").check(1..100_u8, raise, has_peak)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Edits come from any [`proptest`] strategy. For your own `proptest!` block, take [`histories`] and [`MergeTest::run`]. To
//! script one case, use [`TestReplica`] with [`TestDocuments`]. The example `lost_insert` compares a string with a set.
//!
//! The replicas run the merge code of a real store, without its keys, disk and links.

mod error;
mod history;
mod merge_test;

pub use dhlrs_json::{TestDocuments, TestRecords};
pub use dhlrs_policy::{Sibling, Value};
pub use dhlrs_reducer::TestReplica;
pub use error::{Counterexample, CounterexampleKind};
pub use history::{HISTORY_STEPS_MAX, History, HistoryStep, REPLICAS, histories};
pub use merge_test::MergeTest;
pub use proptest;
