//! Sends the event batches that a peer lacks, as fast as the link allows.

use dhlrs_clock::Time;

use crate::sync::anti_entropy::Reading;
use crate::sync::message::{FeedRef, Message};
use crate::sync::pause::adds_data;
use crate::sync::peer::{Clash, ProofState};
use crate::{AntiEntropy, FeedEnd, FeedId, FeedLinkId, FeedOutput, ReadTicket};

impl AntiEntropy {
    /// Sends all messages that are due, to every peer.
    pub(crate) fn run(&mut self, now: Time, outputs: &mut Vec<FeedOutput>) {
        for link in self.peers.due(now) {
            self.retry(now, link, outputs);
            self.send_parts(now, link, outputs);
            self.serve_control(now, link, outputs);
            self.serve(now, link, outputs);
            let Some(peer) = self.peers.get_mut(&link) else {
                continue;
            };
            if peer.owed_at.is_some_and(|owed_at| now.has_reached(owed_at)) {
                self.acknowledge(now, link, outputs);
            }
            if let Some(peer) = self.peers.get_mut(&link) {
                peer.schedule(now);
            }
            self.peers.rest(link);
        }
    }

    /// Requests the state of a peer that has been silent for too long. On an ordered link, data counts as lost only
    /// once the answer confirms the loss, because the link may just be slow.
    fn retry(&mut self, now: Time, link: FeedLinkId, outputs: &mut Vec<FeedOutput>) {
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        if !peer
            .retry_at
            .is_some_and(|retry_at| now.has_reached(retry_at))
        {
            return;
        }
        peer.retry_at = None;
        peer.retries += 1;
        if !peer.options.is_ordered && !peer.outgoing.is_idle() {
            return peer.outgoing.rewind();
        }
        // Sending of event batches has been paused since the first state request, so an answer to that request is still
        // valid.
        let is_repetition = peer.is_asking && peer.options.is_ordered && peer.outgoing.is_idle();
        let first_nonce = peer.first_nonce;
        peer.outgoing.doubt();
        self.ask(now, link, outputs);
        if is_repetition && let Some(peer) = self.peers.get_mut(&link) {
            peer.first_nonce = first_nonce;
        }
    }

    fn send_parts(&mut self, now: Time, link: FeedLinkId, outputs: &mut Vec<FeedOutput>) {
        while let Some(peer) = self.peers.get_mut(&link) {
            if !peer.may_send(now) {
                return;
            }
            let Some(part) = peer.outgoing.next(peer.options.message_bytes_max) else {
                return;
            };
            self.send(now, link, &part, outputs);
        }
    }

    /// Sends proofs and event batches, in the order of the peer's queue.
    fn serve(&mut self, now: Time, link: FeedLinkId, outputs: &mut Vec<FeedOutput>) {
        loop {
            let Some(peer) = self.peers.get_mut(&link) else {
                return;
            };
            let has_room = peer.flight_bytes < peer.options.window_bytes_max;
            let is_free = !peer.is_asking && !peer.is_reading && peer.outgoing.is_idle();
            // Event batches refer to control records, so the peer needs the records first.
            let is_even = (self.control).is_none_or(|ours| !peer.control.lacks_records(&ours));
            if !is_free || !is_even || !has_room || !peer.may_send(now) {
                return;
            }
            let Some(feed) = peer.dequeue() else {
                return;
            };
            let Some(differs) = peer.differences.get_mut(&feed) else {
                continue;
            };
            if differs.proof == ProofState::Due {
                differs.proof = ProofState::Sent;
                if let Some(proof) = self.set.proof(&feed).cloned() {
                    self.send(now, link, &Message::Proof(Box::new(proof)), outputs);
                }
                self.enqueue(link, feed);
                continue;
            }
            if !differs.wants_run(self.set.sure(&feed)) {
                continue;
            }
            if differs.sent < self.set.base(&feed).seq {
                self.is_below(link, &feed);
                self.serve_control(now, link, outputs);
                continue;
            }
            let Some(after) = self.set.end(&feed, differs.sent) else {
                // The feed was truncated to before the peer's assumed position.
                let landed = differs.rewind(0);
                peer.flight_bytes = peer.flight_bytes.saturating_sub(landed);
                self.enqueue(link, feed);
                continue;
            };
            if let Some(bytes) = self.recent(&feed, after.seq).map(<[u8]>::to_vec) {
                self.send_run(now, link, feed, after, bytes, outputs);
                continue;
            }
            if let Some(peer) = self.peers.get_mut(&link) {
                peer.is_reading = true;
            }
            self.read(Reading::Serve { link, feed, after }, feed, after, outputs);
        }
    }

    pub(crate) fn has_read(
        &mut self,
        now: Time,
        ticket: ReadTicket,
        run: Option<Vec<u8>>,
        outputs: &mut Vec<FeedOutput>,
    ) {
        match (self.reads.remove(&ticket), run) {
            (Some(Reading::Serve { link, feed, after }), run) => {
                let Some(peer) = self.peers.get_mut(&link) else {
                    return;
                };
                peer.is_reading = false;
                if let Some(bytes) = run {
                    self.send_run(now, link, feed, after, bytes, outputs);
                }
            }
            (Some(Reading::Prove(conflict)), Some(bytes)) => {
                if let Ok(accepted) = self.set.prove(&conflict, &bytes) {
                    self.follow(accepted, None, outputs);
                }
            }
            _ => {}
        }
    }

    fn send_run(
        &mut self,
        now: Time,
        link: FeedLinkId,
        feed: FeedId,
        after: FeedEnd,
        bytes: Vec<u8>,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(end) = self.set.next_end(&feed, after.seq) else {
            return;
        };
        let prev = self.prev(&feed, after.seq);
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let Some(differs) = peer.differences.get_mut(&feed) else {
            return;
        };
        if differs.sent != after.seq || prev != Some(after.id) {
            self.enqueue(link, feed);
            return;
        }
        if peer.is_paused && adds_data(self.set.store(), &feed, &bytes) {
            differs.is_blocked = true;
            // The peer must know that it is not in sync.
            return self.owe(now, link, feed);
        }
        if differs.clash == Clash::Due {
            differs.clash = Clash::Sent;
        }
        // The peer knows the feed's tag if it has some of the feed, or if an earlier event batch in flight carries the
        // full feed id.
        let is_named = differs.acked > 0 || peer.options.is_ordered && !differs.flight.is_empty();
        differs.sent = end.seq;
        differs.flight.push_back((end.seq, bytes.len()));
        peer.flight_bytes += bytes.len();
        // A batch that arrives out of order can be verified only if the message includes the id of the preceding event.
        let tells_prev = after.seq > 0 && !peer.options.is_ordered;
        let feed_ref = match self.tags.get(&feed) {
            Some(tag) if is_named => FeedRef::Tag(*tag),
            _ => FeedRef::Named(feed),
        };
        let message = Message::Run {
            feed: feed_ref,
            prev: prev.filter(|_| tells_prev),
            bytes,
        };
        self.send(now, link, &message, outputs);
        self.enqueue(link, feed);
    }

    /// Sends a message, in parts if it is too long.
    pub(crate) fn send(
        &mut self,
        now: Time,
        link: FeedLinkId,
        message: &Message,
        outputs: &mut Vec<FeedOutput>,
    ) {
        let Some(peer) = self.peers.get_mut(&link) else {
            return;
        };
        let bytes = message.encode();
        if bytes.len() > peer.options.message_bytes_max {
            peer.outgoing.push(bytes);
            return;
        }
        peer.spend(now, bytes.len());
        outputs.push(FeedOutput::Send { link, bytes });
    }
}
