//! The connection limits of a TCP listener.

use std::time::Duration;

/// The limits of a listener, and the timeout for incoming and outgoing connection attempts.
#[derive(Clone, Copy, Debug)]
pub struct PortLimits {
    /// Maximum number of open connections.
    pub connections_max: usize,
    /// The maximum number of pending handshakes. At the limit, a peer that has been silent for two seconds is evicted:
    /// the oldest from the address with the most handshakes. If no peer can be evicted, the new connection waits until
    /// a handshake ends.
    pub handshakes_max: usize,
    /// The timeout for a connection attempt, from name resolution until the channel is open.
    pub handshake_max: Duration,
}

impl PortLimits {
    /// 1,024 connections, 128 handshakes, and 10 s.
    pub const DEFAULT: Self = Self {
        connections_max: 1_024,
        handshakes_max: 128,
        handshake_max: Duration::from_secs(10),
    };

    /// Sets the connection limit slightly above the node's link limit, so that the node can tell excess peers why they
    /// are refused.
    pub fn fit(&mut self, links: Option<usize>) {
        if let Some(links) = links {
            self.connections_max = links.saturating_add(self.handshakes_max);
        }
    }
}

impl Default for PortLimits {
    fn default() -> Self {
        Self::DEFAULT
    }
}
