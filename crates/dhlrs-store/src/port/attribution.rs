//! The principals and reasons of a replica's own events, which the driver keeps beside the log.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The attribution changes to store once their commit group is in the log. The store does not depend on them, so they
/// need no sync.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct AttributionBatch {
    pub spans: Vec<AttributedSpan>,
    /// The timestamp before which all our events are compacted. `None`: this batch does not specify it.
    pub compacted_before: Option<u64>,
}

/// Consecutive local events that share one attribution.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct AttributedSpan {
    /// A hash of the feed's id.
    pub feed: u64,
    pub stamps: RangeInclusive<u64>,
    /// The encoded attribution.
    pub note: Arc<[u8]>,
    /// Whether this span's events directly follow the events of the previous span, and both spans have the same
    /// principal and reason.
    pub continues: bool,
}

/// The spans that the driver has kept. The store reads them only inside a [`Work`](crate::Work).
#[doc(hidden)]
pub trait AttributionSource: fmt::Debug + Send + Sync {
    /// Looks up the encoded principal and reason of each event. An event is identified by its feed and its timestamp.
    fn find(&self, events: &[(u64, u64)]) -> Result<Vec<Option<Vec<u8>>>, String>;
}
