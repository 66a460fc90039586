//! Hybrid logical clocks, version vectors, and time as a plain value.
//!
//! ```
//! use dhlrs_clock::{HybridClock, Time};
//!
//! let now = Time { wall_ms: 1_700_000_000_000, monotonic_ms: 0 };
//! let mut clock = HybridClock::new();
//! let first = clock.now(now)?;
//! let second = clock.now(now)?;
//! assert!(second > first, "two stamps of one clock differ, even in one millisecond");
//! # Ok::<(), dhlrs_clock::ClockError>(())
//! ```
//!
//! A [`Dot`] identifies one event of a feed (the event log of one author). A [`VersionVector`] is a set of events
//! without gaps, such as the events that a replica has seen. Both are generic over the feed id.
//!
//! This crate never reads a clock: the caller reads it once and passes in a [`Time`].

mod dot;
mod error;
mod hybrid;
mod retry_delay;
mod stamp;
mod time;
mod version_vector;

pub use dot::Dot;
pub use error::{ClockError, ClockErrorKind, ParseStampError};
pub use hybrid::{
    CLOCK_JUMP_MS_MAX, CLOCKS_APART_MS_MAX, DRIFT_MS_MAX, HOLD_MS_MAX, HybridClock,
    STAMP_AHEAD_MS_MAX, WALL_MS_MAX,
};
#[doc(hidden)]
pub use retry_delay::RetryDelay;
pub use stamp::{STAMP_WALL_MS_MAX, Stamp};
pub use time::Time;
pub use version_vector::{VERSION_VECTOR_FEEDS_MAX, VersionVector};
