//! Messages between the members of a cluster. They travel as gossip, in parts, and only between processes with a key
//! of the cluster.
//!
//! The first byte of a part gives its position in its message. A link keeps its parts in order, and each message begins
//! with a first part. So a receiver that has missed a first part drops the rest of that message.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::{Message, Problem, ProblemKind};

use crate::cluster::Cluster;
use crate::cluster::clock::MemberClock;
use crate::peers::Peers;
use crate::port::Output;
use crate::port::member::{MemberMessage, MemberOutput};

/// The limit in bytes on one link's queue, and on one message.
const QUEUE_BYTES_MAX: usize = 16 << 20;
/// A low-priority message is queued only while the queue holds fewer than this many bytes.
const MINOR_QUEUE_BYTES_MAX: usize = 1 << 20;
const PART_BYTES_MAX: usize = 512 << 10;
/// Set in the first byte of a message's first part.
const FIRST: u8 = 1;
/// Set in the first byte of a message's last part.
const LAST: u8 = 2;
/// The first byte of a part that belongs to no message. The sender's wall clock follows: 8 bytes of ms, big-endian.
const CLOCK: u8 = 4;

#[derive(Debug, Default)]
pub(super) struct MemberLinks {
    by_number: BTreeMap<u64, MemberLink>,
    numbers: BTreeMap<NodeName, u64>,
    last_number: u64,
}

#[derive(Debug)]
struct MemberLink {
    peer: Arc<Peer>,
    /// The parts that wait for room in the link's session, each with its size in bytes.
    queue: VecDeque<(Message, usize)>,
    queue_bytes: usize,
    /// The message that is arriving. `None`: the next part must start a new message.
    arriving: Option<Vec<u8>>,
    clock: MemberClock,
}

impl MemberLink {
    /// Queues a message. Returns whether the queue had room for it.
    fn enqueue(&mut self, store: [u8; 32], message: &MemberMessage) -> bool {
        let length = message.bytes.len();
        if self.queue_bytes + length > QUEUE_BYTES_MAX
            || message.is_minor && self.queue_bytes >= MINOR_QUEUE_BYTES_MAX
        {
            return false;
        }
        let last = length.saturating_sub(1) / PART_BYTES_MAX;
        for (index, part) in message.bytes.chunks(PART_BYTES_MAX).enumerate() {
            let place = (FIRST * u8::from(index == 0)) | (LAST * u8::from(index == last));
            let bytes = [&[place], part].concat();
            let gossip = Message::Gossip { store, bytes };
            self.queue.push_back((gossip, part.len()));
        }
        self.queue_bytes += length;
        true
    }

    /// Sends the queued parts while the link's session has room.
    fn flush(&mut self, now: Time, peers: &mut Peers, out: &mut Vec<Output>) {
        while let Some((part, bytes)) = self.queue.front()
            && peers.try_send(now, &self.peer, part, out)
        {
            self.queue_bytes -= bytes;
            self.queue.pop_front();
        }
    }

    /// Reports a new skew, and sends the clock of this process. Members exchange messages at least every 5 s, so this
    /// needs no timer.
    fn compare_clocks(
        &mut self,
        now: Time,
        store: [u8; 32],
        peers: &mut Peers,
        out: &mut Vec<Output>,
    ) {
        if !self.clock.begin_comparison(now) {
            return;
        }
        out.extend(
            self.clock
                .new_skew(now, &self.peer.name)
                .map(Output::Warning),
        );

        let bytes = [&[CLOCK][..], &now.wall_ms.to_be_bytes()].concat();
        peers.try_send(now, &self.peer, &Message::Gossip { store, bytes }, out);
    }

    /// Adds a received part. Returns the message if this part completes it.
    fn join(&mut self, now: Time, bytes: &[u8]) -> Option<Vec<u8>> {
        let (place, part) = bytes.split_first()?;
        if *place == CLOCK {
            self.clock
                .note_reading(now, u64::from_be_bytes(*part.first_chunk()?));
            return None;
        }
        let begun = self.arriving.take();
        let mut message = if place & FIRST == 0 {
            begun?
        } else {
            Vec::new()
        };
        if message.len() + part.len() > QUEUE_BYTES_MAX {
            return None;
        }
        message.extend_from_slice(part);
        if place & LAST == 0 {
            self.arriving = Some(message);
            return None;
        }
        Some(message)
    }
}

impl Cluster {
    /// Returns the id of the member link to a neighbour, opening the link if necessary. `None`: this process is not a
    /// member, or the neighbour has another key or is not connected.
    pub(crate) fn open_link(
        &mut self,
        now: Time,
        peers: &Peers,
        peer: &Arc<Peer>,
        out: &mut Vec<Output>,
    ) -> Option<u64> {
        if self.names.is_none() || !peers.is_member_key(&peer.key) {
            return None;
        }
        let clock_ahead_ms = peers.neighbour(&peer.name)?.clock_ahead_ms;
        let links = &mut self.links;
        if let Some(link) = links.numbers.get(&peer.name) {
            return Some(*link);
        }
        links.last_number += 1;
        let link = links.last_number;
        links.numbers.insert(peer.name.clone(), link);
        let opened = MemberLink {
            peer: peer.clone(),
            queue: VecDeque::new(),
            queue_bytes: 0,
            arriving: None,
            clock: MemberClock::new(now, clock_ahead_ms),
        };
        links.by_number.insert(link, opened);
        let name = || peer.name.clone();
        self.notify_groups(|| MemberOutput::LinkUp { link, name: name() }, out);
        Some(link)
    }

    pub(crate) fn close_link(&mut self, peers: &Peers, peer: &Peer, out: &mut Vec<Output>) {
        if peers.is_member_key(&peer.key)
            && let Some(link) = self.links.numbers.remove(&peer.name)
        {
            self.links.by_number.remove(&link);
            self.notify_groups(|| MemberOutput::LinkDown { link }, out);
        }
    }

    /// Handles gossip that is part of a message between members. Returns `false` for any other gossip.
    pub(crate) fn receive(
        &mut self,
        now: Time,
        peers: &Peers,
        peer: &Arc<Peer>,
        id: &[u8; 32],
        part: &[u8],
        out: &mut Vec<Output>,
    ) -> bool {
        let Some(store) = self.stores.get(id).cloned() else {
            return false;
        };
        // A member's message may overtake the announcement that would open the link.
        if let Some(link) = self.open_link(now, peers, peer, out)
            && let Some(member) = self.links.by_number.get_mut(&link)
            && let Some(message) = member.join(now, part)
        {
            let bytes = message.into();
            let output = MemberOutput::Received { link, bytes };
            out.push(Output::Member { store, output });
        }
        true
    }

    pub(crate) fn send(
        &mut self,
        now: Time,
        peers: &mut Peers,
        store: StoreName,
        message: &MemberMessage,
        out: &mut Vec<Output>,
    ) {
        if let Some((id, _)) = self.stores.iter().find(|(_, name)| **name == store)
            && let Some(link) = self.links.by_number.get_mut(&message.link)
            && link.enqueue(*id, message)
        {
            link.compare_clocks(now, *id, peers, out);
            link.flush(now, peers, out);
        } else if let Some(call) = message.call {
            let output = MemberOutput::Unsent { call };
            out.push(Output::Member { store, output });
        }
    }

    /// Sends the parts that wait for a neighbour, because its session has room again.
    pub(crate) fn flush(
        &mut self,
        now: Time,
        peers: &mut Peers,
        peer: &Peer,
        out: &mut Vec<Output>,
    ) {
        if let Some(number) = self.links.numbers.get(&peer.name)
            && let Some(link) = self.links.by_number.get_mut(number)
        {
            link.flush(now, peers, out);
        }
    }

    /// Returns a problem for each connected member whose clock differs from ours.
    pub(crate) fn clock_problems(&self, now: Time) -> impl Iterator<Item = Problem> {
        let links = self.links.by_number.values();
        links
            .filter_map(move |link| link.clock.skew(now, &link.peer.name))
            .map(|skew| Problem::new(ProblemKind::ClockSkew, skew))
    }

    fn notify_groups(&self, output: impl Fn() -> MemberOutput, out: &mut Vec<Output>) {
        for store in self.stores.values() {
            let (store, output) = (store.clone(), output());
            out.push(Output::Member { store, output });
        }
    }
}
