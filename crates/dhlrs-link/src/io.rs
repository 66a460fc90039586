//! The inputs and outputs of [`Links`](crate::Links).

use std::sync::Arc;

use bytes::Bytes;
use dhlrs_identity::PublicKey;

use crate::{ChannelProperties, Ending, LinkId, Medium, Peer};

/// The side that opened a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Side {
    /// This process opened the connection.
    Connected {
        /// The keys of which the peer must have one. Empty: any key.
        keys: Vec<PublicKey>,
        /// The peer that answered at this address last time, whose session may be resumed. `None`: there is no session
        /// to resume.
        last: Option<Arc<Peer>>,
    },
    /// The peer opened the connection.
    Accepted {
        /// Whether the peer is a process of this user, at a listener that only this machine can reach.
        open: bool,
    },
}

impl Side {
    /// The first connection to an address, where a peer with any key may answer.
    #[must_use]
    pub const fn connected() -> Self {
        Self::Connected {
            keys: Vec::new(),
            last: None,
        }
    }
}

/// An event that the driver reports to [`Links`](crate::Links).
#[derive(Clone, Debug)]
pub enum LinkInput {
    /// A channel is open. Its connection is encrypted, unless both sides report [`Medium::Local`].
    Opened {
        /// A new number for the connection.
        link: LinkId,
        /// The properties that the channel guarantees.
        capability: ChannelProperties,
        /// The side that opened the channel.
        side: Side,
        /// The medium over which the channel runs.
        medium: Medium,
    },
    /// A frame has arrived.
    Frame {
        /// The connection.
        link: LinkId,
        /// The complete frame.
        bytes: Bytes,
    },
    /// Frames have left the driver's queue.
    Sent {
        /// The connection to which the queue belongs.
        link: LinkId,
        /// Number of frames that were sent, starting with the oldest queued frame.
        frames: usize,
    },
    /// A channel is closed or lost.
    Closed {
        /// The connection.
        link: LinkId,
    },
    /// The time returned by [`Links::deadline`](crate::Links::deadline) has been reached. Early and extra ticks are
    /// harmless.
    Tick,
}

/// An instruction to the driver, or an event for the layers above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkOutput {
    /// Put a frame into the driver's queue, and report [`LinkInput::Sent`] when it has left the queue.
    Send {
        /// The connection to which the queue belongs.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// Close the channel once its queue is empty.
    Close {
        /// The connection.
        link: LinkId,
    },
    /// A connection is established. Emitted once per connection, before the connection's messages.
    Up {
        /// The connection.
        link: LinkId,
        /// The peer at the other end.
        peer: Arc<Peer>,
        /// The peer's wall clock at its greeting, in ms.
        clock_ms: u64,
        /// Whether the connection resumes the session of an earlier connection. `false`: the session is new.
        resumed: bool,
    },
    /// A message has arrived. Each message is delivered once, and in order.
    Message {
        /// The sender.
        peer: Arc<Peer>,
        /// The message.
        message: Bytes,
    },
    /// A connection has ended. Emitted once for each opened connection.
    Down {
        /// The connection.
        link: LinkId,
        /// The peer at the other end. `None`: it had not proven its identity yet. After
        /// [`WrongKey`](crate::EndingKind::WrongKey), it is the identity that the peer has claimed.
        peer: Option<Arc<Peer>>,
        /// Whether [`Up`](Self::Up) was emitted for this connection.
        was_up: bool,
        /// How and why the connection ended.
        ending: Ending,
    },
    /// A link session has ended. All messages that it kept are dropped.
    SessionLost {
        /// The peer at the other end.
        peer: Arc<Peer>,
        /// Number of messages that were sent and not acknowledged. The peer may or may not have received them.
        unknown_messages: u64,
        /// Number of messages that were never sent.
        unsent_messages: u64,
    },
    /// A session that refused a message as [`Full`](crate::SendError::Full) has room again.
    Writable {
        /// The peer at the other end.
        peer: Arc<Peer>,
    },
}
