//! The requirements on a channel, and the properties that a link adds to it.

use crate::config::FRAME_OVERHEAD_BYTES;
use crate::{ChannelProperties, MESSAGE_BYTES_MAX, MissingError};

/// The requirements that higher layers place on one hop. Every link also delivers each message once and in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirements {
    /// Size in bytes of the longest message.
    pub message_bytes_max: usize,
    /// Whether the channel must be encrypted, so that no third party can read or change a message. The link's own encryption
    /// does not count.
    pub encrypted: bool,
}

impl Default for Requirements {
    fn default() -> Self {
        Self {
            message_bytes_max: MESSAGE_BYTES_MAX,
            encrypted: false,
        }
    }
}

/// The properties that a link adds to a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Additions {
    /// Sequence numbers and cumulative acknowledgements. Unacknowledged messages are sent again on the next channel.
    pub acknowledgement: bool,
    /// Messages that are not acknowledged in time are sent again on the same channel.
    pub retransmission: bool,
    /// Messages that arrive out of order are dropped until the sender resends them in order.
    pub order: bool,
}

/// A required property that a channel lacks and that the link cannot add.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    /// Frames that are long enough for the longest message. The link does not fragment messages.
    FrameBytes {
        /// Size in bytes of a frame with the longest message.
        needed: usize,
        /// Maximum size in bytes of the channel's frames.
        frame_bytes_max: usize,
    },
    /// Encryption.
    Encryption,
    /// A single peer at the other end. The link does not share a channel between peers.
    PointToPoint,
}

impl Requirements {
    /// Compares the requirements with a channel's capability. Returns the properties that the link must add.
    ///
    /// # Errors
    ///
    /// [`MissingError`] lists all required properties that the channel lacks and the link cannot add.
    pub fn compare(&self, capability: &ChannelProperties) -> Result<Additions, MissingError> {
        let mut missing = Vec::new();
        let needed = self.message_bytes_max.saturating_add(FRAME_OVERHEAD_BYTES);
        if capability.frame_bytes_max < needed {
            missing.push(Missing::FrameBytes {
                needed,
                frame_bytes_max: capability.frame_bytes_max,
            });
        }
        if self.encrypted && !capability.encrypted {
            missing.push(Missing::Encryption);
        }
        if !capability.point_to_point {
            missing.push(Missing::PointToPoint);
        }
        if !missing.is_empty() {
            return Err(MissingError::new(missing));
        }
        let in_turn = capability.ordered && capability.reliable;
        Ok(Additions {
            // An acknowledgement by the transport does not mean that the peer's engine has received the message.
            acknowledgement: true,
            retransmission: !in_turn,
            order: !in_turn,
        })
    }
}
