//! The progress of long-running transfers.

use dhlrs_clock::Time;

use crate::{LinkId, LinkOutput, Links, Peer};

/// Traffic counters of one link session, in both directions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Size in bytes of the messages that the peer has acknowledged.
    pub sent_bytes: u64,
    /// Size in bytes of the messages that have arrived.
    pub received_bytes: u64,
    /// Size in bytes of the messages that are unsent or unacknowledged.
    pub waiting_bytes: u64,
    /// Counts the progress reports for partly transferred frames. The count does not increase on an idle or dead link.
    pub advances: u64,
    /// Whether progress on a partial frame was reported since the last complete frame from the peer.
    pub is_within_frame: bool,
}

impl Links {
    /// Records that the channel has transferred part of a frame. Call this about once a second during the transfer. The
    /// progress shows that the peer is alive, but does not extend the handshake timeout.
    pub fn advanced(&mut self, now: Time, link: LinkId, outputs: &mut Vec<LinkOutput>) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let Some(session) = connection
            .peer()
            .and_then(|peer| self.sessions.get_mut(peer))
        else {
            return;
        };
        connection.heard_ms = now.monotonic_ms;
        session.note_advance();
        // The sender's pings are queued behind its long frame, so send it an unsolicited answer.
        if !connection.is_slow() {
            session.acknowledge_at(now.monotonic_ms);
            self.pump(now, link, outputs);
        }
    }

    /// Monotonic time in ms of the last sign of life of a peer. `None`: the peer is not connected.
    #[must_use]
    pub fn heard_ms(&self, peer: &Peer) -> Option<u64> {
        Some(self.connections.get(&self.link(peer)?)?.heard_ms)
    }

    /// Pings a peer, if it is connected.
    pub fn ping(&mut self, now: Time, peer: &Peer, outputs: &mut Vec<LinkOutput>) {
        if let Some(link) = self.link(peer) {
            self.ask(now, link, outputs);
        }
    }

    /// The traffic with a peer. Without a link session, all counts are 0.
    #[must_use]
    pub fn traffic(&self, peer: &Peer) -> Traffic {
        self.sessions
            .get(peer)
            .map(|session| session.traffic())
            .unwrap_or_default()
    }
}
