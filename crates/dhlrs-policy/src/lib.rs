//! Merge policies: pure functions that resolve conflicts between concurrent writes.
//!
//! A policy maps two or more distinct values, ordered oldest first, to one value. [`max`], [`min`], [`first`], [`last`]
//! and [`all`] are built in. The following policy picks the worst reported state of a water well, and leaves unknown
//! states for a person to resolve:
//!
//! ```
//! use dhlrs_policy::{Sibling, Value, WithPolicy, merge_laws};
//!
//! const STATES: [&str; 3] = ["fine", "low", "dry"];
//!
//! fn worst(values: &[Sibling]) -> Option<Value> {
//!     let rank = |own: &Sibling| STATES.iter().position(|state| own.value.as_text() == Some(state));
//!     let ranks: Option<Vec<usize>> = values.iter().map(rank).collect();
//!     Some(STATES[ranks?.into_iter().max()?].into())
//! }
//!
//! fn state(n: u64) -> Value {
//!     ["fine", "low", "dry", "flooded"][n as usize % 4].into()
//! }
//!
//! // Tests that all replicas converge, in whatever order they receive the writes.
//! merge_laws!(worst_keeps_the_laws, WithPolicy::new(worst), state);
//! # fn main() -> Result<(), dhlrs_policy::laws::BrokenLaw> {
//! #     (0..50).try_for_each(|seed| dhlrs_policy::laws::check(&WithPolicy::new(worst), state, seed))
//! # }
//! ```
//!
//! In a replicated store, each process writes to its own *share*, a hidden child of the bag node. [`Shares`] converts a
//! `set` or a counter increment into a write to that share, and merges the shares of a bag node into its value.
//! [`PolicyBindings`] map paths to policies. With the feature `text`, the policy `text` merges the edits of a string.
//!
//! [`Merge`] is the CRDT interface that [`merge_laws!`] tests. [`LastWriterWins`], [`Siblings`] and [`WithPolicy`]
//! implement it.
//!
//! The default feature `merge` has the shares, [`Merge`] and the laws. Without it, the crate only names and binds policies.
//!
//! No IO, no clock, no random source. `dhlrs-reducer` delivers writes in causal order, and decides which of them are live.

#![cfg_attr(
    not(feature = "merge"),
    expect(unused, reason = "the feature `merge` uses some of the code")
)]

#[cfg(feature = "merge")]
pub mod laws;

mod bindings;
#[cfg(feature = "merge")]
mod counter;
mod error;
#[cfg(feature = "merge")]
mod fault;
mod functions;
#[cfg(feature = "merge")]
mod label;
#[cfg(feature = "merge")]
mod last_writer;
#[cfg(feature = "merge")]
mod merge;
mod name;
mod number;
#[cfg(feature = "merge")]
mod shares;
#[cfg(feature = "merge")]
mod siblings;
#[cfg_attr(not(feature = "text"), path = "no_text.rs")]
mod text;
#[cfg(feature = "merge")]
mod with_policy;
#[cfg(feature = "merge")]
mod words;

pub use dhlrs_bag::Value;

pub use bindings::{BOUND_PATTERN_BYTES_MAX, PolicyBindings};
#[cfg(feature = "merge")]
#[doc(hidden)]
pub use counter::{MovedAdds, RunningCount, lowers_share};
pub use error::{PolicyError, PolicyErrorKind};
#[cfg(feature = "merge")]
#[doc(hidden)]
pub use fault::ShareFault;
pub use functions::{Policies, Sibling, all, first, last, max, min};
#[cfg(feature = "merge")]
pub use label::{ShareLabel, ShareWriter};
#[cfg(feature = "merge")]
pub use last_writer::{LastWrite, LastWriterWins};
#[cfg(feature = "merge")]
pub use merge::{Canonical, Effect, Merge, Meta, Reading};
pub use name::{POLICY_NAME_BYTES_MAX, PolicyName};
pub use number::added;
#[doc(hidden)]
pub use number::added_to_float;
#[cfg(feature = "merge")]
pub use shares::{CONFLICT_ATTRIBUTE, MergedValue, ShareWrite, Shares};
#[cfg(feature = "merge")]
pub use siblings::{Siblings, Writes};
#[doc(hidden)]
pub use text::{inserted_text, rebase_text};
#[cfg(feature = "merge")]
pub use with_policy::{PolicyState, WithPolicy};
#[cfg(feature = "merge")]
#[doc(hidden)]
pub use words::has_several_words;
