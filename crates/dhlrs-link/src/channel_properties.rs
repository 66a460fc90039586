//! The properties that a channel guarantees.

use crate::FRAME_BYTES_MAX;

/// The properties that one channel of a transport guarantees. They are known once the channel is open, and do not
/// change. The link adds required properties that are missing.
///
/// Regardless of these properties, a channel never delivers a frame of an earlier channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelProperties {
    /// Maximum size of a frame in bytes.
    pub frame_bytes_max: usize,
    /// Frames arrive in the order in which they were accepted.
    pub ordered: bool,
    /// While the channel is open, no accepted frame is lost or duplicated, and a slow receiver applies backpressure to
    /// the sender.
    pub reliable: bool,
    /// A resolved receipt means that the frame survives the loss of the channel.
    pub acknowledged: bool,
    /// Frames sent while this side was offline can be received later.
    pub replay: bool,
    /// No third party can read or change a frame.
    pub encrypted: bool,
    /// The other end is a single peer, not a broker.
    pub point_to_point: bool,
}

impl ChannelProperties {
    /// Whether the link must retransmit messages, and drop those that arrive out of order. It acknowledges messages on every
    /// channel, because an acknowledgement by the transport does not mean that the peer's engine has received the message.
    pub(crate) const fn is_lossy(&self) -> bool {
        !(self.ordered && self.reliable)
    }

    /// Fails with a message that lists the required properties which the channel lacks, and which the link cannot add.
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut missing = Vec::new();
        if self.frame_bytes_max < FRAME_BYTES_MAX {
            let limit = self.frame_bytes_max;
            missing.push(format!("frames of {FRAME_BYTES_MAX} bytes (limit {limit})"));
        }
        if !self.point_to_point {
            missing.push("a channel for each peer".to_owned());
        }
        if missing.is_empty() {
            return Ok(());
        }
        let list = missing.join("; ");
        Err(format!("the transport lacks required properties: {list}"))
    }
}
