//! Sends and receives the frames of one open channel, through bounded queues.

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use dhlrs_link::{FRAME_BYTES_MAX, LINK_FRAMES_MAX, LinkId, Medium};
use dhlrs_transport::{Channel, Received, TransportError, TransportErrorKind};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tracing::debug;

use crate::mailbox::command::Command;

/// The capacity of one connection's queue: the link's frame limit, plus room for its closing frames.
pub(crate) const CONNECTION_FRAMES_MAX: usize = LINK_FRAMES_MAX + 16;
/// The maximum bytes of received frames queued for the driver, across all connections.
pub(crate) const INBOUND_BYTES_MAX: usize = 8 * FRAME_BYTES_MAX;
/// The maximum number of received frames in one batch for the driver.
const READ_FRAMES_MAX: usize = 16;
/// The size at which a batch of received frames accepts no more frames.
const READ_BYTES_MAX: usize = 64 << 10;
/// A writer reports its progress after this many frames, even if more are queued.
const REPORT_FRAMES: usize = 16;
/// How long a connection that is being closed may take to send its last frames.
pub(crate) const DRAIN_MS_MAX: u64 = 2_000;

/// A frame outside the link protocol. From a client, it asks for heartbeats. From a node, it is one: the node is working
/// on something long. It bypasses the link, because the engine can send nothing during a long turn.
pub(crate) const HEARTBEAT: Bytes = Bytes::from_static(b"\0busy");

/// The send queue of a connection. Dropping it ends the connection: queued frames are still sent,
/// for up to [`DRAIN_MS_MAX`].
#[derive(Debug)]
pub(crate) struct Outbox {
    frames: mpsc::Sender<Bytes>,
    /// The number of frames that the channel has not accepted yet.
    waiting: Arc<AtomicUsize>,
    channel: Weak<dyn Channel>,
    // Dropping this signals a task that is blocked in the middle of a frame, and so is not polling the queue.
    _is_wanted: oneshot::Sender<()>,
}

/// The connection's end of an [`Outbox`].
#[derive(Debug)]
pub(crate) struct Outgoing {
    frames: mpsc::Receiver<Bytes>,
    waiting: Arc<AtomicUsize>,
    is_wanted: oneshot::Receiver<()>,
}

pub(crate) fn outbox(channel: &Arc<dyn Channel>) -> (Outbox, Outgoing) {
    let (frames, queue) = mpsc::channel(CONNECTION_FRAMES_MAX);
    let (wants, is_wanted) = oneshot::channel();
    let waiting = Arc::new(AtomicUsize::new(0));
    let outbox = Outbox {
        frames,
        waiting: waiting.clone(),
        channel: Arc::downgrade(channel),
        _is_wanted: wants,
    };
    let outgoing = Outgoing {
        frames: queue,
        waiting,
        is_wanted,
    };
    (outbox, outgoing)
}

impl Outbox {
    /// Returns a function that sends a [`HEARTBEAT`] from any thread, if its argument is set. It returns whether the
    /// connection is still open. `None`: the medium is too slow for heartbeats.
    pub(crate) fn heart(&self) -> Option<impl Fn(bool) -> bool + Send + use<>> {
        self.channel
            .upgrade()
            .filter(|channel| channel.medium() != Medium::Slow)?;
        let (frames, waiting, channel) = (
            self.frames.downgrade(),
            self.waiting.clone(),
            self.channel.clone(),
        );
        Some(move |beats: bool| {
            let (Some(frames), Some(channel)) = (frames.upgrade(), channel.upgrade()) else {
                return false;
            };
            // The queue needs a task, for which the runtime may have no free thread.
            if beats && waiting.load(Ordering::Acquire) == 0 && !channel.write_now(&[HEARTBEAT]) {
                waiting.fetch_add(1, Ordering::AcqRel);
                _ = frames.try_send(HEARTBEAT);
            }
            true
        })
    }

    /// Queues a frame, unless the connection has ended. Returns `false` if the queue is full.
    pub(crate) fn takes(&self, frame: Bytes) -> bool {
        self.waiting.fetch_add(1, Ordering::AcqRel);
        let taken = self.frames.try_send(frame);
        !matches!(taken, Err(mpsc::error::TrySendError::Full(_)))
    }

    /// Writes frames directly, bypassing the queue. Returns `false` if that is not possible now.
    pub(crate) fn writes(&self, frames: &[Bytes]) -> bool {
        let channel = self.channel.upgrade();
        let is_next = self.waiting.load(Ordering::Acquire) == 0;
        is_next && channel.is_some_and(|channel| channel.write_now(frames))
    }
}

/// Transfers frames until either side closes the channel, or until the outbox is dropped and its remaining frames are sent or
/// time out.
pub(crate) async fn run_connection(
    channel: Arc<dyn Channel>,
    link: LinkId,
    outgoing: Outgoing,
    commands: mpsc::Sender<Command>,
    inbound: Arc<Semaphore>,
) {
    let channel = channel.as_ref();
    let Outgoing {
        mut frames,
        waiting,
        is_wanted,
    } = outgoing;
    let mut overdue = pin!(async {
        // The sender never sends; it signals by being dropped.
        let _ = is_wanted.await;
        sleep(Duration::from_millis(DRAIN_MS_MAX)).await;
        let detail = format!(
            "{}: frames were still unsent after {DRAIN_MS_MAX} ms",
            channel.peer()
        );
        TransportError::new(TransportErrorKind::Unavailable, detail)
    });
    let ended = {
        let mut reading = pin!(read(channel, link, &commands, &inbound));
        tokio::select! {
            ended = &mut reading => ended,
            never = report_advances(channel, link, &commands) => match never {},
            written = write(channel, link, &mut frames, &waiting, &commands) => match written {
                Ok(()) => Ok(()),
                // The peer accepts no more frames, but its earlier frames may still be unread.
                Err(error) => {
                    let drain = Duration::from_millis(DRAIN_MS_MAX);
                    timeout(drain, &mut reading).await.unwrap_or(Err(error))
                }
            },
            // A peer that reads nothing would otherwise block us in the middle of a frame.
            error = &mut overdue => Err(error),
        }
    };
    let ended = match ended {
        // Do not race this with the reader. The reader stops as soon as the channel closes, which would cut off outgoing
        // frames, especially our goodbye.
        Ok(()) => tokio::select! {
            closed = channel.close(Duration::from_millis(DRAIN_MS_MAX)) => closed,
            error = &mut overdue => Err(error),
        },
        ended => ended,
    };
    match &ended {
        Ok(()) => debug!(%link, peer = channel.peer(), "connection closed"),
        Err(error) => debug!(%link, peer = channel.peer(), %error, "connection ended"),
    }
    let fault = ended
        .err()
        .filter(|error| error.kind() == TransportErrorKind::Malformed);
    let _ = commands.send(Command::Gone { link, fault }).await;
}

async fn report_advances(
    channel: &dyn Channel,
    link: LinkId,
    commands: &mpsc::Sender<Command>,
) -> Infallible {
    loop {
        channel.advanced().await;
        let _ = commands.send(Command::Advanced { link }).await;
    }
}

async fn read(
    channel: &dyn Channel,
    link: LinkId,
    commands: &mpsc::Sender<Command>,
    inbound: &Arc<Semaphore>,
) -> Result<(), TransportError> {
    loop {
        let Received::Frame(first) = channel.recv().await? else {
            // The link detects missing frames by itself.
            continue;
        };
        let mut bytes = first.len();
        let mut frames = vec![first];
        while frames.len() < READ_FRAMES_MAX
            && bytes < READ_BYTES_MAX
            && let Some(next) = channel.try_recv()
        {
            bytes += next.len();
            frames.push(next);
        }
        let room = bytes.clamp(1, INBOUND_BYTES_MAX);
        let room = u32::try_from(room).unwrap_or(u32::MAX);
        let Ok(permit) = inbound.clone().acquire_many_owned(room).await else {
            return pending().await;
        };
        if commands
            .send(Command::Frames {
                link,
                frames,
                permit,
            })
            .await
            .is_err()
        {
            // The node is stopping and no longer receives, but its final frames must still be sent.
            return pending().await;
        }
    }
}

async fn write(
    channel: &dyn Channel,
    link: LinkId,
    frames: &mut mpsc::Receiver<Bytes>,
    waiting: &AtomicUsize,
    commands: &mpsc::Sender<Command>,
) -> Result<(), TransportError> {
    while let Some(frame) = frames.recv().await {
        let mut next = Some(frame);
        let mut sent = 0;
        while let Some(frame) = next.take() {
            sent += usize::from(frame != HEARTBEAT);
            // A single frame needs no report: the link acknowledges the frames that arrive.
            drop(channel.send(frame).await?);
            waiting.fetch_sub(1, Ordering::AcqRel);
            if sent < REPORT_FRAMES {
                next = frames.try_recv().ok();
            }
        }
        // The remaining frames are sent even if the node is stopping.
        let _ = commands.send(Command::Sent { link, frames: sent }).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use async_trait::async_trait;
    use dhlrs_link::ChannelProperties;
    use dhlrs_transport::Receipt;
    use tokio::time::Instant;

    use super::*;

    /// A channel whose peer never reads, writes or disconnects.
    struct Stuck {
        capability: ChannelProperties,
        takes_frames: bool,
        is_dropped: Arc<AtomicBool>,
    }

    impl Drop for Stuck {
        fn drop(&mut self) {
            self.is_dropped.store(true, Ordering::SeqCst);
        }
    }

    #[async_trait]
    impl Channel for Stuck {
        fn capability(&self) -> &ChannelProperties {
            &self.capability
        }

        fn peer(&self) -> &str {
            "stuck"
        }

        async fn send(&self, _frame: Bytes) -> Result<Receipt, TransportError> {
            if self.takes_frames {
                return Ok(Receipt::known(Ok(())));
            }
            pending().await
        }

        async fn recv(&self) -> Result<Received, TransportError> {
            pending().await
        }

        async fn close(&self, _drain: Duration) -> Result<(), TransportError> {
            pending().await
        }
    }

    async fn is_let_go(takes_frames: bool) {
        let is_dropped = Arc::new(AtomicBool::new(false));
        let channel = Stuck {
            capability: ChannelProperties {
                frame_bytes_max: 500,
                ordered: true,
                reliable: true,
                acknowledged: false,
                replay: false,
                encrypted: false,
                point_to_point: true,
            },
            takes_frames,
            is_dropped: is_dropped.clone(),
        };
        let (commands, mut received) = mpsc::channel(8);
        let channel: Arc<dyn Channel> = Arc::new(channel);
        let (outbox, outgoing) = outbox(&channel);
        let link = LinkId::new(1);
        let inbound = Arc::new(Semaphore::new(1));
        let transfer = tokio::spawn(run_connection(channel, link, outgoing, commands, inbound));
        assert!(outbox.takes(Bytes::from_static(b"never read")));
        // The connection waits for as long as the link keeps it open.
        sleep(Duration::from_secs(600)).await;
        assert!(!transfer.is_finished());
        drop(outbox);
        let wished = Instant::now();
        assert!(transfer.await.is_ok());
        assert_eq!(wished.elapsed().as_millis(), u128::from(DRAIN_MS_MAX));
        assert!(is_dropped.load(Ordering::SeqCst));
        let mut last = None;
        while let Some(command) = received.recv().await {
            last = Some(command);
        }
        assert!(matches!(last, Some(Command::Gone { fault: None, .. })));
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_takes_no_frame_is_let_go() {
        is_let_go(false).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_does_not_confirm_the_end_is_let_go() {
        is_let_go(true).await;
    }
}
