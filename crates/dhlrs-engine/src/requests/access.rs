//! The requests of neighbours that this process refuses before it executes them or passes them on.

use dhlrs_link::Peer;
use dhlrs_wire::{BlobRequest, DraftsRequest, ExtendedRequest, Refusal, RefusalKind, Request};

use crate::engine::Engine;
use crate::requests::Ask;
use crate::requests::body::{Asked, Decoded};

impl Engine {
    /// Sets whether the process passes the requests of neighbours on, and announces its routes to them. By default it does.
    /// Call this before the first link opens.
    pub fn set_relay(&mut self, relays: bool) {
        self.relays = relays;
    }

    pub(crate) fn check_access(&self, peer: &Peer, ask: &Ask) -> Result<(), Refusal> {
        let (own, is_mine) = (self.node(), self.answers_to(&ask.target));
        if !is_mine && !self.relays {
            let message = format!("no route to {}: {own} passes no requests on", ask.target);
            return Err(Refusal::new(RefusalKind::NoRoute, message));
        }
        // A request has no store id, so a store of the same name elsewhere counts as a replica.
        let Some((name, store)) = ask
            .store
            .as_ref()
            .and_then(|name| self.stores.get_key_value(name))
        else {
            return Ok(());
        };
        if !store.is_revoked(&peer.key) {
            return Ok(());
        }
        // The store refuses the neighbour's own writes for good. Those of others may find another route.
        let is_final = is_mine && ask.source == peer.name;
        let kind = match (effect(&ask.request), is_final) {
            (Effect::None, _) | (Effect::Opens | Effect::InSession, true) => return Ok(()),
            // Senders know that this refusal has used no counter.
            (Effect::InSession, false) => RefusalKind::Denied,
            (Effect::Opens | Effect::Other, _) => RefusalKind::NotGranted,
        };
        let message = format!(
            "the root of {name} has revoked {}: {own} accepts no write to that store from or through it",
            peer.name
        );
        Err(Refusal::new(kind, message))
    }
}

/// The effect of a request on the content of a store.
enum Effect {
    None,
    /// The opening of a session for writes.
    Opens,
    /// A write with a counter of its session.
    InSession,
    /// A change of drafts or attachments.
    Other,
}

fn effect(request: &Asked) -> Effect {
    let extended = |request: &ExtendedRequest| match request {
        ExtendedRequest::Write { .. } | ExtendedRequest::Writes(_) => Effect::InSession,
        other if other.is_write() => Effect::Other,
        _ => Effect::None,
    };
    match request {
        Asked::Decoded(Decoded::Plain(request)) => match request {
            Request::OpenSession => Effect::Opens,
            Request::Write(_) => Effect::InSession,
            Request::Drafts(DraftsRequest::Apply { .. } | DraftsRequest::Drop) => Effect::Other,
            Request::Blob(blob)
                if matches!(**blob, BlobRequest::Offer(_) | BlobRequest::Put { .. }) =>
            {
                Effect::Other
            }
            _ => Effect::None,
        },
        Asked::Decoded(Decoded::Extended(request)) => extended(request),
        // The request of a later build may be a write.
        Asked::Opaque(body) => ExtendedRequest::decode(body.clone())
            .as_ref()
            .map_or(Effect::InSession, extended),
    }
}
