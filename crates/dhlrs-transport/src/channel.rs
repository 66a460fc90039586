//! An open connection to one peer.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_link::{ChannelProperties, Medium};

use crate::{Receipt, TransportError};

/// An open connection to one peer, which carries frames in both directions.
///
/// All methods may be called concurrently from several tasks. Dropping the channel ends it immediately: frames that
/// were accepted but not yet sent are lost, their receipts resolve as `Closed`, and no task is left behind.
#[async_trait]
pub trait Channel: Send + Sync {
    /// Returns the guarantees of this channel. They never change after the channel is opened.
    fn capability(&self) -> &ChannelProperties;

    /// Returns the medium that this channel uses. Report [`Medium::Local`] only if the peer is a process of this user: a node
    /// trusts such a peer, and the link is not encrypted if both ends report it.
    fn medium(&self) -> Medium {
        Medium::Network
    }

    /// Returns the peer's transport address, for logs. The address is not an authenticated identity.
    fn peer(&self) -> &str;

    /// Queues `frame` for sending. Waits while the bounded queue is full, so a slow peer causes back-pressure. Frames
    /// from one task are queued in call order. If the future is dropped before it completes, nothing is sent.
    ///
    /// # Errors
    ///
    /// After `FrameTooLarge`, the channel is still usable. Any other error means that the channel is closed.
    async fn send(&self, frame: Bytes) -> Result<Receipt, TransportError>;

    /// Waits for the next item. Dropping the future loses nothing. One caller is served at a time.
    ///
    /// Some channels detect a lost peer only while a `recv` call is pending.
    ///
    /// # Errors
    ///
    /// Any error means that the channel is closed. The kind is `Closed` if the peer closed the channel or was lost, and
    /// `Malformed` if the peer violated the framing. Frames that the peer sent before it closed are received first.
    async fn recv(&self) -> Result<Received, TransportError>;

    /// Waits for progress on a partly transferred frame. Progress is reported at most once a second. Without this
    /// signal, a link closes if one frame takes 30 s. Some channels report progress only while a `recv` call is
    /// pending.
    async fn advanced(&self) {
        std::future::pending().await
    }

    /// Returns a frame that has already arrived, without waiting. On `None`, call [`recv`](Self::recv) for the next
    /// item.
    fn try_recv(&self) -> Option<Bytes> {
        None
    }

    /// Writes frames on the caller's thread, without waiting. This is the fastest way to send a few short frames.
    /// Returns `false` if no frame was accepted, for example because earlier frames are still queued. In that case, use
    /// [`send`](Self::send).
    fn write_now(&self, frames: &[Bytes]) -> bool {
        let _ = frames;
        false
    }

    /// Stops accepting frames, sends the queued frames, and closes the channel. Frames that arrive meanwhile are
    /// dropped. `drain` is the timeout.
    ///
    /// # Errors
    ///
    /// Fails if not all queued frames were sent: with `Unavailable` if `drain` elapsed, or with `Closed` if the channel
    /// ended for another reason. In both cases, the channel is closed.
    async fn close(&self, drain: Duration) -> Result<(), TransportError>;
}

/// An item that a [`Channel`] receives.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Received {
    /// One frame, as it was sent.
    Frame(Bytes),
    /// The transport lost frames at this point in the sequence, and continues with later frames. Several losses may be
    /// reported as one gap. Only channels that are not `reliable` report gaps.
    Gap,
}
