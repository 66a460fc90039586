//! Messages that wait for room in a neighbour's link session.
//!
//! The queue is bounded, but a message that does not fit is never lost silently. A request is refused immediately. A
//! stream is ended, so that its watcher resumes it. An answer becomes a timeout.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_link::Peer;
use dhlrs_wire::{Delivery, Message, Refusal, RefusalKind};

/// Maximum number of messages that wait for one neighbour.
const QUEUED_MESSAGES_MAX: usize = 1_024;
/// Maximum size in bytes of the messages that wait for one neighbour. The last message may exceed the limit.
const QUEUED_BYTES_MAX: usize = 8 << 20;
/// Maximum size in bytes of the messages that wait for all neighbours together. The last message may exceed the limit.
const ALL_QUEUED_BYTES_MAX: usize = 128 << 20;

/// Maximum number of dropped answers that are remembered for one neighbour: twice the calls that a node can have in flight.
const UNANSWERED_MAX: usize = 1 << 17;

/// A message that was dropped, so that its request has to end.
#[derive(Debug)]
pub(crate) enum Unsent {
    /// A request to the neighbour, identified by our request number.
    Request { id: u64, refusal: Refusal },
    /// A delivery for the neighbour's watch, identified by the neighbour's request number. The neighbour is told that
    /// the stream has ended.
    Stream { id: u64 },
}

/// The queues of the neighbours whose sessions are full.
#[derive(Debug, Default)]
pub(super) struct SendQueues(BTreeMap<Arc<Peer>, SendQueue>);

#[derive(Debug, Default)]
struct SendQueue {
    /// The messages, each with its size in bytes.
    messages: VecDeque<(Message, usize)>,
    bytes: usize,
    /// The neighbour's watches that have to end, because a delivery did not fit into the queue.
    ended: BTreeSet<u64>,
    /// The neighbour's requests whose answer did not fit into the queue.
    unanswered: BTreeSet<u64>,
    /// Credit for our watches at the neighbour, keyed by request number.
    credits: BTreeMap<u64, u32>,
    /// Our requests to the neighbour that were cancelled.
    cancels: BTreeSet<u64>,
}

impl SendQueues {
    pub(super) fn has(&self, peer: &Peer) -> bool {
        self.0.contains_key(peer)
    }

    pub(super) fn is_full(&self, peer: &Peer) -> bool {
        let is_full = |queue: &SendQueue| {
            queue.messages.len() >= QUEUED_MESSAGES_MAX || queue.bytes >= QUEUED_BYTES_MAX
        };
        let all_bytes: usize = self.0.values().map(|queue| queue.bytes).sum();
        all_bytes >= ALL_QUEUED_BYTES_MAX || self.0.get(peer).is_some_and(is_full)
    }

    pub(super) fn push(
        &mut self,
        peer: &Arc<Peer>,
        message: Message,
        bytes: usize,
    ) -> Result<(), Unsent> {
        let is_full = self.is_full(peer);
        let queue = self.0.entry(peer.clone()).or_default();
        if !is_full {
            queue.bytes += bytes;
            queue.messages.push_back((message, bytes));
            return Ok(());
        }
        match message {
            Message::Request(request) => {
                let message = format!("too many messages are waiting to be sent to {}", peer.name);
                let refusal = Refusal::new(RefusalKind::Overloaded, message);
                return Err(Unsent::Request {
                    id: request.id,
                    refusal,
                });
            }
            Message::Deliver { id, .. } => {
                queue.ended.insert(id);
                return Err(Unsent::Stream { id });
            }
            Message::Credit { id, changes } => {
                let credit = queue.credits.entry(id).or_default();
                *credit = credit.saturating_add(changes);
            }
            Message::Cancel { id } => {
                queue.credits.remove(&id);
                queue.cancels.insert(id);
            }
            Message::Reply { id, .. } if queue.unanswered.len() < UNANSWERED_MAX => {
                queue.unanswered.insert(id);
                // The answer may be the beginning of a stream.
                return Err(Unsent::Stream { id });
            }
            // A new announcement is sent when the queue is empty.
            _ => {}
        }
        Ok(())
    }

    /// Removes and returns the next message to a neighbour.
    pub(super) fn pop(&mut self, peer: &Peer) -> Option<Message> {
        let queue = self.0.get_mut(peer)?;
        if let Some((message, bytes)) = queue.messages.pop_front() {
            queue.bytes -= bytes;
            return Some(message);
        }
        if let Some(id) = queue.unanswered.pop_first() {
            let refusal = Refusal::new(
                RefusalKind::Timeout,
                "the answer was dropped: the link's send queue was full",
            );
            return Some(Message::answer(id, Err(refusal.with_unknown_outcome())));
        }
        if let Some(id) = queue.ended.pop_first() {
            let message =
                "the neighbour read its messages too slowly: resume from the last message received";
            return Some(stream_end(
                id,
                Refusal::new(RefusalKind::Overloaded, message),
            ));
        }
        if let Some((id, changes)) = queue.credits.pop_first() {
            return Some(Message::Credit { id, changes });
        }
        let id = queue.cancels.pop_first()?;
        Some(Message::Cancel { id })
    }

    pub(super) fn put_back(&mut self, peer: &Arc<Peer>, message: Message) {
        let queue = self.0.entry(peer.clone()).or_default();
        let bytes = message.encode().map_or(0, |bytes| bytes.len());
        queue.bytes += bytes;
        queue.messages.push_front((message, bytes));
    }

    pub(super) fn remove(&mut self, peer: &Peer) {
        self.0.remove(peer);
    }
}

/// Returns the message that ends a neighbour's watch.
pub(crate) fn stream_end(id: u64, refusal: Refusal) -> Message {
    let delivery = Box::new(Delivery::Ended(Box::new(refusal)));
    Message::Deliver { id, delivery }
}
