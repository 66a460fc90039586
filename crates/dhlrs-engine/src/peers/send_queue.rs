//! Messages that wait for room in a neighbour's link session.
//!
//! The queue is limited. A message without room is never lost silently: a request is refused immediately, a stream is ended,
//! so that its watcher resumes it, and a lost answer is requested again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_wire::{Delivery, Message, Opaque, Refusal, RefusalKind};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::requests::relay::Outgoing;

/// Maximum number of messages that wait for one neighbour.
const OWED_MESSAGES_MAX: usize = 1_024;
/// Maximum size in bytes of the messages that wait for one neighbour. The last message may exceed it.
const OWED_BYTES_MAX: usize = 8 << 20;
/// Maximum size in bytes of the messages that wait for all neighbours together. The last message may exceed it.
const ALL_OWED_BYTES_MAX: usize = 128 << 20;

#[derive(Debug, Default)]
pub(crate) struct Owed {
    queue: VecDeque<(Outgoing, usize)>,
    bytes: usize,
    /// The neighbour's watches that have to end, because a piece of their stream had no room.
    ended: BTreeSet<u64>,
    /// Credit for our watches at the neighbour, by request number.
    credits: BTreeMap<u64, u32>,
    /// Our requests to the neighbour that were cancelled.
    cancels: BTreeSet<u64>,
}

impl Owed {
    fn is_full(&self) -> bool {
        self.queue.len() >= OWED_MESSAGES_MAX || self.bytes >= OWED_BYTES_MAX
    }

    /// Removes and returns the next message to send.
    fn next(&mut self) -> Option<Outgoing> {
        if let Some((message, bytes)) = self.queue.pop_front() {
            self.bytes -= bytes;
            return Some(message);
        }
        if let Some(id) = self.ended.pop_first() {
            let message = "the neighbour took its messages too slowly: go on from the last one";
            let refusal = Refusal::new(RefusalKind::Overloaded, message);
            let delivery = Box::new(Delivery::Ended(Box::new(refusal)));
            return Some(Message::Deliver { id, delivery }.into());
        }
        if let Some((id, changes)) = self.credits.pop_first() {
            return Some(Message::Credit { id, changes }.into());
        }
        let id = self.cancels.pop_first()?;
        Some(Message::Cancel { id }.into())
    }

    fn put_back(&mut self, message: Outgoing) {
        let bytes = message.encode().map_or(0, |bytes| bytes.len());
        self.bytes += bytes;
        self.queue.push_front((message, bytes));
    }
}

impl Engine {
    /// Sends a message, or keeps it until the neighbour's session has room.
    pub(crate) fn send_to(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        message: impl Into<Outgoing>,
        out: &mut Outputs,
    ) {
        let message = message.into();
        if self.owed.contains_key(peer) {
            return self.owe(now, peer, message, out);
        }
        if let Some(message) = self.try_send(now, peer, message, out) {
            self.owe(now, peer, message, out);
        }
    }

    fn owe(&mut self, now: Time, peer: &Arc<Peer>, mut message: Outgoing, out: &mut Outputs) {
        let all_bytes: usize = self.owed.values().map(|owed| owed.bytes).sum();
        let owed = self.owed.entry(peer.clone()).or_default();
        if !owed.is_full() && all_bytes < ALL_OWED_BYTES_MAX {
            let bytes = message.encode().map_or(0, |bytes| bytes.len());
            owed.bytes += bytes;
            owed.queue.push_back((message, bytes));
            return;
        }
        if let Some((id, _)) = message.request() {
            let refusal = Refusal::new(
                RefusalKind::Overloaded,
                format!("too many messages wait to be sent to {}", peer.name),
            );
            return self.answered(now, id, Err(refusal), out);
        }
        match message {
            Outgoing::Known(Message::Deliver { id, .. })
            | Outgoing::Opaque(Opaque::Deliver { id, .. }) => {
                owed.ended.insert(id);
                if let Some(own) = self.pending.of_neighbour(peer, id) {
                    self.cancel(now, own, out);
                }
            }
            Outgoing::Known(Message::Credit { id, changes }) => {
                let credit = owed.credits.entry(id).or_default();
                *credit = credit.saturating_add(changes);
            }
            Outgoing::Known(Message::Cancel { id }) => {
                owed.credits.remove(&id);
                owed.cancels.insert(id);
            }
            // The neighbour gets the routes of that time once there is room.
            Outgoing::Known(Message::Announce(_)) => {
                if let Some(neighbour) = self.up.get_mut(&peer.name) {
                    neighbour.announced = None;
                }
            }
            // The neighbour repeats its request after a timeout, and replicas repeat lost gossip.
            Outgoing::Known(_) | Outgoing::Opaque(_) => {}
        }
    }

    /// Ends a neighbour's stream with a refusal, because a piece of it cannot be sent.
    pub(crate) fn end_stream(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        id: u64,
        refusal: Refusal,
        out: &mut Outputs,
    ) {
        if let Some(own) = self.pending.of_neighbour(peer, id) {
            self.cancel(now, own, out);
        }
        let delivery = Box::new(Delivery::Ended(Box::new(refusal)));
        self.send_to(now, peer, Message::Deliver { id, delivery }, out);
    }

    /// Sends the waiting messages while the neighbour's session has room.
    pub(crate) fn pay_owed(&mut self, now: Time, peer: &Arc<Peer>, out: &mut Outputs) {
        while let Some(mut message) = self.owed.get_mut(peer).and_then(Owed::next) {
            if let Some((id, timeout_ms)) = message.request() {
                // The time in this queue counts against the timeout of the next processes on the route.
                let Some(left_ms) = self.pending.left_ms(now, id) else {
                    continue;
                };
                *timeout_ms = u32::try_from(left_ms).unwrap_or(u32::MAX).min(*timeout_ms);
            }
            if let Some(message) = self.try_send(now, peer, message, out) {
                self.owed.entry(peer.clone()).or_default().put_back(message);
                return;
            }
        }
        self.owed.remove(peer);
        self.announce(now, out);
    }
}
