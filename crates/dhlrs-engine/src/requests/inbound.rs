//! The requests and answers that neighbours send.

use std::sync::Arc;

use dhlrs_link::Peer;

use dhlrs_wire::{HOPS_MAX, Message, Refusal, RefusalKind, RequestMessage, Undecodable, WireError};

use crate::access::Sight;
use crate::peers::lane::PieceOf;
use crate::requests::origin::Origin;
use crate::requests::pending::Destination;
use crate::requests::{NewRequest, Router};

impl Router<'_> {
    pub(crate) fn request_from(&mut self, peer: &Arc<Peer>, message: RequestMessage) {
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
        let sight = trust
            .limit()
            .filter(|_| !trust.only_reads_status)
            .map(|limit| {
                Arc::new(Sight {
                    limit: limit.clone(),
                    store: message.store.clone(),
                    ends_here: self.answers_to(&message.target),
                })
            });
        // The caller may have lost its rights in a change that the other member has yet to apply.
        let claim = message.principal.as_ref().zip(self.peers.rights_version());
        if claim.is_some_and(|(claim, version)| claim.predates(version)) {
            let why = format!(
                "{} has not caught up with the rights of its cluster",
                peer.name
            );
            let refusal = Refusal::new(RefusalKind::Unavailable, why);
            return self.send(peer, Message::answer(message.id, Err(refusal)));
        }
        let principal = match message.principal {
            Some(claim) if self.is_member(peer) => claim.into_principal().map(Arc::new),
            _ => Some(trust.principal.clone()),
        };
        let mut request = NewRequest {
            origin: Origin::Link {
                peer: peer.clone(),
                id: message.id,
                sight,
            },
            principal,
            is_of_neighbour,
            // A relay accepts any claimed source, even its own name. It always counts the hop, so the hop count reveals
            // a relayed request.
            is_of_admin: trust.principal.is_admin() && is_of_neighbour && message.hops == HOPS_MAX,
            senders: message.senders,
            scopes: message.scopes,
            source: message.source,
            target: message.target,
            store: message.store,
            hops: message.hops,
            body: message.request,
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

    /// Fails the request that an undecodable message belongs to.
    pub(crate) fn undecodable_from(
        &mut self,
        peer: &Arc<Peer>,
        header: Undecodable,
        error: &WireError,
    ) {
        match header {
            Undecodable::Request { id } => {
                let refusal = Refusal::cannot_decode(self.node(), "the request", error);
                self.send(peer, Message::answer(id, Err(refusal)));
            }
            Undecodable::Reply { id } | Undecodable::Deliver { id }
                if self.was_sent_to(peer, id) =>
            {
                self.abort(id, Refusal::cannot_decode(self.node(), "the answer", error));
            }
            Undecodable::Reply { .. } | Undecodable::Deliver { .. } => {}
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
}
