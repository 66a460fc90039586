//! The state machine with all connections and sessions of a process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use dhlrs_clock::Time;
use dhlrs_identity::{Signer, Verifier};

use crate::connection::{Connection, Phase, handshake_ms_max};
use crate::frame;
use crate::handshake::Handshake;
use crate::session::Session;
use crate::version;
use crate::{
    Approach, ChannelProperties, Config, Counters, Ending, EndingKind, HANDSHAKES_MAX, KeyTenure,
    LinkId, LinkInput, LinkOutput, MESSAGE_BYTES_MAX, Medium, Party, Peer, SESSIONS_BYTES_MAX,
    SendError, Side,
};

/// All links of one process: connections, and the sessions that survive them.
///
/// A state machine without IO. [`handle`](Self::handle) takes an input and appends the resulting outputs, in order.
/// Data from a peer can neither cause a panic nor exceed the limits. A connection holds up to
/// [`LINK_FRAMES_MAX`](crate::LINK_FRAMES_MAX) unsent frames. A session holds up to
/// [`SESSION_BYTES_MAX`](crate::SESSION_BYTES_MAX) of outgoing messages, and does not buffer received messages.
pub struct Links {
    pub(crate) config: Config,
    pub(crate) signer: Arc<dyn Signer>,
    pub(crate) verifier: Arc<dyn Verifier>,
    pub(crate) us: Peer,
    pub(crate) incarnation: [u8; 16],
    pub(crate) entropy: [u8; 32],
    /// Number of nonces and secrets that were derived from the entropy.
    pub(crate) nonces: u64,
    /// The maximum number of connected sessions per key.
    pub(crate) key_sessions_max: usize,

    pub(crate) connections: BTreeMap<LinkId, Connection>,
    // Invariant: each name has at most one session. A session's link is the established connection with its peer.
    pub(crate) sessions: BTreeMap<Arc<Peer>, Session>,
    pub(crate) names: BTreeMap<dhlrs_path::NodeName, Arc<Peer>>,
    timers: BTreeSet<(u64, Timer)>,
    pub(crate) counters: Counters,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Connection(LinkId),
    Session(Arc<Peer>),
}

impl Links {
    /// Creates the state of a process without links.
    ///
    /// `entropy` must come from a secure random source and must never be reused. Nonces, the secrets of encrypted
    /// connections and the incarnation of this process are derived from `entropy`.
    #[must_use]
    pub fn new(
        config: Config,
        signer: Arc<dyn Signer>,
        verifier: Arc<dyn Verifier>,
        entropy: [u8; 32],
    ) -> Self {
        let us = Peer {
            key: signer.public_key(),
            name: config.name.clone(),
        };
        let mut incarnation = [0; 16];
        blake3::Hasher::new_derive_key("dhlrs link 1 incarnation")
            .update(&entropy)
            .finalize_xof()
            .fill(&mut incarnation);
        version::mark(&mut incarnation);
        Self {
            config,
            signer,
            verifier,
            us,
            incarnation,
            entropy,
            nonces: 0,
            key_sessions_max: usize::MAX,

            connections: BTreeMap::new(),
            sessions: BTreeMap::new(),
            names: BTreeMap::new(),
            timers: BTreeSet::new(),
            counters: Counters::default(),
        }
    }

    /// Returns the bytes that distinguish one run of a peer's process from the next. `None`: there is no session with
    /// the peer.
    #[must_use]
    pub fn incarnation_of(&self, peer: &Peer) -> Option<[u8; 16]> {
        Some(*self.sessions.get(peer)?.peer_incarnation())
    }

    /// Handles one input and appends the resulting outputs. Costs O(log n) in links and sessions, plus the cost of sent
    /// frames.
    ///
    /// Queue the frames of all [`LinkOutput::Send`] before you answer another output with [`send`](Self::send).
    /// Otherwise the new frame overtakes the earlier frames.
    ///
    /// Ignores inputs for connections that have ended, because the driver may learn of the end later.
    pub fn handle(&mut self, now: Time, input: LinkInput, outputs: &mut Vec<LinkOutput>) {
        match input {
            LinkInput::Opened {
                link,
                capability,
                side,
                medium,
            } => self.opened(now, link, &capability, side, medium, outputs),
            LinkInput::Frame { link, bytes } => self.frame(now, link, bytes, outputs),
            LinkInput::Sent { link, frames } => {
                if let Some(connection) = self.connections.get_mut(&link) {
                    connection.outbox.sent(frames);
                    self.pump(now, link, outputs);
                }
            }
            LinkInput::Closed { link } => {
                let ending = Ending {
                    by: Party::Peer,
                    kind: EndingKind::Lost,
                    message: "the connection was lost".into(),
                };
                self.over(now, link, None, ending, outputs);
            }
            LinkInput::Tick => self.tick(now, outputs),
        }
    }

    /// Treats the peer of this outgoing connection as [`Approach::Unknown`], because no operator has configured its
    /// address. Call this before the first frame.
    pub fn require_admission(&mut self, link: LinkId) {
        if let Some(connection) = self.connections.get_mut(&link) {
            connection.is_unsolicited = true;
        }
    }

    /// Sets the maximum number of sessions. A single key cannot use all sessions: a tenth is left for other keys.
    pub const fn limit_sessions(&mut self, sessions: usize) {
        (self.config.sessions_max, self.key_sessions_max) = (sessions, sessions - sessions / 10);
    }

    /// The maximum number of sessions.
    #[must_use]
    pub const fn sessions_max(&self) -> usize {
        self.config.sessions_max
    }

    /// Refuses the peer of a connection unless the access file lists the peer's key. Call this before the first frame.
    pub fn require_listing(&mut self, link: LinkId) {
        if let Some(connection) = self.connections.get_mut(&link) {
            connection.needs_listing = true;
        }
    }

    /// Ends the connection and the session with a peer, so that the peer receives none of the queued messages.
    pub fn dismiss(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        kind: EndingKind,
        message: &str,
        outputs: &mut Vec<LinkOutput>,
    ) {
        if let Some(link) = self.link(peer) {
            self.end(now, link, kind, message, outputs);
        }
        self.lose_session(peer, outputs);
    }

    /// Whether an established connection is encrypted. `None`: the connection is not established, or has ended.
    #[must_use]
    pub fn is_sealed(&self, link: LinkId) -> Option<bool> {
        let connection = self.connections.get(&link)?;
        connection.peer().map(|_| connection.outbox.is_sealed())
    }

    /// The medium of the connection to a peer. `None`: there is no connection.
    #[must_use]
    pub fn medium(&self, peer: &Peer) -> Option<Medium> {
        let link = self.sessions.get(peer)?.link()?;
        Some(self.connections.get(&link)?.medium)
    }

    /// Queues a message. Messages are sent in order, and resent after a lost connection, until the peer has
    /// acknowledged them or the session is lost.
    ///
    /// # Errors
    ///
    /// Fails if there is no session, the session is full, or the message is too large.
    pub fn send(
        &mut self,
        now: Time,
        peer: &Peer,
        message: Bytes,
        outputs: &mut Vec<LinkOutput>,
    ) -> Result<(), SendError> {
        let begins_a_share = self
            .sessions
            .get(peer)
            .is_some_and(|session| session.begins_a_share(&message));
        let has_room = !begins_a_share || self.make_room_for_messages(peer, outputs);
        let Some(session) = self.sessions.get_mut(peer) else {
            return Err(SendError::NoSession);
        };
        if message.len() > MESSAGE_BYTES_MAX {
            return Err(SendError::TooLarge(message.len()));
        }
        if !has_room {
            return Err(session.refuse());
        }
        session.push(&message)?;
        if let Some(link) = session.link() {
            self.pump(now, link, outputs);
        }
        Ok(())
    }

    /// Grants no more credit to the peer. The peer may still use the credit that it has, and then has to wait.
    pub fn hold(&mut self, peer: &Peer) {
        if let Some(session) = self.sessions.get_mut(peer) {
            session.hold();
        }
    }

    /// Grants credit to the peer again after [`hold`](Self::hold).
    pub fn release(&mut self, now: Time, peer: &Peer, outputs: &mut Vec<LinkOutput>) {
        let Some(session) = self.sessions.get_mut(peer) else {
            return;
        };
        session.release(now.monotonic_ms);
        if let Some(link) = session.link() {
            self.pump(now, link, outputs);
        }
    }

    /// Ends a connection and tells the peer the reason. [`EndingKind::Done`] and [`EndingKind::Violation`] end the session
    /// too.
    pub fn end(
        &mut self,
        now: Time,
        link: LinkId,
        kind: EndingKind,
        message: &str,
        outputs: &mut Vec<LinkOutput>,
    ) {
        self.end_as(now, link, None, kind, message, outputs);
    }

    /// Ends all connections and sessions, because this process is stopping.
    pub fn shut_down(&mut self, now: Time, outputs: &mut Vec<LinkOutput>) {
        let links: Vec<LinkId> = self.connections.keys().copied().collect();
        for link in links {
            self.end(
                now,
                link,
                EndingKind::Done,
                "the process is shutting down",
                outputs,
            );
        }
        let peers: Vec<Arc<Peer>> = self.sessions.keys().cloned().collect();
        for peer in peers {
            self.lose_session(&peer, outputs);
        }
    }

    /// Monotonic time in ms at which [`LinkInput::Tick`] is due. `None`: no tick is due.
    #[must_use]
    pub fn deadline(&self) -> Option<u64> {
        self.timers.first().map(|(at_ms, _)| *at_ms)
    }

    /// Number of messages to this peer that it has not acknowledged, including unsent ones.
    #[must_use]
    pub fn unacknowledged(&self, peer: &Peer) -> usize {
        self.sessions.get(peer).map_or(0, Session::unacknowledged)
    }

    /// The established connection with this peer. `None`: the peer is not connected.
    #[must_use]
    pub fn link(&self, peer: &Peer) -> Option<LinkId> {
        self.sessions.get(peer).and_then(Session::link)
    }

    /// How the peer of a connection was met. [`Approach::Unknown`] if the connection has ended.
    #[must_use]
    pub fn approach(&self, link: LinkId) -> Approach {
        let connection = self.connections.get(&link);
        connection.map_or(Approach::Unknown, Connection::approach)
    }

    /// How long a peer keeps its key. `None`: there is no session with the peer.
    #[must_use]
    pub fn tenure_of(&self, peer: &Peer) -> Option<KeyTenure> {
        Some(self.sessions.get(peer)?.peer_tenure)
    }

    /// The peers with a link session, in order. Some may have no connection at the moment.
    pub fn peers(&self) -> impl Iterator<Item = &Arc<Peer>> {
        self.sessions.keys()
    }

    /// The counters of connections and errors since the start.
    #[must_use]
    pub const fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Returns the list of admitted keys and names, which can be changed at any time. Changes do not affect established
    /// connections.
    pub const fn admission_mut(&mut self) -> &mut crate::Admission {
        &mut self.config.admission
    }

    fn opened(
        &mut self,
        now: Time,
        link: LinkId,
        capability: &ChannelProperties,
        side: Side,
        medium: Medium,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let handshakes = self
            .connections
            .values()
            .filter(|c| matches!(c.phase, Phase::Handshake(_)))
            .count();
        let refusal = match capability.check() {
            Err(message) => Some((EndingKind::Missing, message)),
            Ok(()) if handshakes >= HANDSHAKES_MAX => Some((
                EndingKind::Busy,
                format!("too many handshakes are in progress: limit {HANDSHAKES_MAX}"),
            )),
            Ok(()) => None,
        };
        if let Some((kind, message)) = refusal {
            self.counters.refused += 1;
            outputs.push(LinkOutput::Send {
                link,
                frame: frame::bye(kind, &message),
            });
            outputs.push(LinkOutput::Close { link });
            let ending = Ending {
                by: Party::Us,
                kind,
                message: message.into(),
            };
            outputs.push(LinkOutput::Down {
                link,
                peer: None,
                was_up: false,
                ending,
            });
            return;
        }
        let now_ms = now.monotonic_ms;
        let handshake = Handshake::new(now_ms + handshake_ms_max(&self.config, medium));
        let is_lossy = capability.is_lossy();
        let connection = Connection::new(link, side, medium, is_lossy, handshake, now_ms);
        self.connections.insert(link, connection);
        self.greet_first(now, link, outputs);
        self.arm(link);
    }

    fn tick(&mut self, now: Time, outputs: &mut Vec<LinkOutput>) {
        // Collect the timers first: handling a timer may set that timer again for the same time.
        let due: Vec<(u64, Timer)> = self
            .timers
            .iter()
            .take_while(|(at_ms, _)| *at_ms <= now.monotonic_ms)
            .cloned()
            .collect();
        for entry in due {
            self.timers.remove(&entry);
            match entry.1 {
                Timer::Connection(link) => {
                    if let Some(connection) = self.connections.get_mut(&link) {
                        connection.armed_ms = None;
                        self.connection_due(now, link, outputs);
                    }
                }
                Timer::Session(peer) => self.session_due(now, &peer, outputs),
            }
        }
    }

    fn session_due(&mut self, now: Time, peer: &Arc<Peer>, outputs: &mut Vec<LinkOutput>) {
        let Some(session) = self
            .sessions
            .get(peer)
            .filter(|session| session.link().is_none())
        else {
            return;
        };
        let until_ms = session.detached_ms() + self.config.session_hold_ms_max;
        if until_ms <= now.monotonic_ms {
            self.lose_session(peer, outputs);
        } else {
            self.timers.insert((until_ms, Timer::Session(peer.clone())));
        }
    }

    /// Sends the messages and acknowledgements that this link's session may send now, and sets the timer.
    pub(crate) fn pump(&mut self, now: Time, link: LinkId, outputs: &mut Vec<LinkOutput>) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        if let Some(peer) = connection.peer().cloned()
            && let Some(session) = self.sessions.get_mut(&peer)
        {
            session.pump(
                now.monotonic_ms,
                &mut connection.outbox,
                &mut self.counters,
                outputs,
            );
            if session.becomes_writable() {
                outputs.push(LinkOutput::Writable { peer });
            }
        }
        self.arm(link);
    }

    /// Reschedules the timer of a connection if the connection now has an earlier deadline.
    pub(crate) fn arm(&mut self, link: LinkId) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        let session_ms = connection
            .peer()
            .and_then(|peer| self.sessions.get(peer))
            .and_then(|session| session.deadline_ms(&connection.outbox));
        let own_ms = connection.deadline_ms(&self.config);
        let at_ms = session_ms.map_or(own_ms, |session_ms| session_ms.min(own_ms));
        if connection.armed_ms.unwrap_or(u64::MAX) <= at_ms {
            return;
        }
        if let Some(armed_ms) = connection.armed_ms.replace(at_ms) {
            self.timers.remove(&(armed_ms, Timer::Connection(link)));
        }
        self.timers.insert((at_ms, Timer::Connection(link)));
    }

    /// Ends a connection from this side. Pass `peer` if the peer is known but the connection was never established.
    pub(crate) fn end_as(
        &mut self,
        now: Time,
        link: LinkId,
        peer: Option<Arc<Peer>>,
        kind: EndingKind,
        message: &str,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.get_mut(&link) else {
            return;
        };
        connection.outbox.put(frame::bye(kind, message), outputs);
        outputs.push(LinkOutput::Close { link });
        let ending = Ending {
            by: Party::Us,
            kind,
            message: message.into(),
        };
        self.over(now, link, peer, ending, outputs);
    }

    /// Removes a connection that has ended. Pass `peer` if the peer is known but the connection was never established.
    pub(crate) fn over(
        &mut self,
        now: Time,
        link: LinkId,
        peer: Option<Arc<Peer>>,
        ending: Ending,
        outputs: &mut Vec<LinkOutput>,
    ) {
        let Some(connection) = self.connections.remove(&link) else {
            return;
        };
        if let Some(armed_ms) = connection.armed_ms {
            self.timers.remove(&(armed_ms, Timer::Connection(link)));
        }
        let ends_session = ending.kind.ends_session();
        let up = connection.peer().cloned();
        if up.is_none() {
            self.counters.refused += 1;
        }
        let was_up = up.is_some();
        outputs.push(LinkOutput::Down {
            link,
            peer: up.clone().or(peer),
            was_up,
            ending,
        });
        let Some(peer) = up else { return };
        let Some(session) = self
            .sessions
            .get_mut(&peer)
            .filter(|s| s.link() == Some(link))
        else {
            return;
        };
        session.detach(now.monotonic_ms);
        if ends_session {
            self.lose_session(&peer, outputs);
        } else {
            let until_ms = now.monotonic_ms + self.config.session_hold_ms_max;
            self.timers.insert((until_ms, Timer::Session(peer)));
        }
    }

    /// Makes room for another [`SESSION_SHARE_BYTES`](crate::SESSION_SHARE_BYTES) of messages to `peer`, by dropping
    /// sessions without a connection. Returns `false` if that is not enough. Called once per share, so that most
    /// messages need no sum over all sessions.
    fn make_room_for_messages(&mut self, peer: &Peer, outputs: &mut Vec<LinkOutput>) -> bool {
        let mut kept: usize = self.sessions.values().map(Session::queue_bytes).sum();
        while kept >= SESSIONS_BYTES_MAX {
            let spared = self
                .sessions
                .iter()
                .filter(|(other, session)| session.link().is_none() && ***other != *peer)
                .filter(|(_, session)| session.queue_bytes() > 0)
                .min_by_key(|(_, session)| session.detached_ms())
                .map(|(other, session)| (other.clone(), session.queue_bytes()));
            let Some((other, bytes)) = spared else {
                return false;
            };
            self.lose_session(&other, outputs);
            kept -= bytes;
        }
        true
    }

    pub(crate) fn lose_session(&mut self, peer: &Arc<Peer>, outputs: &mut Vec<LinkOutput>) {
        let Some(session) = self.sessions.remove(peer) else {
            return;
        };
        self.names.remove(&peer.name);
        let until_ms = session.detached_ms() + self.config.session_hold_ms_max;
        self.timers
            .remove(&(until_ms, Timer::Session(peer.clone())));
        let (unknown_messages, unsent_messages) =
            (session.unknown_messages(), session.unsent_messages());
        outputs.push(LinkOutput::SessionLost {
            peer: peer.clone(),
            unknown_messages,
            unsent_messages,
        });
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};

    use super::*;
    use crate::{SESSION_BYTES_MAX, SESSION_SHARE_BYTES};

    const REALM: [u8; 32] = [7; 32];

    fn peer(number: usize) -> Arc<Peer> {
        Arc::new(Peer {
            key: PublicKey::from_bytes([1; 32]),
            name: format!("m/{number:04}").parse().unwrap(),
        })
    }

    fn links() -> Links {
        let signer = KeyedHashSigner::new(REALM, PublicKey::from_bytes([2; 32]));
        let verifier = KeyedHashVerifier::new(REALM);
        let config = Config::new("m/own".parse().unwrap());
        Links::new(config, Arc::new(signer), Arc::new(verifier), [3; 32])
    }

    fn kept(links: &Links) -> usize {
        links.sessions.values().map(Session::queue_bytes).sum()
    }

    #[test]
    fn all_sessions_together_keep_no_more_than_their_limit() {
        let mut links = links();
        let now = Time {
            wall_ms: 0,
            monotonic_ms: 0,
        };
        let peers = 1 + SESSIONS_BYTES_MAX / SESSION_BYTES_MAX * 2;
        for number in 0..peers {
            let mut session = Session::new([0; 16], [0; 16], KeyTenure::Lasting);
            session.detach(number as u64);
            links.sessions.insert(peer(number), session);
        }
        // One buffer for all messages, so the test itself uses little memory.
        let message = Bytes::from(vec![0; MESSAGE_BYTES_MAX]);
        let mut outputs = Vec::new();
        for number in 0..peers {
            while links
                .send(now, &peer(number), message.clone(), &mut outputs)
                .is_ok()
            {}
            let slack = MESSAGE_BYTES_MAX + peers * SESSION_SHARE_BYTES;
            assert!(kept(&links) <= SESSIONS_BYTES_MAX + slack);
        }
        let lost = |output: &LinkOutput| match output {
            LinkOutput::SessionLost { peer, .. } => Some(peer.name.to_string()),
            _ => None,
        };
        let lost: Vec<String> = outputs.iter().filter_map(lost).collect();
        assert!(!lost.is_empty());
        assert!(lost.is_sorted(), "the longest detached goes first");
        assert!(links.sessions.contains_key(&peer(peers - 1)));
    }
}
