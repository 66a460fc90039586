//! The sending half of a [`StreamChannel`](super::StreamChannel).

use std::any::Any;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use tokio::io::AsyncWrite;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use super::{END_MARK, closed, lost};
use crate::{
    FrameReceiver, FrameSender, QueueLimits, Queued, Receipt, TransportError, frame_queue,
};

/// The batch size in bytes at which no more frames are added to a write.
const BATCH_BYTES_MAX: usize = 64 << 10;

/// The queue of frames, and the task that writes them. Dropping it ends the task.
pub(super) struct Writer {
    queue: FrameSender,
    shared: Arc<Shared>,
    /// The writer task's result, set when the task finishes without being aborted.
    outcome: watch::Receiver<Option<Result<(), TransportError>>>,
    task: AbortHandle,
}

struct Shared {
    peer: Arc<str>,
    /// The lock is held for single polls, never across an await.
    sink: Mutex<Sink>,
    /// Notified when `write_now` has left bytes in the sink.
    rest: Notify,
}

struct Sink {
    /// The write half of the stream; `None` after an abort.
    stream: Option<Pin<Box<dyn AsyncWrite + Send>>>,
    guard: Option<Box<dyn Any + Send>>,
    /// Encoded frames. The buffer is emptied only when all its bytes have been written and flushed.
    bytes: Vec<u8>,
    written_bytes: usize,
    /// Whether the end mark follows the last queued frame. A dropped channel sends no end mark, because the peer would
    /// treat the mark as confirmation that all of its own frames were received.
    is_finishing: bool,
}

impl Writer {
    pub(super) fn spawn(stream: Pin<Box<dyn AsyncWrite + Send>>, peer: Arc<str>) -> Self {
        let (queue, frames) = frame_queue(QueueLimits::default());
        let shared = Arc::new(Shared {
            peer,
            sink: Mutex::new(Sink {
                stream: Some(stream),
                guard: None,
                bytes: Vec::new(),
                written_bytes: 0,
                is_finishing: false,
            }),
            rest: Notify::new(),
        });
        let (report, outcome) = watch::channel(None);
        let for_task = Arc::clone(&shared);
        let task = tokio::spawn(async move {
            report.send_replace(Some(for_task.write_out(frames).await));
        });
        Self {
            queue,
            shared,
            outcome,
            task: task.abort_handle(),
        }
    }

    pub(super) fn hold(&self, guard: Box<dyn Any + Send>) {
        self.shared.sink().guard = Some(guard);
    }

    pub(super) async fn send(&self, frame: Bytes) -> Result<Receipt, TransportError> {
        self.queue.send(frame).await
    }

    /// Writes short frames in the caller's thread, if no earlier frame waits.
    pub(super) fn write_now(&self, frames: &[Bytes]) -> bool {
        let bytes: usize = frames.iter().map(Bytes::len).sum();
        if bytes > BATCH_BYTES_MAX || !self.queue.is_idle() || self.queue.is_closed() {
            return false;
        }
        let mut sink = self.shared.sink();
        // If the sink contains bytes, the writer task is waiting on the stream. Polling the stream here would replace
        // the task's waker.
        if sink.is_finishing || sink.stream.is_none() || !sink.bytes.is_empty() {
            return false;
        }
        frames.iter().for_each(|frame| sink.put(frame));
        let drained = sink.poll_drain(&mut Context::from_waker(Waker::noop()));
        if !matches!(drained, Poll::Ready(Ok(()))) {
            // Let the writer task finish the write. If the write failed, the task gets the same error and reports it.
            self.shared.rest.notify_one();
        }
        true
    }

    /// Stops accepting frames. The queued frames are written, followed by the end mark.
    pub(super) fn finish(&self) {
        self.shared.sink().is_finishing = true;
        self.queue.close();
    }

    /// Waits until the end mark is written.
    pub(super) async fn finished(&self) -> Result<(), TransportError> {
        let mut outcome = self.outcome.clone();
        let outcome = outcome.wait_for(Option::is_some).await;
        let outcome = outcome.ok().and_then(|outcome| outcome.clone());
        outcome.unwrap_or_else(|| Err(closed(&self.shared.peer, "the connection was lost")))
    }

    /// Drops the queued frames, this half of the stream, and the guard.
    pub(super) fn abort(&self) {
        self.queue.close();
        self.task.abort();
        let mut sink = self.shared.sink();
        sink.stream = None;
        sink.guard = None;
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.abort();
    }
}

impl Shared {
    async fn write_out(&self, mut frames: FrameReceiver) -> Result<(), TransportError> {
        let mut deliveries = Vec::new();
        loop {
            let mut next = tokio::select! {
                biased;
                () = self.rest.notified() => None,
                first = frames.recv() => match first {
                    None => break,
                    first => first,
                },
            };
            while let Some(Queued::Frame(frame, delivery)) = next.take() {
                deliveries.push(delivery);
                let mut sink = self.sink();
                sink.put(&frame);
                if sink.bytes.len() < BATCH_BYTES_MAX {
                    next = frames.try_recv();
                }
            }
            // After an error the deliveries are dropped, which resolves their receipts as `Closed`.
            self.drain().await?;
            deliveries.drain(..).for_each(|delivery| delivery.done());
        }
        {
            let mut sink = self.sink();
            if sink.is_finishing {
                sink.bytes.extend(END_MARK.to_be_bytes());
            }
        }
        self.drain().await
    }

    async fn drain(&self) -> Result<(), TransportError> {
        let drained = poll_fn(|cx| self.sink().poll_drain(cx)).await;
        drained.map_err(|cause| lost(&self.peer, cause))
    }

    fn sink(&self) -> MutexGuard<'_, Sink> {
        self.sink.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Sink {
    fn put(&mut self, frame: &[u8]) {
        // The channel has checked that the length fits.
        self.bytes.extend((frame.len() as u32).to_be_bytes());
        self.bytes.extend_from_slice(frame);
    }

    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let stream = self.stream.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        if self.bytes.is_empty() {
            return Poll::Ready(Ok(()));
        }
        while let Some(rest @ [_, ..]) = self.bytes.get(self.written_bytes..) {
            match ready!(stream.as_mut().poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => self.written_bytes += bytes,
            }
        }
        ready!(stream.as_mut().poll_flush(cx))?;
        self.written_bytes = 0;
        self.bytes.clear();
        // Shrink the buffer, so that an idle channel does not retain memory for its largest frame.
        self.bytes.shrink_to(4 * BATCH_BYTES_MAX);
        Poll::Ready(Ok(()))
    }
}
