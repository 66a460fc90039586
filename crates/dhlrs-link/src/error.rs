//! The refusal of a message.

use crate::MESSAGE_BYTES_MAX;

/// A message was refused. No part of it was or will be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// There is no link session with this peer.
    #[error("no link session with this peer")]
    NoSession,
    /// The session's send queue is full. Wait for [`Writable`](crate::LinkOutput::Writable).
    #[error("the send queue of the link session is full")]
    Full,
    /// The message has this size in bytes, which exceeds [`MESSAGE_BYTES_MAX`]. Retrying cannot help.
    #[error("message too large: {0} bytes, limit {MESSAGE_BYTES_MAX}")]
    TooLarge(usize),
}
