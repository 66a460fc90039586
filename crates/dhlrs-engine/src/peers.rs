//! The neighbours of this process: their links, the routes through them, and the messages to them.

mod announcements;
mod blob_slices;
mod gate;
pub(crate) mod lane;
mod loans;
mod other_versions;
mod partial_pieces;
pub(crate) mod relaying;
pub(crate) mod routes;
pub(crate) mod send_queue;
mod sending;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_identity::PublicKey;
use dhlrs_link::{
    Approach, Ending, EndingKind, LinkId, LinkOutput, Links, Medium, NOT_LISTED, Party, Peer,
};
use dhlrs_path::NodeName;
use dhlrs_wire::{LineReport, Message, Route, Undecodable, WireError};

use crate::access::Trust;
use crate::config::Config;
use crate::peers::announcements::Rounds;
use crate::peers::blob_slices::Slicing;
use crate::peers::gate::Gate;
use crate::peers::other_versions::OtherVersions;
use crate::peers::relaying::Relaying;
use crate::peers::routes::{NextHop, Routes};
use crate::peers::send_queue::SendQueues;
use crate::port::Output;

pub(crate) struct Peers {
    /// The name of this process.
    node: NodeName,
    /// The key of this process.
    key: PublicKey,
    /// Whether neighbours learn the name of this process.
    is_announced: bool,
    /// An additional name that the process announces: its cluster's name.
    alias: Option<NodeName>,
    relaying: Relaying,
    links: Links,
    gate: Gate,
    /// Events of the links that the engine has not processed yet.
    events: VecDeque<LinkEvent>,
    routes: Routes,
    rounds: Rounds,
    /// Neighbours with an open connection, by name.
    connected: BTreeMap<NodeName, Neighbour>,
    queues: SendQueues,
    slicing: Slicing,
    /// Number of refused frames and messages, in addition to the refusals that the links count.
    refused_messages: u64,
    pub(crate) other_versions: OtherVersions,
}

#[derive(Debug)]
pub(crate) struct Neighbour {
    pub(crate) peer: Arc<Peer>,
    pub(crate) trust: Trust,
    /// Whether this process has dialled the neighbour at a configured URL. False for a member of its cluster.
    is_dialled: bool,
    /// The routes last announced to the neighbour. `None`: the next announcement is sent even if it is empty.
    announced: Option<Vec<Route>>,
    /// Whether the neighbour has sent an announcement.
    has_announced: bool,
    /// Difference in ms between the neighbour's wall clock and ours at its greeting. Positive: the neighbour's clock is
    /// ahead.
    pub(crate) clock_ahead_ms: i64,
}

impl Neighbour {
    fn has_proven_name(&self) -> bool {
        self.trust
            .limit()
            .is_none_or(|limit| limit.has_name(&self.peer.name))
    }
}

/// Any output of the links other than a frame.
#[derive(Debug)]
pub(crate) enum LinkEvent {
    Up {
        link: LinkId,
        peer: Arc<Peer>,
        clock_ms: u64,
    },
    Message {
        peer: Arc<Peer>,
        message: bytes::Bytes,
    },
    Down {
        link: LinkId,
        peer: Option<Arc<Peer>>,
        was_up: bool,
        ending: Ending,
    },
    SessionLost {
        peer: Arc<Peer>,
    },
    Writable {
        peer: Arc<Peer>,
    },
}

impl Peers {
    pub(crate) fn new(config: &Config) -> Self {
        let entropy = blake3::derive_key("dhlrs engine links 1", &config.entropy);
        let (signer, verifier) = (config.signer.clone(), config.verifier.clone());
        Self {
            node: config.node().clone(),
            key: signer.public_key(),
            is_announced: config.announced,
            alias: None,
            relaying: Relaying::default(),
            gate: Gate::new(signer.public_key(), config.link.admission.clone()),
            links: Links::new(config.link.clone(), signer, verifier, entropy),
            events: VecDeque::new(),
            routes: Routes::default(),
            rounds: Rounds::default(),
            connected: BTreeMap::new(),
            queues: SendQueues::default(),
            slicing: Slicing::default(),
            refused_messages: 0,
            other_versions: OtherVersions::default(),
        }
    }

    pub(crate) const fn node(&self) -> &NodeName {
        &self.node
    }

    pub(crate) const fn key(&self) -> PublicKey {
        self.key
    }

    pub(crate) const fn links(&self) -> &Links {
        &self.links
    }

    pub(crate) const fn routes(&self) -> &Routes {
        &self.routes
    }

    pub(crate) const fn routes_mut(&mut self) -> &mut Routes {
        &mut self.routes
    }

    pub(crate) fn neighbour(&self, name: &NodeName) -> Option<&Neighbour> {
        self.connected.get(name)
    }

    /// Returns the connected neighbour through which `target` is reached.
    pub(crate) fn next_hop(&self, target: &NodeName) -> Option<&Arc<Peer>> {
        // A connected neighbour is always reached directly, because the link has proven its identity. This applies even
        // before the neighbour has announced its name, and even if other neighbours announce the same name.
        let direct = self.neighbour_for(target, target);
        let via = |route: &NextHop| self.neighbour_for(&route.via, target);
        let next_best = || self.routes.all_to(target).iter().find_map(via);
        let neighbour = direct
            .filter(|direct| direct.has_proven_name())
            .or_else(|| via(self.routes.next_hop(target)?).or_else(next_best))
            .or(direct)?;
        Some(&neighbour.peer)
    }

    pub(crate) fn is_slow(&self, peer: &Peer) -> bool {
        self.links.medium(peer) == Some(Medium::Slow)
    }

    /// Whether an overdue answer from this neighbour will still arrive: a process answers each request while the link is up.
    pub(crate) fn will_answer(&self, peer: &Peer) -> bool {
        self.links.link(peer).is_some()
    }

    pub(crate) fn line(&self, peer: &Peer) -> LineReport {
        let traffic = self.links.traffic(peer);
        let mut line = LineReport {
            is_slow: self.is_slow(peer),
            sent_bytes: traffic.sent_bytes,
            received_bytes: traffic.received_bytes,
            waiting_bytes: traffic.waiting_bytes,
            piece_bytes: 0,
            advances: traffic.advances,
        };
        self.slicing.report(peer, &mut line);
        line
    }

    pub(crate) fn require_admission(&mut self, link: LinkId) {
        self.links.require_admission(link);
    }

    pub(crate) const fn limit_links(&mut self, links: usize) {
        self.links.limit_sessions(links);
    }

    pub(crate) fn require_listing(&mut self, link: LinkId) {
        self.links.require_listing(link);
    }

    /// Calls the links. The resulting frames are output immediately, so that no reaction to a link event overtakes
    /// those frames.
    pub(crate) fn with_links<T>(
        &mut self,
        out: &mut Vec<Output>,
        call: impl FnOnce(&mut Links, &mut Vec<LinkOutput>) -> T,
    ) -> T {
        let mut outputs = Vec::new();
        let result = call(&mut self.links, &mut outputs);
        let mut queue = |event| self.events.push_back(event);
        for output in outputs {
            match output {
                LinkOutput::Send { link, frame } => out.push(Output::Send { link, frame }),
                LinkOutput::Close { link } => out.push(Output::Close { link }),
                LinkOutput::Up {
                    link,
                    peer,
                    clock_ms,
                    ..
                } => queue(LinkEvent::Up {
                    link,
                    peer,
                    clock_ms,
                }),
                LinkOutput::Message { peer, message } => {
                    queue(LinkEvent::Message { peer, message })
                }
                LinkOutput::Down {
                    link,
                    peer,
                    was_up,
                    ending,
                } => {
                    self.refused_messages += u64::from(!was_up && is_refused_greeting(&ending));
                    queue(LinkEvent::Down {
                        link,
                        peer,
                        was_up,
                        ending,
                    });
                }
                LinkOutput::SessionLost { peer, .. } => queue(LinkEvent::SessionLost { peer }),
                LinkOutput::Writable { peer } => queue(LinkEvent::Writable { peer }),
            }
        }
        result
    }

    pub(crate) fn next_event(&mut self) -> Option<LinkEvent> {
        self.events.pop_front()
    }

    /// Adds a neighbour whose connection is established. `clock_ms` is the wall-clock time in the neighbour's greeting.
    pub(crate) fn add(
        &mut self,
        now: Time,
        link: LinkId,
        peer: &Arc<Peer>,
        clock_ms: u64,
        out: &mut Vec<Output>,
    ) {
        let approach = self.links.approach(link);
        let trust = self.gate.trust(&peer.key, approach);
        // Only a dialled peer may sync without a right. Any other has lost its sign-in during the handshake.
        let trust = trust.filter(|trust| approach != Approach::Unknown || !trust.only_syncs());
        let is_dialled = matches!(approach, Approach::Dialled | Approach::DialledOwnUser);
        let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
        let neighbour = Neighbour {
            clock_ahead_ms: signed(clock_ms) - signed(now.wall_ms),
            peer: peer.clone(),
            trust: trust.clone().unwrap_or_else(|| Trust::none(&peer.key)),
            is_dialled: is_dialled && !self.is_member_key(&peer.key),
            announced: None,
            has_announced: false,
        };
        self.connected.insert(peer.name.clone(), neighbour);
        if let Some(lane) = self.slicing.lane_mut(peer) {
            lane.slow_down();
        }
        // The key was removed during the handshake.
        if trust.is_none() {
            self.dismiss(now, peer, (EndingKind::Denied, NOT_LISTED), out);
        }
    }

    /// Whether a neighbour is listed as connected, although its connection has ended.
    pub(crate) fn is_gone(&self, peer: &Arc<Peer>) -> bool {
        self.links.link(peer).is_none()
            && self
                .neighbour(&peer.name)
                .is_some_and(|listed| listed.peer == *peer)
    }

    /// Removes a neighbour. Returns whether a route has changed.
    pub(crate) fn remove(&mut self, name: &NodeName) -> bool {
        self.connected.remove(name);
        self.routes.lost(name)
    }

    /// Replaces the routes through a neighbour. Returns whether a route has changed.
    pub(crate) fn learn_routes(&mut self, from: &NodeName, routes: &[Route]) -> bool {
        self.routes.announced(&self.node, from, routes)
    }

    /// Records that a neighbour has sent an announcement. Returns whether this is the first announcement on the
    /// connection.
    pub(crate) fn note_announcement(&mut self, from: &NodeName) -> bool {
        let neighbour = self.connected.get_mut(from);
        neighbour.is_some_and(|neighbour| !std::mem::replace(&mut neighbour.has_announced, true))
    }

    /// Handles a message from a link. Returns `None` if its header is invalid, or if it is a slice that completes no
    /// message.
    pub(crate) fn receive(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        bytes: &[u8],
        out: &mut Vec<Output>,
    ) -> Option<Result<Message, (Undecodable, WireError)>> {
        let slice = match self.decode(now, peer, bytes, out)? {
            Ok(Message::Slice(slice)) => slice,
            other => return Some(other),
        };
        let whole = self.slicing.receive(now.monotonic_ms, peer, slice);
        self.send_slices(now, peer, out);
        self.decode(now, peer, &whole?, out)
    }

    /// Decodes a message, or its header. `None`: the header is invalid, and the connection was ended.
    fn decode(
        &mut self,
        now: Time,
        peer: &Peer,
        bytes: &[u8],
        out: &mut Vec<Output>,
    ) -> Option<Result<Message, (Undecodable, WireError)>> {
        let error = match Message::decode(bytes) {
            Ok(message) => return Some(Ok(message)),
            Err(error) => error,
        };
        if let Some(header) = Undecodable::of(bytes) {
            self.count_refused();
            return Some(Err((header, error)));
        }
        self.refuse_message(now, peer, &error.to_string(), out);
        None
    }

    /// Refuses an invalid message: ends the neighbour's connection, and sends it the reason.
    pub(crate) fn refuse_message(
        &mut self,
        now: Time,
        peer: &Peer,
        why: &str,
        out: &mut Vec<Output>,
    ) {
        self.count_refused();
        out.push(Output::Warning(format!(
            "refused a message from {}: {why}",
            peer.name
        )));
        if let Some(link) = self.links.link(peer) {
            self.with_links(out, |links, outputs| {
                links.end(now, link, EndingKind::Violation, why, outputs)
            });
        }
    }

    pub(crate) const fn count_refused(&mut self) {
        self.refused_messages += 1;
    }

    /// Returns the number of frames, messages and connections that were refused since the start.
    pub(crate) fn refused(&self) -> u64 {
        let counters = self.links.counters();
        self.refused_messages + counters.malformed + counters.violations + counters.bad_signatures
    }
}

/// Whether this process refused a greeting for a reason that the link's counters do not include.
fn is_refused_greeting(ending: &Ending) -> bool {
    use EndingKind::{Busy, Denied, Missing, Myself, Version, WrongKey};
    let refused = matches!(
        ending.kind,
        Busy | Denied | Missing | Myself | Version | WrongKey
    );
    refused && ending.by == Party::Us
}
