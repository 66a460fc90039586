//! The limits and the configuration of a process's links.

use dhlrs_path::NodeName;

use crate::{Admission, KeyTenure};

/// Maximum size of a frame in bytes.
pub const FRAME_BYTES_MAX: usize = 1024 * 1024;

/// Size in bytes that a frame needs beyond its message, for the header and the encryption.
pub(crate) const FRAME_OVERHEAD_BYTES: usize = 512;

/// Maximum size of a message in bytes.
pub const MESSAGE_BYTES_MAX: usize = FRAME_BYTES_MAX - FRAME_OVERHEAD_BYTES;

/// Maximum number of frames of one connection that the driver holds and has not reported as sent. The driver's queue
/// needs this capacity.
pub const LINK_FRAMES_MAX: usize = 256;

/// Maximum size in bytes of the frames that the driver holds for one connection. The last message may exceed this
/// limit.
pub const LINK_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Maximum number of messages that a peer may send before earlier ones are acknowledged.
pub const CREDIT_FRAMES_MAX: u64 = 1024;

/// Maximum size in bytes of the messages that a peer may send before earlier ones are acknowledged.
pub const CREDIT_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Maximum number of unacknowledged messages in flight to one peer, if the transport may lose frames.
pub const IN_FLIGHT_FRAMES_LOSSY_MAX: u64 = 32;

/// Maximum number of messages that one link session keeps because they are unsent or unacknowledged.
pub const SESSION_MESSAGES_MAX: usize = 4096;

/// Maximum size in bytes of the messages that one link session keeps. The last message may exceed this limit.
pub const SESSION_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Maximum size in bytes of the messages that all link sessions of a process keep together. Above this limit, sessions
/// without a connection are dropped, the longest disconnected first. If no disconnected session is left, a session
/// accepts messages only up to the next multiple of [`SESSION_SHARE_BYTES`].
pub const SESSIONS_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Size in bytes of the messages that each link session may keep, even if all sessions together are over their limit.
pub const SESSION_SHARE_BYTES: usize = 64 * 1024;

/// Maximum number of connections whose peers have not proven their identity yet.
pub const HANDSHAKES_MAX: usize = 256;

/// Maximum time in ms for which an acknowledgement waits for a message that can carry it.
pub const ACK_DELAY_MS_MAX: u64 = 4;

/// Number of received messages after which an acknowledgement is sent without delay.
pub(crate) const ACK_DELAY_MESSAGES_MAX: u32 = 32;

/// Delay in ms before the first retransmission, if the transport may lose frames. Each further retransmission doubles
/// the delay.
pub const RETRANSMIT_MS_MIN: u64 = 200;

/// Maximum delay in ms before a retransmission.
pub const RETRANSMIT_MS_MAX: u64 = 10_000;

/// The configuration of a process's links.
#[derive(Clone, Debug)]
pub struct Config {
    /// The name of this process.
    pub name: NodeName,
    /// How long this process keeps its key.
    pub tenure: KeyTenure,
    /// The keys that may connect, and the names that they may use.
    pub admission: Admission,
    /// Maximum time in ms from the opening of a connection until both sides have proven their identity.
    pub handshake_ms_max: u64,
    /// Time in ms without a frame after which the peer is pinged.
    pub idle_ms_max: u64,
    /// Time in ms without a frame after which the connection is closed.
    pub silence_ms_max: u64,
    /// Time in ms for which a session is kept after its connection was lost.
    pub session_hold_ms_max: u64,
    /// Maximum number of link sessions, with and without a connection. At the limit, a new session replaces the session
    /// that has been disconnected longest.
    pub sessions_max: usize,
}

impl Config {
    /// The default configuration for a process of this name. Only its own user may connect.
    #[must_use]
    pub fn new(name: NodeName) -> Self {
        Self {
            name,
            tenure: KeyTenure::default(),
            admission: Admission::default(),
            handshake_ms_max: 5_000,
            idle_ms_max: 10_000,
            silence_ms_max: 30_000,
            session_hold_ms_max: 120_000,
            sessions_max: 1024,
        }
    }
}
