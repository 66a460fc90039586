//! The bounded queue of frames between a channel and the underlying connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use crate::{Receipt, TransportError, TransportErrorKind};

/// The default limit on queued frames in one direction of a channel.
pub const QUEUE_FRAMES_MAX: usize = 256;

/// The default limit on queued bytes in one direction of a channel.
pub const QUEUE_BYTES_MAX: usize = 4 << 20;

/// The capacity of a [`frame_queue`]. Senders wait while the queue is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueLimits {
    /// The maximum number of queued frames; at least one.
    pub frames_max: usize,
    /// The maximum total size of the queued frames in bytes. A larger frame is accepted once the queue is empty.
    pub bytes_max: usize,
}

impl Default for QueueLimits {
    fn default() -> Self {
        Self {
            frames_max: QUEUE_FRAMES_MAX,
            bytes_max: QUEUE_BYTES_MAX,
        }
    }
}

/// Creates a queue that is bounded by frame count and by bytes, and issues a receipt for each frame. The queue sits
/// between a channel's `send` and the task that writes to the wire.
pub fn frame_queue(limits: QueueLimits) -> (FrameSender, FrameReceiver) {
    let bytes_max = u32::try_from(limits.bytes_max.min(Semaphore::MAX_PERMITS))
        .unwrap_or(u32::MAX)
        .max(1);
    let (sender, receiver) = mpsc::channel(limits.frames_max.clamp(1, Semaphore::MAX_PERMITS));
    let (closing, closed) = watch::channel(false);
    let gap = Arc::new(Gap::default());
    (
        FrameSender {
            queue: sender,
            bytes: Arc::new(Semaphore::new(bytes_max as usize)),
            bytes_max,
            closing,
            gap: Arc::clone(&gap),
        },
        FrameReceiver {
            queue: receiver,
            closed,
            draining: false,
            gap,
            held_back: None,
        },
    )
}

/// The sending half of a [`frame_queue`]. Dropping it ends the queue like [`close`](Self::close).
#[derive(Debug)]
pub struct FrameSender {
    queue: mpsc::Sender<Entry>,
    bytes: Arc<Semaphore>,
    bytes_max: u32,
    closing: watch::Sender<bool>,
    gap: Arc<Gap>,
}

/// The receiving half of a [`frame_queue`]. Dropping it fails the receipts of the remaining frames.
#[derive(Debug)]
pub struct FrameReceiver {
    queue: mpsc::Receiver<Entry>,
    closed: watch::Receiver<bool>,
    draining: bool,
    gap: Arc<Gap>,
    // A frame that was held back while the gap before it was reported.
    held_back: Option<Entry>,
}

/// An item of a [`FrameReceiver`].
#[derive(Debug)]
pub enum Queued {
    /// A frame, and the handle through which the receiver must report its delivery.
    Frame(Bytes, Delivery),
    /// Frames were lost at this point in the queue. Consecutive losses may be reported as one gap.
    Gap,
}

/// Resolves the [`Receipt`] of one queued frame, and returns the frame's bytes to the queue's budget. If the `Delivery`
/// is dropped without a result, the receipt resolves as `Closed`.
#[derive(Debug)]
pub struct Delivery {
    receipt: oneshot::Sender<Result<(), TransportError>>,
    _budget: OwnedSemaphorePermit,
}

#[derive(Debug)]
struct Entry {
    frame: Bytes,
    gap_before: bool,
    delivery: Delivery,
}

#[derive(Debug, Default)]
struct Gap {
    open: AtomicBool,
    opened: Notify,
}

impl FrameSender {
    /// Waits for capacity, and enqueues `frame`. If the future is dropped before it completes, nothing is enqueued.
    ///
    /// # Errors
    ///
    /// `Closed` once either end has closed the queue.
    pub async fn send(&self, frame: Bytes) -> Result<Receipt, TransportError> {
        let budget = Arc::clone(&self.bytes)
            .acquire_many_owned(self.budget_of(&frame))
            .await
            .map_err(|_| queue_closed())?;
        let slot = self.queue.reserve().await.map_err(|_| queue_closed())?;
        let (entry, receipt) = self.entry(frame, budget);
        slot.send(entry);
        Ok(receipt)
    }

    /// Enqueues `frame` without waiting. Returns `None` if the queue is full.
    ///
    /// # Errors
    ///
    /// `Closed` once either end has closed the queue.
    pub fn try_send(&self, frame: Bytes) -> Result<Option<Receipt>, TransportError> {
        use tokio::sync::TryAcquireError;
        let needed = self.budget_of(&frame);
        let budget = match Arc::clone(&self.bytes).try_acquire_many_owned(needed) {
            Ok(budget) => budget,
            Err(TryAcquireError::NoPermits) => return Ok(None),
            Err(TryAcquireError::Closed) => return Err(queue_closed()),
        };
        let slot = match self.queue.try_reserve() {
            Ok(slot) => slot,
            Err(mpsc::error::TrySendError::Full(())) => return Ok(None),
            Err(mpsc::error::TrySendError::Closed(())) => return Err(queue_closed()),
        };
        let (entry, receipt) = self.entry(frame, budget);
        slot.send(entry);
        Ok(Some(receipt))
    }

    /// Notifies the receiver that frames are missing after the frames enqueued so far. Never waits.
    pub fn report_gap(&self) {
        self.gap.open.store(true, Ordering::Release);
        self.gap.opened.notify_one();
    }

    /// Closes the queue to new frames. The receiver still gets the frames that are already queued.
    pub fn close(&self) {
        self.bytes.close();
        self.closing.send_replace(true);
    }

    /// Returns whether the receiver has been dropped or has closed the queue.
    pub fn is_closed(&self) -> bool {
        self.queue.is_closed()
    }

    /// Returns whether every frame has been dequeued and its [`Delivery`] resolved.
    pub fn is_idle(&self) -> bool {
        self.bytes.available_permits() == self.bytes_max as usize
    }

    fn budget_of(&self, frame: &Bytes) -> u32 {
        // Each frame counts as at least one byte, so that the byte limit also bounds empty frames.
        u32::try_from(frame.len())
            .unwrap_or(u32::MAX)
            .clamp(1, self.bytes_max)
    }

    fn entry(&self, frame: Bytes, budget: OwnedSemaphorePermit) -> (Entry, Receipt) {
        let (sender, receipt) = Receipt::pending();
        let gap_before = self.gap.open.swap(false, Ordering::AcqRel);
        let delivery = Delivery {
            receipt: sender,
            _budget: budget,
        };
        (
            Entry {
                frame,
                gap_before,
                delivery,
            },
            receipt,
        )
    }
}

impl FrameReceiver {
    /// Waits for the next frame or gap. Returns `None` once the queue is closed and empty. Dropping the future loses
    /// nothing.
    pub async fn recv(&mut self) -> Option<Queued> {
        if let Some(entry) = self.held_back.take() {
            return Some(Queued::Frame(entry.frame, entry.delivery));
        }
        loop {
            match self.queue.try_recv() {
                Ok(entry) => return Some(self.open(entry)),
                Err(_) if self.gap.open.swap(false, Ordering::AcqRel) => return Some(Queued::Gap),
                Err(mpsc::error::TryRecvError::Disconnected) => return None,
                Err(mpsc::error::TryRecvError::Empty) => {}
            }
            tokio::select! {
                biased;
                // When the queue closes, loop once more, because a final gap may still need to be reported.
                entry = self.queue.recv() => if let Some(entry) = entry {
                    return Some(self.open(entry));
                },
                () = self.gap.opened.notified() => {}
                _ = self.closed.changed(), if !self.draining => {
                    self.draining = true;
                    self.queue.close();
                }
            }
        }
    }

    /// Returns the next frame or gap, if any, without waiting.
    pub fn try_recv(&mut self) -> Option<Queued> {
        if let Some(entry) = self.held_back.take() {
            return Some(Queued::Frame(entry.frame, entry.delivery));
        }
        match self.queue.try_recv() {
            Ok(entry) => Some(self.open(entry)),
            Err(_) => self
                .gap
                .open
                .swap(false, Ordering::AcqRel)
                .then_some(Queued::Gap),
        }
    }

    /// Closes the queue to new frames. Frames that are already queued can still be received.
    pub fn close(&mut self) {
        self.queue.close();
    }

    fn open(&mut self, entry: Entry) -> Queued {
        if entry.gap_before {
            self.held_back = Some(entry);
            return Queued::Gap;
        }
        Queued::Frame(entry.frame, entry.delivery)
    }
}

impl Delivery {
    /// Reports success: the frame has met the transport's delivery guarantee.
    pub fn done(self) {
        // The sender may have dropped the receipt.
        let _ = self.receipt.send(Ok(()));
    }

    /// Reports that the frame cannot be delivered.
    pub fn failed(self, error: TransportError) {
        let _ = self.receipt.send(Err(error));
    }
}

fn queue_closed() -> TransportError {
    TransportError::new(
        TransportErrorKind::Closed,
        "the channel accepts no more frames",
    )
}
