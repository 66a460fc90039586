//! Messages and announcements to neighbours.

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::{Peer, SendErrorKind};
use dhlrs_wire::{Envelope, Message, Opaque, Refusal, RefusalKind};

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
        message: Envelope,
        out: &mut Vec<Output>,
    ) -> Result<(), Unsent> {
        let bytes = match message.encode() {
            Ok(bytes) => bytes,
            Err(error) => {
                let refusal = Refusal::new(RefusalKind::TooLarge, error);
                return self.refuse(now, peer, message, refusal, out);
            }
        };
        if let Some((of, piece_bytes)) = piece_of(&message).filter(|_| self.suits_thin_lines(peer))
        {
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
        if matches!(message, Envelope::Plain(Message::Announce(_)))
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
        message: &Envelope,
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
            if let Some((id, timeout_ms)) = message.request_timeout() {
                // The time in this queue counts against the timeout of the next processes on the route.
                let Some(left_ms) = left_ms(id) else {
                    continue;
                };
                *timeout_ms = u32::try_from(left_ms).unwrap_or(u32::MAX).min(*timeout_ms);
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
        while let Some(message) = self.slicing.next(now.monotonic_ms, peer) {
            if !self.transmit(now, peer, message.encode(), out) {
                return self.slicing.put_back(peer, message);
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
        !sent.is_err_and(|error| error.kind() == SendErrorKind::Full)
    }

    /// Sends the refusal to the process or the caller that waits for the message.
    fn refuse(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        mut message: Envelope,
        refusal: Refusal,
        out: &mut Vec<Output>,
    ) -> Result<(), Unsent> {
        if let Some((id, _)) = message.request_timeout() {
            return Err(Unsent::Request { id, refusal });
        }
        match message {
            Envelope::Plain(Message::Reply { id, result: Ok(_) })
            | Envelope::Opaque(Opaque::Reply { id, .. }) => {
                self.send(now, peer, Envelope::answer(id, Err(refusal)), out)
            }
            Envelope::Plain(Message::Deliver { id, .. })
            | Envelope::Opaque(Opaque::Deliver { id, .. }) => {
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
fn piece_of(message: &Envelope) -> Option<(PieceOf, usize)> {
    let of = match message {
        Envelope::Plain(Message::Request(request)) => PieceOf::Request(request.id),
        Envelope::Plain(Message::Reply { id, .. }) => PieceOf::Reply(*id),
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
