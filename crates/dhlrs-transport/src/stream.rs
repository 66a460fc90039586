//! A channel over a byte stream.

mod reader;
mod writer;

use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_link::{ChannelProperties, FRAME_BYTES_MAX, Medium};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

use crate::{Advance, Channel, Receipt, Received, TransportError, TransportErrorKind};
use reader::{Item, Reader};
use writer::Writer;

/// The special frame length that marks the end of the stream.
const END_MARK: u32 = u32::MAX;

/// Maximum time in ms for which a receiver waits until its answer to the peer's end mark is written. The answer is
/// queued behind all data that the peer has not read yet.
const END_REPLY_MS_MAX: u64 = 10_000;

/// An ordered and reliable [`Channel`] over any byte stream. The maximum frame size is 1 MiB.
///
/// ```
/// use bytes::Bytes;
/// use dhlrs_transport::{Channel, Medium, Received, StreamChannel, TransportError};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), TransportError> {
/// let (near, far) = tokio::io::duplex(4096);
/// let near = StreamChannel::new(near, "far", Medium::Local);
/// let far = StreamChannel::new(far, "near", Medium::Local);
///
/// near.send(Bytes::from_static(b"hello")).await?.await?;
/// assert_eq!(far.recv().await?, Received::Frame(Bytes::from_static(b"hello")));
/// # Ok(())
/// # }
/// ```
///
/// A frame is encoded as its length (`u32`, big-endian), followed by its bytes. The length `0xFFFFFFFF` is the end
/// mark: `close` sends it, and succeeds when the peer's mark arrives. A stream that ends without a mark counts as a
/// lost connection. A resolved receipt means that the frame has been written to the stream.
pub struct StreamChannel {
    peer: Arc<str>,
    medium: Medium,
    capability: ChannelProperties,
    /// Turns true when this side closes, so that a waiting receiver stops waiting and releases the reader.
    closing: watch::Sender<bool>,
    /// The reader, or the error that ended receiving.
    reader: Mutex<Result<Reader, TransportError>>,
    writer: Writer,
    advance: Arc<Advance>,
}

impl StreamChannel {
    /// Creates a channel over `stream`. This spawns a writer task, so it must be called within a runtime. `peer`
    /// identifies the other side in error messages.
    pub fn new(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
        peer: impl Into<String>,
        medium: Medium,
    ) -> Self {
        let peer: Arc<str> = peer.into().into();
        let (read, write) = tokio::io::split(stream);
        let advance = Arc::new(Advance::default());
        Self {
            medium,
            capability: ChannelProperties {
                frame_bytes_max: FRAME_BYTES_MAX,
                ordered: true,
                reliable: true,
                acknowledged: false,
                replay: false,
                encrypted: false,
                point_to_point: true,
            },
            closing: watch::Sender::new(false),
            reader: Mutex::new(Ok(Reader::new(
                Box::pin(read),
                Arc::clone(&peer),
                Arc::clone(&advance),
            ))),
            writer: Writer::spawn(Box::pin(write), Arc::clone(&peer)),
            peer,
            advance,
        }
    }

    /// Declares that no third party can read or change the stream, as with TLS from end to end.
    #[must_use]
    pub fn encrypted(mut self) -> Self {
        self.capability.encrypted = true;
        self
    }

    /// Keeps `guard`, such as a listener's connection permit, alive until the channel closes or is dropped.
    #[must_use]
    pub fn holding(self, guard: impl Any + Send) -> Self {
        self.writer.hold(Box::new(guard));
        self
    }

    /// Returns the channel's progress signal. A stream that knows when its sent bytes reach the peer can report that
    /// progress through the signal.
    #[doc(hidden)]
    pub fn advance(&self) -> Arc<Advance> {
        Arc::clone(&self.advance)
    }

    async fn receive(&self) -> Result<Bytes, TransportError> {
        let mut reader = self.reader.lock().await;
        let open = reader.as_mut().map_err(|why| why.clone())?;
        let (why, is_marked) = match open.next().await {
            Ok(Item::Frame(frame)) => return Ok(frame),
            Ok(Item::End) => (closed(&self.peer, "the peer closed the channel"), true),
            Err(why) => (why, false),
        };
        *reader = Err(why.clone());
        if is_marked {
            // The peer waits for our end mark, and the caller may drop this channel as soon as this returns.
            self.writer.finish();
            let limit = Duration::from_millis(END_REPLY_MS_MAX);
            let _ = timeout(limit, self.writer.finished()).await;
        } else {
            self.writer.abort();
        }
        Err(why)
    }

    /// Reads and discards frames until the peer's end mark arrives. A socket that is dropped with unread bytes resets
    /// the connection, and the reset may overtake frames that the peer has not read yet.
    async fn await_mark(&self) -> Result<(), TransportError> {
        let mut reader = self.reader.lock().await;
        let open = reader.as_mut().map_err(|why| why.clone())?;
        while let Item::Frame(_) = open.next().await? {}
        Ok(())
    }

    fn closed_here(&self) -> TransportError {
        closed(&self.peer, "this side has closed the channel")
    }
}

#[async_trait]
impl Channel for StreamChannel {
    fn capability(&self) -> &ChannelProperties {
        &self.capability
    }

    fn medium(&self) -> Medium {
        self.medium
    }

    fn peer(&self) -> &str {
        &self.peer
    }

    async fn send(&self, frame: Bytes) -> Result<Receipt, TransportError> {
        if frame.len() > FRAME_BYTES_MAX {
            return Err(TransportError::frame_too_large(
                frame.len(),
                FRAME_BYTES_MAX,
            ));
        }
        self.writer.send(frame).await
    }

    async fn recv(&self) -> Result<Received, TransportError> {
        let mut closing = self.closing.subscribe();
        tokio::select! {
            biased;
            _ = closing.wait_for(|closing| *closing) => Err(self.closed_here()),
            received = self.receive() => received.map(Received::Frame),
        }
    }

    async fn advanced(&self) {
        self.advance.wait().await;
    }

    fn try_recv(&self) -> Option<Bytes> {
        self.reader.try_lock().ok()?.as_mut().ok()?.buffered_frame()
    }

    fn write_now(&self, frames: &[Bytes]) -> bool {
        self.writer.write_now(frames)
    }

    async fn close(&self, drain: Duration) -> Result<(), TransportError> {
        self.writer.finish();
        self.closing.send_replace(true);
        let both = async { tokio::try_join!(self.await_mark(), self.writer.finished()).map(drop) };
        let outcome = timeout(drain, both).await.unwrap_or_else(|_| {
            let (peer, ms) = (&self.peer, drain.as_millis());
            let detail = format!("{peer}: frames were still unsent after {ms} ms");
            Err(TransportError::new(TransportErrorKind::Unavailable, detail))
        });
        self.writer.abort();
        // Only a receiver that is not polled holds the lock now, and waiting for it would hang.
        if let Ok(mut reader) = self.reader.try_lock() {
            *reader = Err(self.closed_here());
        }
        outcome
    }
}

impl fmt::Debug for StreamChannel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StreamChannel")
            .field("peer", &self.peer)
            .field("medium", &self.medium)
            .finish_non_exhaustive()
    }
}

fn closed(peer: &str, why: &str) -> TransportError {
    TransportError::new(TransportErrorKind::Closed, format!("{peer}: {why}"))
}

fn lost(peer: &str, cause: std::io::Error) -> TransportError {
    let detail = format!("{peer}: the connection was lost: {cause}");
    TransportError::caused_by(TransportErrorKind::Closed, detail, cause)
}
