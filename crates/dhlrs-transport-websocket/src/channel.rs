//! One open WebSocket, at either end.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_link::{ChannelProperties, Medium};
use dhlrs_transport::{
    Advance, Channel, Delivery, FrameReceiver, FrameSender, Queued, Receipt, Received,
    TransportError, TransportErrorKind, frame_queue,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Mutex, Notify, OwnedSemaphorePermit, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

use crate::builder::Limits;
use crate::error::{channel_failed, close_frame, fault};
use crate::socket::Socket;

/// The maximum number of frames written in one batch. Their receipts resolve together.
const BATCH_FRAMES_MAX: usize = 64;

/// How long a receiver tries to acknowledge the peer's close frame, in milliseconds. The acknowledgement is queued
/// behind all data that the peer has not read yet.
const CLOSE_CONFIRM_MS_MAX: u64 = 10_000;

/// The timeout for sending a rejected peer the reason for the rejection, in milliseconds.
pub(crate) const CLOSE_REPLY_MS_MAX: u64 = 1_000;

/// The maximum number of bytes to read and discard while closing. A peer that is still writing reads nothing until it
/// has finished.
pub(crate) const DISCARDED_BYTES_MAX: usize = 4 << 20;

/// The size limit for writing directly from the sender's thread. Larger frames are queued, so that they do not delay
/// the sender.
const NOW_BYTES_MAX: usize = 64 << 10;

/// Up to this size a received frame is copied, because it would otherwise keep the whole read
/// buffer that it came in alive.
const COPIED_BYTES_MAX: usize = 4 << 10;

pub(crate) struct WebSocketChannel<S> {
    peer: Box<str>,
    medium: Medium,
    capability: ChannelProperties,
    // Turns true when this side closes, so that a waiting receiver stops waiting and releases the inbox. Dropped before
    // the outbox, because the writer uses this flag to determine whether the channel was closed or dropped.
    closing: watch::Sender<bool>,
    outbox: FrameSender,
    inbox: Mutex<Inbox<S>>,
    // Weak, so that the connection ends with its reader and its writer.
    socket: Weak<Socket<S>>,
    // Frames that were written without the queue, and are left in the buffer of the socket.
    rest: Arc<Rest>,
    writer: Writer,
    advance: Arc<Advance>,
    // Frees a connection slot of the listener when dropped.
    _place: Option<OwnedSemaphorePermit>,
}

#[derive(Default)]
struct Rest {
    is_there: AtomicBool,
    came: Notify,
}

enum Inbox<S> {
    Open(Arc<Socket<S>>),
    Ended(TransportError),
}

/// Why receiving has ended, and the close frame to send if the peer caused it.
struct End {
    why: TransportError,
    told: Option<CloseFrame>,
}

impl From<TransportError> for End {
    fn from(why: TransportError) -> Self {
        Self { why, told: None }
    }
}

impl<S> WebSocketChannel<S>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    pub(crate) fn new(
        socket: WebSocketStream<S>,
        advance: Arc<Advance>,
        peer: String,
        medium: Medium,
        encrypted: bool,
        limits: Limits,
        place: Option<OwnedSemaphorePermit>,
    ) -> Self {
        let (outbox, queue) = frame_queue(limits.queue);
        let socket = Arc::new(Socket::new(socket));
        let (closing, closed) = watch::channel(false);
        let rest = Arc::new(Rest::default());
        let work = write_out(
            Arc::clone(&socket),
            Arc::clone(&rest),
            queue,
            closed,
            peer.clone(),
        );
        let writer = Writer::spawn(work);
        let capability = ChannelProperties {
            frame_bytes_max: limits.frame_bytes_max,
            ordered: true,
            reliable: true,
            acknowledged: false,
            replay: false,
            encrypted,
            point_to_point: true,
        };
        Self {
            peer: peer.into(),
            medium,
            capability,
            closing,
            outbox,
            socket: Arc::downgrade(&socket),
            inbox: Mutex::new(Inbox::Open(socket)),
            rest,
            writer,
            advance,
            _place: place,
        }
    }

    async fn next(&self, socket: &Socket<S>) -> Result<Bytes, End> {
        loop {
            return match socket.next().await {
                Some(Ok(Message::Binary(frame))) => Ok(self.take(frame)),
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                Some(Ok(Message::Close(reason))) => {
                    // The peer waits for our half of the closing handshake, and the caller may drop the channel as soon
                    // as this returns.
                    let confirm = async {
                        while let Some(Ok(_)) = socket.next().await {}
                        socket.shut_down().await
                    };
                    let limit = Duration::from_millis(CLOSE_CONFIRM_MS_MAX);
                    let _ = timeout(limit, confirm).await;
                    Err(match reason.as_ref().map(|reason| reason.reason.as_str()) {
                        None | Some("") => self.closed("the peer closed the channel"),
                        Some(reason) => {
                            self.closed(&format!("the peer closed the channel: {reason:?}"))
                        }
                    }
                    .into())
                }
                Some(Ok(Message::Text(_) | Message::Frame(_))) => Err(End {
                    why: TransportError::new(
                        TransportErrorKind::Malformed,
                        format!(
                            "{}: the peer sent a text message; frames must be binary",
                            self.peer
                        ),
                    ),
                    told: Some(close_frame(CloseCode::Unsupported, "frames are binary")),
                }),
                Some(Err(err)) => Err(End {
                    told: fault(&err),
                    why: channel_failed(&self.peer, err),
                }),
                None => Err(self.closed("the peer has disconnected").into()),
            };
        }
    }

    // Sends the reason, and keeps reading until the peer has received it: a socket that is dropped with bytes unread
    // resets the connection, and the peer could then lose the reason.
    async fn turn_away(&self, socket: &Socket<S>, why: CloseFrame) {
        let refusal = async {
            socket.feed(Message::Close(Some(why))).await?;
            socket.flush().await?;
            socket.shut_down().await?;
            socket.discard(DISCARDED_BYTES_MAX).await?;
            Ok::<_, tokio_tungstenite::tungstenite::Error>(())
        };
        // Ignore the result: the peer may never read the reason.
        let _ = timeout(Duration::from_millis(CLOSE_REPLY_MS_MAX), refusal).await;
    }

    // Keeps reading until the peer confirms the end. A socket that is dropped with bytes unread resets the connection,
    // and the reset may overtake data that the peer has not read yet.
    async fn await_confirmation(&self) -> Result<(), TransportError> {
        let mut inbox = self.inbox.lock().await;
        let socket = match &*inbox {
            Inbox::Open(socket) => Arc::clone(socket),
            Inbox::Ended(why) => return Err(why.clone()),
        };
        let outcome = loop {
            match socket.next().await {
                Some(Ok(Message::Close(_))) => break Ok(()),
                Some(Ok(_)) => {}
                Some(Err(err)) => break Err(channel_failed(&self.peer, err)),
                None => break Err(self.closed("the peer has disconnected")),
            }
        };
        // All frames have arrived, so a failed shutdown does not matter.
        let _ = socket.shut_down().await;
        *inbox = Inbox::Ended(self.closed_here());
        outcome
    }

    fn take(&self, frame: Bytes) -> Bytes {
        self.advance.note_frame();
        kept(frame)
    }

    fn closed_here(&self) -> TransportError {
        self.closed("this side has closed the channel")
    }

    fn closed(&self, why: &str) -> TransportError {
        TransportError::new(TransportErrorKind::Closed, format!("{}: {why}", self.peer))
    }
}

#[async_trait]
impl<S> Channel for WebSocketChannel<S>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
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
        let limit = self.capability.frame_bytes_max;
        if frame.len() > limit {
            return Err(TransportError::frame_too_large(frame.len(), limit));
        }
        self.outbox.send(frame).await
    }

    async fn recv(&self) -> Result<Received, TransportError> {
        let mut closing = self.closing.subscribe();
        let receive = async {
            let mut inbox = self.inbox.lock().await;
            let socket = match &*inbox {
                Inbox::Open(socket) => Arc::clone(socket),
                Inbox::Ended(why) => return Err(why.clone()),
            };
            let End { why, told } = match self.next(&socket).await {
                Ok(frame) => return Ok(frame),
                Err(end) => end,
            };
            *inbox = Inbox::Ended(why.clone());
            if let Some(told) = told {
                self.turn_away(&socket, told).await;
            }
            self.outbox.close();
            Err(why)
        };
        tokio::select! {
            biased;
            _ = closing.wait_for(|closing| *closing) => Err(self.closed_here()),
            received = receive => received.map(Received::Frame),
        }
    }

    async fn advanced(&self) {
        self.advance.wait().await;
    }

    fn try_recv(&self) -> Option<Bytes> {
        let inbox = self.inbox.try_lock().ok()?;
        match &*inbox {
            Inbox::Open(socket) => socket.try_frame().map(|frame| self.take(frame)),
            Inbox::Ended(_) => None,
        }
    }

    fn write_now(&self, frames: &[Bytes]) -> bool {
        let bytes: usize = frames.iter().map(Bytes::len).sum();
        let is_next = self.outbox.is_idle() && !self.rest.is_there.load(Ordering::Acquire);
        let is_open = !self.outbox.is_closed() && !*self.closing.borrow();
        if !is_next || !is_open || bytes > NOW_BYTES_MAX.min(self.capability.frame_bytes_max) {
            return false;
        }
        let Some(socket) = self.socket.upgrade() else {
            return false;
        };
        match socket.try_write(frames) {
            Some(true) => true,
            Some(false) => {
                self.rest.is_there.store(true, Ordering::Release);
                self.rest.came.notify_one();
                true
            }
            None => false,
        }
    }

    async fn close(&self, drain: Duration) -> Result<(), TransportError> {
        self.outbox.close();
        self.closing.send_replace(true);
        let both = async {
            let (written, confirmed) =
                tokio::join!(self.writer.finish(), self.await_confirmation());
            // The peer's error is more informative than the write failure that it caused.
            confirmed.and(written)
        };
        let outcome = timeout(drain, both).await.unwrap_or_else(|_| {
            let ms = drain.as_millis();
            Err(TransportError::new(
                TransportErrorKind::Unavailable,
                format!("{}: frames were still unsent after {ms} ms", self.peer),
            ))
        });
        self.writer.abort();
        // If the lock is taken, its holder is a receiver that is not being polled. Waiting for the lock would hang.
        if let Ok(mut inbox) = self.inbox.try_lock() {
            *inbox = Inbox::Ended(self.closed_here());
        }
        outcome
    }
}

/// The task that writes queued frames to the socket. It stops when its channel is dropped.
struct Writer {
    task: Mutex<Option<JoinHandle<Result<(), TransportError>>>>,
    abort: tokio::task::AbortHandle,
}

impl Writer {
    fn spawn(work: impl Future<Output = Result<(), TransportError>> + Send + 'static) -> Self {
        let task = tokio::spawn(work);
        Self {
            abort: task.abort_handle(),
            task: Mutex::new(Some(task)),
        }
    }

    async fn finish(&self) -> Result<(), TransportError> {
        let mut task = self.task.lock().await;
        let Some(running) = task.as_mut() else {
            return Ok(());
        };
        let outcome = running.await;
        *task = None;
        outcome.unwrap_or_else(|err| {
            let detail = format!("the writer ended early: {err}");
            Err(TransportError::caused_by(
                TransportErrorKind::Closed,
                detail,
                err,
            ))
        })
    }

    fn abort(&self) {
        self.abort.abort();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.abort();
    }
}

/// Copies a short received frame, so that the frame does not keep the whole read buffer alive.
fn kept(frame: Bytes) -> Bytes {
    match frame.len() <= COPIED_BYTES_MAX {
        true => Bytes::copy_from_slice(&frame),
        false => frame,
    }
}

async fn write_out<S>(
    socket: Arc<Socket<S>>,
    rest: Arc<Rest>,
    mut queue: FrameReceiver,
    closed: watch::Receiver<bool>,
    peer: String,
) -> Result<(), TransportError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut written: Vec<Delivery> = Vec::with_capacity(BATCH_FRAMES_MAX);
    loop {
        let (mut next, flushes_rest) = tokio::select! {
            biased;
            () = rest.came.notified() => (None, true),
            first = queue.recv() => match first {
                None => break,
                first => (first, false),
            },
        };
        let mut outcome = Ok(());
        while let Some(Queued::Frame(frame, delivery)) = next.take() {
            written.push(delivery);
            outcome = socket.feed(Message::Binary(frame)).await;
            if outcome.is_err() || written.len() == BATCH_FRAMES_MAX {
                break;
            }
            next = queue.try_recv();
        }
        if outcome.is_ok() {
            outcome = socket.flush().await;
        }
        if let Err(err) = outcome {
            let err = channel_failed(&peer, err);
            for delivery in written.drain(..) {
                delivery.failed(err.clone());
            }
            return Err(err);
        }
        if flushes_rest {
            rest.is_there.store(false, Ordering::Release);
        }
        written.drain(..).for_each(Delivery::done);
    }
    if closed.has_changed().is_err() {
        // The channel was dropped. Send no close frame: the peer would treat it as confirmation that all its frames
        // were received.
        return Ok(());
    }
    socket
        .close()
        .await
        .map_err(|err| channel_failed(&peer, err))
}
