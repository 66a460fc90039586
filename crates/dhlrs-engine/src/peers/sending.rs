//! Messages and announcements to neighbours.

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::{Peer, SendError};
use dhlrs_wire::{Message, Refusal, RefusalKind};

use crate::peers::Peers;
use crate::peers::lane::PieceOf;
use crate::peers::send_queue::{Unsent, stream_end};
use crate::port::Output;

impl Peers {
    /// Sends a message, or queues it until the neighbour's session has room.
    ///
    /// # Errors
    ///
    /// Fails if a request or a stream delivery is too large, or does not fit into the queue.
    pub(crate) fn send(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        mut message: Message,
        out: &mut Vec<Output>,
    ) -> Result<(), Unsent> {
        let bytes = match message.encode() {
            Ok(bytes) => bytes,
            Err(_)
                if let Message::Reply {
                    result: Ok(reply), ..
                } = &mut message
                    && reply.drop_details() =>
            {
                return self.send(now, peer, message, out);
            }
            Err(error) => {
                let refusal = Refusal::new(RefusalKind::TooLarge, error);
                return self.refuse(now, peer, message, refusal, out);
            }
        };
        if let Some((of, piece_bytes)) = piece_of(&message) {
            if !self.slicing.push(peer, of, bytes, piece_bytes) {
                let why = format!("too many pieces are waiting to be sent to {}", peer.name);
                return self.refuse(
                    now,
                    peer,
                    message,
                    Refusal::new(RefusalKind::Overloaded, why),
                    out,
                );
            }
            self.send_slices(now, peer, out);
            return Ok(());
        }
        let length = bytes.len();
        if !self.queues.has(peer) && self.transmit(now, peer, bytes, out) {
            return Ok(());
        }
        // Once the queue has room, the neighbour receives the routes that are current at that time.
        if matches!(message, Message::Announce(_))
            && self.queues.is_full(peer)
            && let Some(neighbour) = self.connected.get_mut(&peer.name)
        {
            neighbour.announced = None;
        }
        self.queues.push(peer, message, length)
    }

    /// Sends a message ahead of the queue. Returns `false` if the neighbour's session is full.
    pub(crate) fn try_send(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        message: &Message,
        out: &mut Vec<Output>,
    ) -> bool {
        match message.encode() {
            Ok(bytes) => self.transmit(now, peer, bytes, out),
            Err(error) => {
                out.push(unsent_warning(peer, &error));
                true
            }
        }
    }

    /// Sends the queued messages while the neighbour's session has room. `left_ms` returns the remaining time of a
    /// request, or `None` if the request has ended.
    pub(crate) fn flush(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        left_ms: impl Fn(u64) -> Option<u64>,
        out: &mut Vec<Output>,
    ) {
        while let Some(mut message) = self.queues.pop(peer) {
            if let Message::Request(request) = &mut message {
                // The time in this queue counts against the timeout of the next processes on the route.
                let Some(left_ms) = left_ms(request.id) else {
                    continue;
                };
                request.timeout_ms = u32::try_from(left_ms)
                    .unwrap_or(u32::MAX)
                    .min(request.timeout_ms);
            }
            if !self.try_send(now, peer, &message, out) {
                return self.queues.put_back(peer, message);
            }
        }
        self.queues.remove(peer);
        if self
            .neighbour(&peer.name)
            .is_some_and(|neighbour| neighbour.announced.is_none())
        {
            self.announce_to(now, &peer.name, out);
        }
        self.send_slices(now, peer, out);
    }

    /// Sends the slices and their answers that are due, while the neighbour's session has room.
    pub(super) fn send_slices(&mut self, now: Time, peer: &Arc<Peer>, out: &mut Vec<Output>) {
        while let Some(slice) = self.slicing.next(now.monotonic_ms, peer) {
            let message = Message::Slice(slice);
            if !self.try_send(now, peer, &message, out)
                && let Message::Slice(slice) = message
            {
                return self.slicing.put_back(peer, slice);
            }
        }
    }

    /// Drops the unsent rest of a cancelled request's piece.
    pub(crate) fn withdraw(&mut self, peer: &Peer, of: PieceOf) {
        if let Some(lane) = self.slicing.lane_mut(peer) {
            lane.withdraw(of);
        }
    }

    /// Drops all messages to a neighbour whose session is lost.
    pub(crate) fn drop_queue(&mut self, peer: &Peer) {
        self.queues.remove(peer);
        self.slicing.remove(peer);
    }

    /// Passes an encoded message to the link. Returns `false` if the neighbour's session is full. Without a session the
    /// message is dropped; a request is then refused when the loss of the session is noticed.
    fn transmit(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        bytes: Vec<u8>,
        out: &mut Vec<Output>,
    ) -> bool {
        let sent = self.with_links(out, |links, outputs| {
            links.send(now, peer, bytes.into(), outputs)
        });
        sent != Err(SendError::Full)
    }

    /// Sends the refusal to the process or the caller that waits for the message.
    fn refuse(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        message: Message,
        refusal: Refusal,
        out: &mut Vec<Output>,
    ) -> Result<(), Unsent> {
        match message {
            Message::Request(request) => Err(Unsent::Request {
                id: request.id,
                refusal,
            }),
            Message::Reply { id, result: Ok(_) } => {
                self.send(now, peer, Message::answer(id, Err(refusal)), out)
            }
            Message::Deliver { id, .. } => {
                self.send(now, peer, stream_end(id, refusal), out)?;
                Err(Unsent::Stream { id })
            }
            _ => {
                out.push(unsent_warning(peer, &refusal));
                Ok(())
            }
        }
    }
}

/// If a message carries a blob piece, returns the request that the piece belongs to, and the piece's size.
fn piece_of(message: &Message) -> Option<(PieceOf, usize)> {
    let of = match message {
        Message::Request(request) => PieceOf::Request(request.id),
        Message::Reply { id, .. } => PieceOf::Reply(*id),
        _ => return None,
    };
    Some((of, message.piece_bytes()?))
}

fn unsent_warning(peer: &Peer, why: &dyn std::fmt::Display) -> Output {
    Output::Warning(format!(
        "a message to {} could not be sent: {why}",
        peer.name
    ))
}
