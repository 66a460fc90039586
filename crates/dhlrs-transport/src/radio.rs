//! The further abilities of a transport whose peers share the air.

use async_trait::async_trait;
use tokio::sync::mpsc;

use crate::TransportUrl;

/// See [`Transport::radio`](crate::Transport::radio).
#[doc(hidden)]
#[async_trait]
pub trait RadioTransport: Send + Sync {
    /// Waits until an attempt to reach `url` has become promising: the peer has announced, or the daemon is back. It sends
    /// nothing.
    async fn hears(&self, url: &TransportUrl);

    /// Lets the next listener at `url` announce `card`, and report the announces of others while it accepts. Announces that
    /// find the queue full are dropped.
    fn join(&self, url: &TransportUrl, card: Vec<u8>) -> mpsc::Receiver<Announce>;

    fn airtime(&self) -> Airtime;
}

/// The announce of another listener. Anybody can announce any card.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Announce {
    pub url: TransportUrl,
    pub card: Vec<u8>,
    /// Whether the listener has just started, so that its earlier links are dead.
    pub is_first: bool,
}

/// The bytes of one transport on the air, for an hour.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Airtime {
    pub used_bytes: u64,
    /// `None`: there is no limit.
    pub budget_bytes: Option<u64>,
    /// The least budget with which the present links carry changes.
    pub needed_bytes: u64,
}
