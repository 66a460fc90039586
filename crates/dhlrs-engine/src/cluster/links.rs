//! Messages between the members of a cluster. They travel as gossip, in parts, and only between processes with one key.
//!
//! The first byte of a part says where it stands in its message. A link keeps its parts in order, and each message begins
//! with a first part. So a receiver that has missed one drops the rest.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_wire::Message;

use crate::cluster::port::{MemberMessage, MemberOutput};
use crate::compat::extended::{ExtendedOutput, Outputs};
use crate::engine::Engine;
use crate::requests::relay::Outgoing;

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
pub(crate) struct MemberLinks {
    by_number: BTreeMap<u64, MemberLink>,
    numbers: BTreeMap<NodeName, u64>,
    last_number: u64,
}

#[derive(Debug)]
struct MemberLink {
    peer: Arc<Peer>,
    /// The parts that wait for room in the link's session, each with its size in bytes.
    queue: VecDeque<(Outgoing, usize)>,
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

impl Engine {
    /// The number of the member link to a neighbour, which is opened if there is none. `None`: this process is no member, or
    /// the neighbour has another key or is not connected.
    pub(crate) fn open_member_link(&mut self, peer: &Arc<Peer>, out: &mut Outputs) -> Option<u64> {
        let links = &mut self.cluster.as_mut()?.links;
        if peer.key != self.key || !self.up.contains_key(&peer.name) {
            return None;
        }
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

    pub(crate) fn close_member_link(&mut self, peer: &Peer, out: &mut Outputs) {
        let cluster = self.cluster.as_mut().filter(|_| peer.key == self.key);
        let Some(links) = cluster.map(|cluster| &mut cluster.links) else {
            return;
        };
        if let Some(link) = links.numbers.remove(&peer.name) {
            links.by_number.remove(&link);
            self.notify_groups(|| MemberOutput::LinkDown { link }, out);
        }
    }

    fn notify_groups(&self, output: impl Fn() -> MemberOutput, out: &mut Outputs) {
        for store in self.cluster.iter().flat_map(|own| own.stores.values()) {
            let (store, output) = (store.clone(), output());
            out.push(ExtendedOutput::Member { store, output });
        }
    }

    /// Takes gossip if it is a part of a message between members. Returns whether it is one.
    pub(crate) fn member_gossip(
        &mut self,
        peer: &Arc<Peer>,
        id: &[u8; 32],
        bytes: &[u8],
        out: &mut Outputs,
    ) -> bool {
        let cluster = self.cluster.as_ref();
        let Some(store) = cluster.and_then(|own| own.stores.get(id)).cloned() else {
            return false;
        };
        // A member's message may overtake the announcement that would open the link.
        if let Some(link) = self.open_member_link(peer, out)
            && let Some(message) = self.member_link(link).and_then(|own| own.join(bytes))
        {
            let bytes = message.into();
            let output = MemberOutput::Received { link, bytes };
            out.push(ExtendedOutput::Member { store, output });
        }
        true
    }

    pub(crate) fn send_to_member(
        &mut self,
        now: Time,
        store: &StoreName,
        message: MemberMessage,
        out: &mut Outputs,
    ) {
        let mut ids = self.cluster.iter().flat_map(|own| &own.stores);
        let id = ids.find(|(_, own)| *own == store).map(|(id, _)| *id);
        let link = self.member_link(message.link).zip(id);
        if link.is_some_and(|(link, id)| link.enqueue(id, &message)) {
            return self.send_parts(now, message.link, out);
        }
        if let Some(call) = message.call {
            let (store, output) = (store.clone(), MemberOutput::Unsent { call });
            out.push(ExtendedOutput::Member { store, output });
        }
    }

    /// Sends the parts that wait for a neighbour, because its session has room again.
    pub(crate) fn resume_member_link(&mut self, now: Time, peer: &Peer, out: &mut Outputs) {
        let cluster = self.cluster.as_ref();
        if let Some(&link) = cluster.and_then(|own| own.links.numbers.get(&peer.name)) {
            self.send_parts(now, link, out);
        }
    }

    fn send_parts(&mut self, now: Time, number: u64, out: &mut Outputs) {
        while let Some(link) = self.member_link(number)
            && let Some((part, bytes)) = link.queue.pop_front()
        {
            link.queue_bytes -= bytes;
            let peer = link.peer.clone();
            let Some(part) = self.try_send(now, &peer, part, out) else {
                continue;
            };
            if let Some(link) = self.member_link(number) {
                link.queue_bytes += bytes;
                link.queue.push_front((part, bytes));
            }
            return;
        }
    }

    fn member_link(&mut self, number: u64) -> Option<&mut MemberLink> {
        self.cluster.as_mut()?.links.by_number.get_mut(&number)
    }
}
