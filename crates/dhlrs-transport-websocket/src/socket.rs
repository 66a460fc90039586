//! A WebSocket that one task reads while another writes.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Error, Message};

const DISCARD_BUFFER_BYTES: usize = 16 << 10;

/// One reader and one writer at a time; the lock is held for single polls, never across an await.
///
/// `futures_util`'s `split` is not used, because it hides the underlying stream. That stream must be shut down
/// explicitly, or a server's last message stays in the TLS buffers.
pub(crate) struct Socket<S> {
    stream: Mutex<WebSocketStream<S>>,
    // An item other than a frame that `try_frame` has read.
    held_back: Mutex<Option<Received>>,
}

type Received = Option<Result<Message, Error>>;

impl<S: AsyncRead + AsyncWrite + Unpin> Socket<S> {
    pub(crate) fn new(stream: WebSocketStream<S>) -> Self {
        Self {
            stream: Mutex::new(stream),
            held_back: Mutex::new(None),
        }
    }

    /// Returns the next frame if it has arrived.
    pub(crate) fn try_frame(&self) -> Option<Bytes> {
        let mut held_back = lock(&self.held_back);
        if held_back.is_some() {
            return None;
        }
        let mut cx = Context::from_waker(Waker::noop());
        match self.lock().poll_next_unpin(&mut cx) {
            Poll::Ready(Some(Ok(Message::Binary(frame)))) => Some(frame),
            Poll::Ready(other) => {
                *held_back = Some(other);
                None
            }
            Poll::Pending => None,
        }
    }

    /// Writes frames without waiting. Returns `None` if no frame was accepted, and `Some(false)` if data remains in the
    /// write buffer and must be flushed.
    pub(crate) fn try_write(&self, frames: &[Bytes]) -> Option<bool> {
        let mut stream = self.lock();
        let mut cx = Context::from_waker(Waker::noop());
        if !matches!(stream.poll_ready_unpin(&mut cx), Poll::Ready(Ok(()))) {
            return None;
        }
        // Errors can be ignored here, because they recur when the remaining data is flushed.
        let is_taken = |frame: &Bytes| {
            let message = Message::Binary(frame.clone());
            stream.start_send_unpin(message).is_ok()
        };
        let all = frames.iter().all(is_taken);
        Some(all && matches!(stream.poll_flush_unpin(&mut cx), Poll::Ready(Ok(()))))
    }

    /// Returns the next message, and sends any replies that the protocol requires. Dropping the future loses no
    /// message.
    pub(crate) async fn next(&self) -> Option<Result<Message, Error>> {
        if let Some(held_back) = lock(&self.held_back).take() {
            return held_back;
        }
        poll_fn(|cx| self.lock().poll_next_unpin(cx)).await
    }

    /// Puts `message` into the write buffer, and writes the buffer out when it is full.
    pub(crate) async fn feed(&self, message: Message) -> Result<(), Error> {
        let mut message = Some(message);
        poll_fn(|cx| {
            let mut stream = self.lock();
            ready!(stream.poll_ready_unpin(cx))?;
            Poll::Ready(
                message
                    .take()
                    .map_or(Ok(()), |message| stream.start_send_unpin(message)),
            )
        })
        .await
    }

    pub(crate) async fn flush(&self) -> Result<(), Error> {
        poll_fn(|cx| self.lock().poll_flush_unpin(cx)).await
    }

    /// Flushes all buffered data, and sends the close frame.
    pub(crate) async fn close(&self) -> Result<(), Error> {
        poll_fn(|cx| self.lock().poll_close_unpin(cx)).await
    }

    /// Flushes the lower layers, and shuts down this direction of the connection.
    pub(crate) async fn shut_down(&self) -> io::Result<()> {
        poll_fn(|cx| Pin::new(self.lock().get_mut()).poll_shutdown(cx)).await
    }

    /// Reads and discards bytes until the peer stops sending, or `bytes_max` is reached.
    pub(crate) async fn discard(&self, bytes_max: usize) -> io::Result<()> {
        let mut buffer = vec![0; DISCARD_BUFFER_BYTES];
        let mut left = bytes_max;
        while left > 0 {
            let mut room = ReadBuf::new(&mut buffer);
            poll_fn(|cx| Pin::new(self.lock().get_mut()).poll_read(cx, &mut room)).await?;
            if room.filled().is_empty() {
                return Ok(());
            }
            left = left.saturating_sub(room.filled().len());
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, WebSocketStream<S>> {
        lock(&self.stream)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
