//! The requests of neighbours that this process refuses before it executes them or passes them on.

use dhlrs_link::Peer;
use dhlrs_wire::{Refusal, RefusalKind, RequestEffect};

use crate::requests::{NewRequest, Router};

impl Router<'_> {
    pub(super) fn check_access(&self, peer: &Peer, request: &NewRequest) -> Result<(), Refusal> {
        use RequestEffect::{
            ClosesSession, Decides, Maintains, OpensSession, Reads, Uploads, Writes,
        };

        let (node, ends_here) = (self.node(), self.answers_to(&request.target));
        if !ends_here && !self.peers.relays() {
            let message = format!(
                "no route to {}: {node} passes no requests on",
                request.target
            );
            return Err(Refusal::new(RefusalKind::NoRoute, message));
        }
        // A request has no store id, so a store of the same name elsewhere counts as a replica.
        let has_revoked = |name: &&_| {
            self.stores
                .get(name)
                .is_some_and(|store| store.is_revoked(&peer.key))
        };
        let Some(name) = request.store.as_ref().filter(has_revoked) else {
            return Ok(());
        };
        let kind = match request.body.facts().effect {
            // The store checks who may decide.
            Reads | ClosesSession | Decides => return Ok(()),
            // The store refuses the neighbour's own writes for good. Those of others may find another route.
            OpensSession | Writes if ends_here && request.source == peer.name => return Ok(()),
            // Senders know that this refusal has used no counter.
            Writes => RefusalKind::Denied,
            OpensSession | Maintains | Uploads => RefusalKind::NotGranted,
        };
        let message = format!(
            "the root of {name} has revoked {}: {node} accepts no write to that store from or through it",
            peer.name
        );
        Err(Refusal::new(kind, message))
    }
}
