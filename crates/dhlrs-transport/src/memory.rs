//! In-memory implementations: a channel pair, a bus, and a broker with topics and mailboxes.

mod broker;
mod bus;
mod channel;
mod link;
mod log;
mod pubsub;
mod topic;

pub use broker::{MEMORY_TOPIC_RECORDS_MAX, MemoryBroker};
pub use bus::{MEMORY_BACKLOG_MAX, MemoryBus, MemoryEndpoint};
pub use channel::MemoryChannel;
pub use link::MemoryLink;
pub use pubsub::MemoryPubSub;

use crate::QueueLimits;

/// How the channels of a [`MemoryBus`], or of a pair, behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryOptions {
    /// The maximum frame size in bytes.
    pub frame_bytes_max: usize,
    /// The queue limits for each direction.
    pub queue: QueueLimits,
    /// If set, a full queue drops the frame and reports a gap. Otherwise the sender waits.
    pub lossy: bool,
}

impl Default for MemoryOptions {
    fn default() -> Self {
        Self {
            frame_bytes_max: FRAME_BYTES_MAX,
            queue: QueueLimits::default(),
            lossy: false,
        }
    }
}

const FRAME_BYTES_MAX: usize = 1 << 20;
