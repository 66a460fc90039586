//! The limits of the feeds and of the control log of a replica.

/// The maximum number of records of a control log.
pub const CONTROL_RECORDS_MAX: u64 = 1 << 20;
/// The maximum number of feeds that a control log opens, closed feeds included.
pub const CONTROL_FEEDS_MAX: usize = 65_536;

/// Limits on the feeds and waiting event batches of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeedLimits {
    /// The maximum number of feeds in a store without a root key. Authors do not start feeds beyond this limit. A
    /// replica accepts 10 % more from its peers, so that replicas never disagree about which feeds to refuse.
    pub authors_max: usize,
    /// The maximum total size in bytes of buffered out-of-order event batches, over all feeds.
    pub pending_bytes_max: usize,
    /// The maximum total size in bytes of buffered out-of-order event batches, for one feed.
    pub pending_feed_bytes_max: usize,
}

impl Default for FeedLimits {
    /// 100,000 feeds; 16 MiB of waiting event batches, 1 MiB for one feed.
    fn default() -> Self {
        Self {
            authors_max: 100_000,
            pending_bytes_max: 16 * 1024 * 1024,
            pending_feed_bytes_max: 1024 * 1024,
        }
    }
}
