//! The limits of a port.

use std::time::Duration;

/// The limits of a listener, and the time of an attempt on either side.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct PortLimits {
    /// Maximum number of open connections.
    pub connections_max: usize,
    /// Maximum number of handshakes under way. For one more, a peer that has said nothing for two seconds gives way: the
    /// oldest one of the address that has the most. If there is none, the new one waits until a handshake has ended.
    pub handshakes_max: usize,
    /// Maximum time of an attempt, from the name to the open channel.
    pub handshake_max: Duration,
}

impl PortLimits {
    /// 1,024 connections, 128 handshakes, and 10 s.
    pub const DEFAULT: Self = Self {
        connections_max: 1_024,
        handshakes_max: 128,
        handshake_max: Duration::from_secs(10),
    };

    /// Takes some more connections than the node takes links, so that the node can give the reason of a refusal.
    #[doc(hidden)]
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
