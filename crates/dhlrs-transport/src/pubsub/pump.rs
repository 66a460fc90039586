//! The task that moves the bytes of one channel between its pipe and a mailbox.

use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use dhlrs_link::Medium;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::{Notify, oneshot};
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::Mailbox;
use super::datagram::{DATA_BYTES_MAX, Datagram, Id};
use super::flow::{End, Flow};
use crate::{StreamChannel, TransportError};

/// The timeout in ms for sending the remaining bytes of a dropped channel. The same timeout then applies to sending
/// `Reset`.
const LINGER_MS_MAX: u64 = 2_000;

/// The state of a stream, shared by its pump and by the task that reads the mailbox.
#[derive(Debug, Default)]
pub(super) struct Stream {
    flow: Mutex<Flow>,
    /// Notified when there may be room to send.
    room: Notify,
    /// Notified when bytes or the end have arrived.
    arrival: Notify,
    /// Notified when `Taken` is due.
    taken: Notify,
}

/// This side's mailbox, and the address of the peer's mailbox.
pub(super) struct Route {
    pub(super) mailbox: Arc<dyn Mailbox>,
    /// The address of the peer's mailbox.
    pub(super) address: String,
    pub(super) id: Id,
}

impl Stream {
    pub(super) fn receive(&self, datagram: Datagram) {
        let is_data = matches!(datagram, Datagram::Data { .. });
        self.flow().receive(datagram);
        self.arrival.notify_one();
        if !is_data {
            self.room.notify_one();
        }
    }

    /// Ends the stream after the bytes that have arrived, because the mailbox has ended.
    pub(super) fn lose(&self) {
        self.flow().end(End::Lost);
        self.arrival.notify_one();
    }

    fn flow(&self) -> MutexGuard<'_, Flow> {
        self.flow.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Route {
    pub(super) async fn publish(&self, datagram: &Datagram) -> Result<(), TransportError> {
        let bytes = datagram.encode(self.id);
        self.mailbox.publish(&self.address, bytes).await
    }
}

/// Creates a channel, and a future that must be polled to drive the channel. The future completes soon after the
/// channel or the stream ends.
pub(super) fn channel(
    stream: Arc<Stream>,
    route: Route,
    peer: String,
) -> (StreamChannel, impl Future<Output = ()> + Send + 'static) {
    let (near, far) = tokio::io::duplex(DATA_BYTES_MAX);
    let (guard, dropped) = oneshot::channel::<()>();
    let channel = StreamChannel::new(near, peer.clone(), Medium::Network).holding(guard);
    let pump = async move {
        let (reader, writer) = tokio::io::split(far);
        let overdue = async {
            let _ = dropped.await;
            sleep(Duration::from_millis(LINGER_MS_MAX)).await;
        };
        let outcome = tokio::select! {
            sent = send(&stream, &route, reader) => sent,
            () = pass_on(&stream, writer) => Ok(()),
            reported = report(&stream, &route) => reported,
            () = overdue => Ok(()),
        };
        let end = stream.flow().ended();
        match (outcome, end) {
            (_, Some(End::Reset | End::Lost)) => return,
            (Err(error), _) => return warn!(%error, "{peer}: the connection has ended"),
            (_, Some(End::Broken)) => {
                warn!("{peer}: the connection has ended: the broker lost or duplicated a datagram");
            }
            (Ok(()), None) => {}
        }
        // If the `Reset` is lost, the peer's link detects the closed channel through its pings.
        let limit = Duration::from_millis(LINGER_MS_MAX);
        let _ = timeout(limit, route.publish(&Datagram::Reset)).await;
    };
    (channel, pump)
}

/// Publishes the bytes that the channel writes, until the channel is dropped.
async fn send(
    stream: &Stream,
    route: &Route,
    mut pipe: ReadHalf<DuplexStream>,
) -> Result<(), TransportError> {
    let mut buffer = BytesMut::new();
    loop {
        let room_bytes = stream.flow().room_bytes();
        if room_bytes == 0 {
            stream.room.notified().await;
            continue;
        }
        buffer.reserve(room_bytes);
        let mut room = (&mut buffer).limit(room_bytes);
        if !matches!(pipe.read_buf(&mut room).await, Ok(1..)) {
            return Ok(());
        }
        let data = stream.flow().send(buffer.split().freeze());
        route.publish(&data).await?;
    }
}

/// Passes the bytes that arrive to the channel, until the stream has ended.
async fn pass_on(stream: &Stream, mut pipe: WriteHalf<DuplexStream>) {
    loop {
        let (bytes, end) = {
            let mut flow = stream.flow();
            (flow.arrived(), flow.ended())
        };
        if bytes.is_empty() {
            if end.is_some() {
                return;
            }
            stream.arrival.notified().await;
            continue;
        }
        if pipe.write_all(&bytes).await.is_err() {
            // The channel was dropped. Keep the pump running, because its last bytes may not have been sent yet.
            return pending().await;
        }
        if stream.flow().passed(bytes.len()) {
            stream.taken.notify_one();
        }
    }
}

/// Publishes `Taken`. This runs separately from the reader, because the broker's response may be queued behind a whole
/// window of data.
async fn report(stream: &Stream, route: &Route) -> Result<(), TransportError> {
    loop {
        stream.taken.notified().await;
        let taken = stream.flow().report();
        if let Some(taken) = taken {
            route.publish(&taken).await?;
        }
    }
}
