//! The progress of transfers that take longer than a moment.

use dhlrs_clock::Time;

use crate::{LinkId, LinkOutput, Links, Peer};

/// The messages of one link session, in both directions.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Size in bytes of the messages that the peer has acknowledged.
    pub sent_bytes: u64,
    /// Size in bytes of the messages that have arrived.
    pub received_bytes: u64,
    /// Size in bytes of the messages that are unsent or unacknowledged.
    pub waiting_bytes: u64,
    /// Counts the signs that a long frame is advancing. It stands still on an idle link, and on a dead one.
    pub advances: u64,
    /// Whether there was such a sign since the last frame from the peer.
    pub is_within_frame: bool,
}

impl Links {
    /// Notes that the channel has moved bytes of a frame that is not whole yet. Call it about once a second while that lasts.
    /// It is a sign of life, and does not extend a handshake.
    #[doc(hidden)]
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
        // The sender's pings wait behind its frame, so it needs an answer that it has not asked for.
        if !connection.is_slow() {
            session.acknowledge_at(now.monotonic_ms);
            self.pump(now, link, outputs);
        }
    }

    /// The traffic with a peer. Without a link session, all counts are 0.
    #[doc(hidden)]
    #[must_use]
    pub fn traffic(&self, peer: &Peer) -> Traffic {
        self.sessions
            .get(peer)
            .map(|session| session.traffic())
            .unwrap_or_default()
    }
}
