//! The id and the limits of a link to a peer.

/// Identifies a link to a peer. The caller chooses the number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FeedLinkId(pub u64);

/// The limits of a link to a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkOptions {
    /// The maximum size in bytes of one message; at least `MESSAGE_BYTES_MIN`.
    pub message_bytes_max: usize,
    /// The maximum number of bytes to send in a second; `None`: no limit.
    pub bytes_per_s: Option<u64>,
    /// The maximum number of bytes of event batches in flight at once.
    pub window_bytes_max: usize,
    /// Whether messages arrive in the order in which they were sent, if they arrive.
    pub is_ordered: bool,
}

impl Default for LinkOptions {
    /// Messages of 64 KiB, in order; any number of bytes a second; 256 KiB in flight.
    fn default() -> Self {
        Self {
            message_bytes_max: 64 * 1024,
            bytes_per_s: None,
            window_bytes_max: 256 * 1024,
            is_ordered: true,
        }
    }
}
