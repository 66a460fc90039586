//! Messages between the members of a cluster. They travel as gossip, in parts, and only between processes with one key.
//!
//! The first byte of a part says where it stands in its message. A link keeps its parts in order, and each message begins
//! with a first part. So a receiver that has missed one drops the rest.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::{Envelope, Message};

use crate::cluster::Cluster;
use crate::peers::Peers;
use crate::port::Output;
use crate::port::member::{MemberMessage, MemberOutput};

/// The most bytes that wait for one link, and the most bytes of one message.
const QUEUE_BYTES_MAX: usize = 16 << 20;
/// A minor message enters the queue only while that holds fewer bytes.
const MINOR_QUEUE_BYTES_MAX: usize = 1 << 20;
const PART_BYTES_MAX: usize = 512 << 10;
/// Set in the first byte of a message's first part.
const FIRST: u8 = 1;
/// Set in the first byte of a message's last part.
const LAST: u8 = 2;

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
    queue: VecDeque<(Envelope, usize)>,
    queue_bytes: usize,
    /// The message that is arriving. `None`: the next part must be a first one.
    arriving: Option<Vec<u8>>,
}

impl MemberLink {
    /// Returns whether the message had room.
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
            self.queue.push_back((gossip.into(), part.len()));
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

    /// Takes a part. Returns the message that it completes.
    fn join(&mut self, bytes: &[u8]) -> Option<Vec<u8>> {
        let (place, part) = bytes.split_first()?;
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
    /// The number of the member link to a neighbour, which is opened if there is none. `None`: this process is no member, or
    /// the neighbour has another key or is not connected.
    pub(crate) fn open_link(
        &mut self,
        peers: &Peers,
        peer: &Arc<Peer>,
        out: &mut Vec<Output>,
    ) -> Option<u64> {
        if self.names.is_none() || peer.key != peers.key() || peers.neighbour(&peer.name).is_none()
        {
            return None;
        }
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
        };
        links.by_number.insert(link, opened);
        let name = || peer.name.clone();
        self.notify_groups(|| MemberOutput::LinkUp { link, name: name() }, out);
        Some(link)
    }

    pub(crate) fn close_link(&mut self, peers: &Peers, peer: &Peer, out: &mut Vec<Output>) {
        if peer.key == peers.key()
            && let Some(link) = self.links.numbers.remove(&peer.name)
        {
            self.links.by_number.remove(&link);
            self.notify_groups(|| MemberOutput::LinkDown { link }, out);
        }
    }

    /// Takes gossip if it is a part of a message between members. Returns whether it is one.
    pub(crate) fn receive(
        &mut self,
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
        if let Some(link) = self.open_link(peers, peer, out)
            && let Some(member) = self.links.by_number.get_mut(&link)
            && let Some(message) = member.join(part)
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

    fn notify_groups(&self, output: impl Fn() -> MemberOutput, out: &mut Vec<Output>) {
        for store in self.stores.values() {
            let (store, output) = (store.clone(), output());
            out.push(Output::Member { store, output });
        }
    }
}
