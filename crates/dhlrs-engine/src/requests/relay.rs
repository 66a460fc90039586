//! Extended messages, and those of later builds. They are forwarded by their header, and so are the answers to them.

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::NodeName;
use dhlrs_wire::{
    Delivery, ExtendedReply, Message, Opaque, RELAY_LEVEL, Refusal, RefusalKind, Reply, WireError,
};

use crate::compat::extended::{ExtendedOutput, Outputs};
use crate::engine::Engine;
use crate::requests::pending::Origin;

/// The protocol level of messages that this build cannot decode. It stands for any later level.
pub(crate) const UNKNOWN_LEVEL: u16 = u16::MAX;

/// A message to a neighbour.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Known(Message),
    Opaque(Opaque),
}

impl Outgoing {
    pub(crate) fn encode(&self) -> Result<Vec<u8>, WireError> {
        match self {
            Self::Known(message) => message.encode(),
            Self::Opaque(opaque) => opaque.encode(),
        }
    }

    /// For a request, its number and its remaining time in ms. `None` for other messages.
    pub(crate) fn request(&mut self) -> Option<(u64, &mut u32)> {
        match self {
            Self::Known(Message::Request(request)) => Some((request.id, &mut request.timeout_ms)),
            Self::Opaque(Opaque::Request { head, .. }) => Some((head.id, &mut head.timeout_ms)),
            _ => None,
        }
    }
}

impl From<Message> for Outgoing {
    fn from(message: Message) -> Self {
        Self::Known(message)
    }
}

impl From<Opaque> for Outgoing {
    fn from(opaque: Opaque) -> Self {
        Self::Opaque(opaque)
    }
}

impl Engine {
    /// Whether a neighbour can decode messages of this level, or forward them.
    pub(crate) fn takes(&self, peer: &Peer, level: u16) -> bool {
        // Without a session the level is unknown. The message is then dropped, and its request refused when the loss of the
        // session is noticed.
        let theirs = self.links.level(peer);
        theirs.is_none_or(|theirs| theirs >= level.min(RELAY_LEVEL))
    }

    /// The header of a message that this build cannot decode. `None` if the message is invalid.
    pub(crate) fn opaque(&self, peer: &Peer, message: &[u8]) -> Option<Opaque> {
        // A neighbour that forwards only messages that it can decode cannot send one of a later build.
        let may_be = self.takes(peer, UNKNOWN_LEVEL);
        may_be.then(|| Opaque::decode(message)).flatten()
    }

    /// Takes an extended reply of this process to a request.
    pub(crate) fn answered_extended(
        &mut self,
        now: Time,
        own: u64,
        reply: &ExtendedReply,
        out: &mut Outputs,
    ) {
        match reply.encode() {
            Ok(body) => self.answered_opaquely(now, own, body, out),
            Err(error) => {
                let refusal = Refusal::new(RefusalKind::TooLarge, error);
                self.answered(now, own, Err(refusal), out);
            }
        }
    }

    /// Takes the one answer to a request, which is no plain reply. It is decoded for a caller here, and forwarded otherwise.
    pub(crate) fn answered_opaquely(
        &mut self,
        now: Time,
        own: u64,
        body: Vec<u8>,
        out: &mut Outputs,
    ) {
        let Some(pending) = self.pending.get(own).filter(|pending| !pending.streaming) else {
            return;
        };
        if let Origin::Call(call) = pending.origin
            && let Some(reply) = ExtendedReply::decode(&body)
        {
            self.pending.remove(own);
            return out.push(ExtendedOutput::Reply { call, reply });
        }
        if let Origin::Errand { store, errand } = &pending.origin
            && let Some(reply) = ExtendedReply::decode(&body)
        {
            let (store, errand) = (store.clone(), *errand);
            self.pending.remove(own);
            return self.store_input(
                now,
                &store,
                dhlrs_store::ExtendedInput::ErrandReply { errand, reply },
            );
        }
        if let Origin::Outbox(attempt) = &pending.origin
            && let Some(ExtendedReply::Written(outcomes)) = ExtendedReply::decode(&body)
            && attempt.writes() == outcomes.len()
        {
            let mut effects = Vec::new();
            let results = outcomes.into_iter().map(|own| own.map(Reply::Written));
            self.outbox.written(now, attempt, results, &mut effects);
            self.pending.remove(own);
            return self.outbox_effects(now, effects, out);
        }
        match self.reader(&pending.origin) {
            Ok((peer, id)) => {
                self.pending.remove(own);
                self.send_to(now, &peer, Opaque::Reply { id, body }, out);
            }
            Err(too_old) => {
                let mut refusal = cannot_decode(&too_old, "the answer");
                if pending.is_write {
                    refusal = refusal.with_unknown_outcome();
                }
                self.answered(now, own, Err(refusal), out);
            }
        }
    }

    /// Forwards a piece of a stream from this neighbour, which only a later build can decode.
    pub(crate) fn delivered_opaquely(
        &mut self,
        now: Time,
        from: &Arc<Peer>,
        own: u64,
        body: Vec<u8>,
        out: &mut Outputs,
    ) {
        let Some(pending) = self.pending.get(own).filter(|pending| pending.streaming) else {
            return;
        };
        match self.reader(&pending.origin) {
            Ok((peer, id)) => self.send_to(now, &peer, Opaque::Deliver { id, body }, out),
            Err(too_old) => {
                let refusal = cannot_decode(&too_old, "a piece of the stream");
                self.delivered(now, own, Delivery::Ended(Box::new(refusal)), out);
                self.send_to(now, from, Message::Cancel { id: own }, out);
            }
        }
    }

    /// The neighbour that gets an opaque answer, and its number for the request.
    ///
    /// # Errors
    ///
    /// The name of the process that would get the answer, if it is too old for opaque answers.
    fn reader(&self, origin: &Origin) -> Result<(Arc<Peer>, u64), NodeName> {
        match origin {
            Origin::Link { peer, id } if self.takes(peer, UNKNOWN_LEVEL) => Ok((peer.clone(), *id)),
            Origin::Link { peer, .. } => Err(peer.name.clone()),
            _ => Err(self.node().clone()),
        }
    }
}

/// The refusal of a message that `node` is too old to decode.
pub(crate) fn cannot_decode(node: &NodeName, what: &str) -> Refusal {
    let message = format!("{node} cannot decode {what}: upgrade dhlrs there");
    Refusal::new(RefusalKind::Unsupported, message)
}
