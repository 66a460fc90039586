//! The requests and answers that neighbours send. Messages from newer builds are relayed using only their header.

use std::sync::Arc;

use dhlrs_link::Peer;
use dhlrs_path::NodeName;
use dhlrs_wire::{
    AnyReply, AnyRequest, HOPS_MAX, Opaque, RELAY_LEVEL, Refusal, RefusalKind, RequestMessage,
};

use crate::access::Sight;
use crate::peers::lane::PieceOf;
use crate::requests::origin::Origin;
use crate::requests::pending::Destination;
use crate::requests::{Body, NewRequest, Router};

impl Router<'_> {
    pub(crate) fn request_from(
        &mut self,
        peer: &Arc<Peer>,
        message: RequestMessage<Body>,
        wants_details: bool,
    ) {
        if self
            .requests
            .pending
            .of_neighbour(peer, message.id)
            .is_some()
        {
            // With two requests under one number, their answers could not be told apart.
            let why = "the neighbour has reused a request ID";
            return self.peers.refuse_message(self.now, peer, why, self.out);
        }
        let (trust, is_of_neighbour) = (self.peers.trust(peer), message.source == peer.name);
        let sight = trust.limit().map(|limit| {
            Arc::new(Sight {
                limit: limit.clone(),
                store: message.store.clone(),
                ends_here: self.answers_to(&message.target),
            })
        });
        let own = || Some(trust.principal.clone());
        let (body, principal) = match message.request {
            Body::Known(AnyRequest::Delegated(writes)) => {
                let (request, claimed) = writes.into_parts();
                let principal = if self.is_member(peer) {
                    claimed.map(Arc::new)
                } else {
                    own()
                };
                (Body::Known(request), principal)
            }
            // An earlier member passes on its callers' writes under the cluster's key.
            body if self.is_member(peer) && !self.passes_principals(peer) => (body, None),
            body => (body, own()),
        };
        let mut request = NewRequest {
            origin: Origin::Link {
                peer: peer.clone(),
                id: message.id,
                sight,
                wants_details,
            },
            principal,
            is_of_neighbour,
            // A relay accepts any claimed source, even its own name. It always counts the hop, so the hop count reveals
            // a relayed request.
            is_of_admin: trust.principal.is_admin() && is_of_neighbour && message.hops == HOPS_MAX,
            source: message.source,
            target: message.target,
            store: message.store,
            hops: message.hops,
            body,
            timeout_ms: message.timeout_ms.into(),
        };
        if let Err(refusal) = self.admit(peer, &mut request) {
            return self.answer(request.origin, Err(refusal));
        }
        request.hops = request.hops.saturating_sub(1);
        self.dispatch(request);
    }

    /// Handles flow-control credit for a neighbour's watch. `id` is the neighbour's request number.
    pub(crate) fn credit_from(&mut self, peer: &Arc<Peer>, id: u64, changes: u32) {
        if let Some(local_id) = self.requests.pending.of_neighbour(peer, id) {
            self.credit(local_id, changes);
        }
    }

    /// Cancels a neighbour's request. `id` is the neighbour's request number.
    pub(crate) fn cancel_from(&mut self, peer: &Arc<Peer>, id: u64) {
        self.peers.withdraw(peer, PieceOf::Reply(id));
        if let Some(local_id) = self.requests.pending.of_neighbour(peer, id) {
            self.cancel(local_id);
        }
    }

    /// Whether the request was sent to this neighbour. Only then may the neighbour answer it.
    pub(crate) fn was_sent_to(&self, peer: &Arc<Peer>, id: u64) -> bool {
        let pending = self.requests.pending.get(id);
        pending.is_some_and(|pending| matches!(&pending.place, Destination::Peer(at) if at == peer))
    }

    /// Handles an encoded reply. Only the requesting process and the direct neighbour of a limited key decode it.
    pub(crate) fn complete_opaquely(&mut self, local_id: u64, body: Vec<u8>) {
        let pending = self.requests.pending.get(local_id);
        let Some(pending) = pending.filter(|pending| !pending.streaming) else {
            return;
        };
        if !matches!(pending.origin, Origin::Link { sight: None, .. })
            && let Some(reply) = AnyReply::decode(&body)
        {
            return self.complete(local_id, Ok(reply));
        }
        match self.opaque_receiver(&pending.origin) {
            Ok((peer, id)) => {
                self.requests.pending.remove(local_id);
                self.send(&peer, Opaque::Reply { id, body });
            }
            Err(too_old) => self.fail(local_id, Refusal::cannot_decode(&too_old, "the answer")),
        }
    }

    /// Relays a stream delivery that only a newer build can decode.
    pub(crate) fn deliver_opaquely(&mut self, local_id: u64, body: Vec<u8>) {
        let pending = self.requests.pending.get(local_id);
        let Some(pending) = pending.filter(|pending| pending.streaming) else {
            return;
        };
        match self.opaque_receiver(&pending.origin) {
            Ok((peer, id)) => self.send(&peer, Opaque::Deliver { id, body }),
            Err(too_old) => self.abort(
                local_id,
                Refusal::cannot_decode(&too_old, "a piece of the stream"),
            ),
        }
    }

    fn admit(&self, peer: &Peer, request: &mut NewRequest) -> Result<(), Refusal> {
        if request.hops == 0 && !self.answers_to(&request.target) {
            let message = format!("{} is more than {HOPS_MAX} hops away", request.target);
            return Err(Refusal::new(RefusalKind::HopLimit, message));
        }
        self.check_access(peer, request)?;
        if !self.requests.pending.has_room_for(peer) {
            let message = "too many requests from this neighbour are in flight: wait for answers";
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        Ok(())
    }

    /// Returns the neighbour to which an undecoded answer is relayed, and that neighbour's id for the request.
    ///
    /// # Errors
    ///
    /// If the receiving process is too old for opaque answers, the error is that process's name.
    fn opaque_receiver(&self, origin: &Origin) -> Result<(Arc<Peer>, u64), NodeName> {
        match origin {
            Origin::Link {
                peer,
                id,
                sight: None,
                ..
            } if self.peers.accepts(peer, RELAY_LEVEL) => Ok((peer.clone(), *id)),
            Origin::Link {
                peer, sight: None, ..
            } => Err(peer.name.clone()),
            _ => Err(self.node().clone()),
        }
    }
}
