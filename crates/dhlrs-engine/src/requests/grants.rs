//! The checks of a neighbour's grant in a replicated store with a root key.
//!
//! A build without this module opens no replica, and so has no store that a grant protects.

use dhlrs_feed::Capability;
use dhlrs_link::Peer;
use dhlrs_path::StoreName;
use dhlrs_wire::access::{Right, writable_paths};
use dhlrs_wire::{Refusal, RequestEffect};

use crate::requests::access::refusal_without_grant;
use crate::requests::{NewRequest, Router};

impl Router<'_> {
    /// Checks the grants of a request's senders, if its store has a root key.
    pub(super) fn check_grants(&self, peer: &Peer, request: &NewRequest) -> Result<(), Refusal> {
        use RequestEffect::{OpensSession, Writes};

        let (node, ends_here) = (self.node(), self.answers_to(&request.target));
        let effect = request.body.facts().effect;
        let Some(kind) = refusal_without_grant(effect) else {
            return Ok(());
        };
        let Some(name) = &request.store else {
            return Ok(());
        };
        let Some(store) = self
            .stores
            .get(name)
            .filter(|store| store.replica().control_log().is_some())
        else {
            return Ok(());
        };
        // A request has no store id, so a store of the same name elsewhere is treated as a replica.
        if store.replica().is_revoked(&peer.key) {
            // The store permanently refuses the neighbour's own writes. Writes that the neighbour relays may find
            // another route.
            if matches!(effect, OpensSession | Writes) && ends_here && request.is_of_neighbour {
                return Ok(());
            }
            let message = format!(
                "the root key of {name} has revoked {}: {node} accepts no write to that store from or through it",
                peer.name
            );
            return Err(Refusal::new(kind, message));
        }
        for key in request.senders.iter().filter(|_| ends_here) {
            let message = match store
                .replica()
                .grant_of(key)
                .filter(|grant| !grant.is_empty())
            {
                // The store enforces the restrictions of the neighbour's grant only.
                Some(grant) if *key == peer.key || grant == Capability::default() => continue,
                Some(_) => format!(
                    "the grant of {key} is restricted, so its writes to {name} cannot be relayed: link it with {node}"
                ),
                None => format!(
                    "{node} knows no grant of {key}, which has sent or relayed this write: run `dhlrs grant '//{name}' {key}` \
                     at the node with the root key, and then `dhlrs evict` if the key keeps no replica"
                ),
            };
            return Err(Refusal::new(kind, message));
        }
        Ok(())
    }

    /// The error completes the sentence "The key may not".
    pub(super) fn check_grant_of_mover(&self, peer: &Peer, name: &StoreName) -> Result<(), String> {
        let principal = &self.peers.trust(peer).principal;
        if let Some(store) = self.stores.get(name)
            && store.replica().control_log().is_some()
            && (store.replica().is_revoked(&peer.key)
                || !principal.is_admin()
                    && store.replica().grant_of(&peer.key) != Some(Capability::default()))
        {
            return Err(format!(
                "move a record of {name}: that needs a grant without restrictions"
            ));
        }
        Ok(())
    }

    /// Whether the request is an attachment upload from a granted replica. A replica whose events are accepted also
    /// sends the attachments that those events reference.
    pub(super) fn is_upload_of_granted_copy(&self, peer: &Peer, request: &NewRequest) -> bool {
        let (RequestEffect::Uploads, Some(name)) = (request.body.facts().effect, &request.store)
        else {
            return false;
        };
        let paths = writable_paths(self.peers.trust(peer).principal.permits(), name);
        self.peers.has_store(peer, Right::Read, name)
            && self
                .stores
                .get(name)
                .is_some_and(|store| store.replica().is_granted_within(&peer.key, &paths))
    }
}
