//! An in-memory pub/sub broker with fault injection, for tests.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;

use crate::{
    Channel, FrameReceiver, FrameSender, Listener, Mailbox, PubSub, QueueLimits, Queued, Transport,
    TransportError, TransportErrorKind, TransportUrl, connect_over, frame_queue, listen_over,
};

const SCHEME: &str = "memory+pubsub";

/// The limits of one mailbox's receive queue. Further datagrams are lost, as with a real broker.
const INBOX: QueueLimits = QueueLimits {
    frames_max: 1 << 16,
    bytes_max: 64 << 20,
};

/// An in-memory broker that links nodes at `memory+pubsub://ANY/REALM/NAME`, as NATS does. Clones share the same
/// broker.
///
/// It is deterministic: faults are injected by method calls.
#[derive(Clone, Debug, Default)]
pub struct MemoryPubSub {
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    subscribers: Vec<Subscriber>,
    is_stopped: bool,
    /// How often the broker has been stopped. Each stop closes all open mailboxes.
    stops: u64,
    /// The number of upcoming datagrams to drop.
    losses: usize,
    /// The number of upcoming datagrams to deliver twice.
    repeats: usize,
}

#[derive(Debug)]
struct Subscriber {
    address: String,
    inbox: FrameSender,
    is_deaf: bool,
}

impl MemoryPubSub {
    /// Creates a running broker without subscribers.
    pub fn new() -> Self {
        Self::default()
    }

    /// Closes every mailbox, and refuses new mailboxes until [`start`](Self::start).
    pub fn stop(&self) {
        let mut state = self.state();
        state.is_stopped = true;
        state.stops += 1;
        state.subscribers.clear();
    }

    /// Restarts the broker, so that it accepts new mailboxes again.
    pub fn start(&self) {
        self.state().is_stopped = false;
    }

    /// Loses the next `datagrams` that are published.
    pub fn lose(&self, datagrams: usize) {
        self.state().losses = datagrams;
    }

    /// Delivers each of the next `datagrams` twice.
    pub fn repeat(&self, datagrams: usize) {
        self.state().repeats = datagrams;
    }

    /// Silently stops delivering to all currently open mailboxes.
    pub fn forget_subscribers(&self) {
        for subscriber in &mut self.state().subscribers {
            subscriber.is_deaf = true;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[async_trait]
impl Transport for MemoryPubSub {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        connect_over(self, url).await
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        listen_over(Arc::new(self.clone()), url).await
    }
}

#[async_trait]
impl PubSub for MemoryPubSub {
    async fn open(
        &self,
        url: &TransportUrl,
        address: &str,
    ) -> Result<Box<dyn Mailbox>, TransportError> {
        if url.scheme() != SCHEME {
            let detail = format!("{url}: this transport supports {SCHEME}:// only");
            return Err(TransportError::new(TransportErrorKind::BadUrl, detail));
        }
        let mut state = self.state();
        if state.is_stopped {
            let detail = format!("{url}: the broker is stopped");
            return Err(TransportError::new(TransportErrorKind::Unavailable, detail));
        }
        let (inbox, datagrams) = frame_queue(INBOX);
        state.subscribers.retain(|other| !other.inbox.is_closed());
        state.subscribers.push(Subscriber {
            address: address.to_owned(),
            inbox,
            is_deaf: false,
        });
        Ok(Box::new(MemoryMailbox {
            broker: self.clone(),
            stops: state.stops,
            datagrams: datagrams.into(),
        }))
    }
}

struct MemoryMailbox {
    broker: MemoryPubSub,
    /// The broker's number of stops when this mailbox was opened.
    stops: u64,
    datagrams: tokio::sync::Mutex<FrameReceiver>,
}

#[async_trait]
impl Mailbox for MemoryMailbox {
    async fn publish(&self, address: &str, datagram: Bytes) -> Result<(), TransportError> {
        let mut state = self.broker.state();
        if state.stops != self.stops {
            return Err(lost());
        }
        let copies = match (state.losses, state.repeats) {
            (0, 0) => 1,
            (0, _) => {
                state.repeats -= 1;
                2
            }
            _ => {
                state.losses -= 1;
                0
            }
        };
        let subscribers = state.subscribers.iter();
        for subscriber in subscribers.filter(|one| one.address == address && !one.is_deaf) {
            for _ in 0..copies {
                let _ = subscriber.inbox.try_send(datagram.clone());
            }
        }
        Ok(())
    }

    async fn recv(&self) -> Result<Bytes, TransportError> {
        match self.datagrams.lock().await.recv().await {
            Some(Queued::Frame(datagram, _)) => Ok(datagram),
            _ => Err(lost()),
        }
    }
}

fn lost() -> TransportError {
    TransportError::new(TransportErrorKind::Closed, "the broker was stopped")
}
