//! The identifier of one event: its feed and its sequence number.

use core::fmt;

use serde::{Deserialize, Serialize};

/// Identifies one event by its feed `F` and its sequence number in that feed, from 1.
///
/// Ordered by feed, then number. Prints as `FEED/SEQ`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot<F> {
    /// The feed.
    pub feed: F,
    /// The sequence number within the feed, starting at 1.
    pub seq: u64,
}

impl<F> Dot<F> {
    /// The event `seq` of `feed`.
    #[must_use]
    pub const fn new(feed: F, seq: u64) -> Self {
        Self { feed, seq }
    }
}

impl<F: fmt::Display> fmt::Display for Dot<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.feed, self.seq)
    }
}
