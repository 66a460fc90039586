//! Errors: missing properties of a channel, and refused messages.

use core::fmt;

use bytes::Bytes;

use crate::{MESSAGE_BYTES_MAX, Missing};

/// A channel lacks required properties that the link cannot add.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct MissingError {
    list: Vec<Missing>,
}

impl MissingError {
    pub(crate) fn new(list: Vec<Missing>) -> Self {
        Self { list }
    }

    /// The missing properties, at least one.
    #[must_use]
    pub fn list(&self) -> &[Missing] {
        &self.list
    }
}

impl fmt::Display for MissingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the transport lacks required properties: ")?;
        for (at, missing) in self.list.iter().enumerate() {
            if at > 0 {
                f.write_str("; ")?;
            }
            match missing {
                Missing::FrameBytes {
                    needed,
                    frame_bytes_max,
                } => {
                    write!(f, "frames of {needed} bytes (limit {frame_bytes_max})")?;
                }
                Missing::Encryption => f.write_str("encryption")?,
                Missing::PointToPoint => f.write_str("a channel for each peer")?,
            }
        }
        Ok(())
    }
}

/// The reason why a message was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendErrorKind {
    /// There is no link session with this peer.
    NoSession,
    /// The session's send queue is full. Wait for [`Writable`](crate::LinkOutput::Writable).
    Full,
    /// The message is longer than [`MESSAGE_BYTES_MAX`]. Retrying cannot help.
    TooLarge,
}

/// A message was refused. No part of it was or will be sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct SendError {
    kind: SendErrorKind,
    message: Bytes,
}

impl SendError {
    pub(crate) const fn new(kind: SendErrorKind, message: Bytes) -> Self {
        Self { kind, message }
    }

    /// Returns the reason, from which the caller can decide how to react.
    #[must_use]
    pub const fn kind(&self) -> SendErrorKind {
        self.kind
    }

    /// Returns the refused message.
    #[must_use]
    pub fn into_message(self) -> Bytes {
        self.message
    }
}

impl fmt::Display for SendError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            SendErrorKind::NoSession => f.write_str("no link session with this peer"),
            SendErrorKind::Full => f.write_str("the send queue of the link session is full"),
            SendErrorKind::TooLarge => {
                write!(
                    f,
                    "message too large: {} bytes, limit {MESSAGE_BYTES_MAX}",
                    self.message.len()
                )
            }
        }
    }
}
