//! Additional operations of transports whose peers share a radio medium.

use async_trait::async_trait;
use tokio::sync::mpsc;

use crate::TransportUrl;

/// See [`Transport::radio`](crate::Transport::radio).
#[doc(hidden)]
#[async_trait]
pub trait RadioTransport: Send + Sync {
    /// Waits, without sending anything, until connecting to `url` is worth retrying: the peer has announced itself, or
    /// the radio daemon is reachable again.
    async fn hears(&self, url: &TransportUrl);

    /// Makes the next listener at `url` include `card` in its announces. While that listener is accepting, announces
    /// from other nodes are delivered to the returned queue. They are dropped if the queue is full.
    fn join(&self, url: &TransportUrl, card: Vec<u8>) -> mpsc::Receiver<Announce>;

    fn airtime(&self) -> Airtime;
}

/// An announce from another listener. It is untrusted: any node can announce any card.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Announce {
    pub url: TransportUrl,
    pub card: Vec<u8>,
    /// Whether the listener has just started, so that its earlier links are dead.
    pub is_first: bool,
}

/// The radio traffic and budget of one transport, in bytes per hour.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Airtime {
    pub used_bytes: u64,
    /// The hourly budget in bytes; `None` if there is no limit.
    pub budget_bytes: Option<u64>,
    /// The minimum budget at which the current links can still transfer changes.
    pub needed_bytes: u64,
}
