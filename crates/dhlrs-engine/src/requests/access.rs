//! Access checks on neighbours' requests, applied before this process executes or relays a request.

use dhlrs_link::Peer;
use dhlrs_store::Authority;
use dhlrs_wire::access::{AdminRequest, Right};
use dhlrs_wire::{
    HOPS_MAX, ReadTree, RecordMove, Refusal, RefusalKind, Request, RequestEffect, View,
    WritePurpose,
};

use crate::access::is_for_any_replica;
use crate::requests::origin::Origin;
use crate::requests::{NewRequest, Router};

const AS_ADMIN: &str = "act as an admin: that needs a direct link, and a line `KEY admin` or, without an access file, the node's own user";

impl Router<'_> {
    /// Checks a neighbour's right to make a request. For a limited key, also replaces the claimed source, and any write
    /// reason that the key may not use.
    pub(super) fn check_access(
        &self,
        peer: &Peer,
        request: &mut NewRequest,
    ) -> Result<(), Refusal> {
        let ends_here = self.answers_to(&request.target);
        let denied = |what: &str| {
            Refusal::new(
                RefusalKind::Denied,
                format!("at {}, the key {} may not {what}", self.node(), peer.key),
            )
        };
        let trust = self.peers.trust(peer);
        if trust.only_reads_status {
            let is_status = matches!(
                request.body,
                Request::Status { .. } | Request::Names { .. } | Request::Roster(_)
            );
            if is_status && ends_here {
                return Ok(());
            }
            let message = format!(
                "{} has not caught up with the rights of its cluster, and shows only its status",
                self.node()
            );
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        }
        if trust.only_syncs() && !self.serves_sync(request) {
            return Err(denied(&format!(
                "do more than sync replicated stores, because that node has only dialled it: start that node with --allow {}, or with --access and a line for the key",
                peer.key
            )));
        }
        if let Request::Admin(admin) = &mut request.body
            && let AdminRequest::Move(moving) = &mut **admin
        {
            if !ends_here || request.hops != HOPS_MAX {
                return Err(denied(
                    "move a record to another store: that needs a direct link",
                ));
            }
            moving.principal = Some((*trust.principal).clone());
            return self.check_move(peer, moving).map_err(|what| denied(&what));
        }
        if let Request::Admin(admin) = &request.body {
            let is_own_enrolment = !admin.needs_admin() && request.hops == HOPS_MAX;
            return match ends_here && (request.is_of_admin || is_own_enrolment) {
                true => Ok(()),
                false => Err(denied(AS_ADMIN)),
            };
        }
        if request.body.facts().effect == RequestEffect::Repairs {
            // A member passes the request on to its leader.
            let is_of_member = self.peers.is_member_key(&peer.key);
            if !(ends_here && (request.is_of_admin || is_of_member)) {
                return Err(denied(AS_ADMIN));
            }
        }
        if let Origin::Link {
            sight: Some(sight), ..
        } = &request.origin
        {
            match sight
                .limit
                .check(&request.body, request.store.as_ref(), ends_here)
            {
                Ok(()) => {}
                #[cfg(feature = "replicated")]
                Err(_) if ends_here && self.is_upload_of_granted_copy(peer, request) => {}
                Err(what) => return Err(denied(&what)),
            }
            if let Some(store) = &request.store {
                let ruled = self.stores.iter().filter(|(_, store)| store.has_rules());
                sight
                    .limit
                    .check_reasons(
                        &mut request.body,
                        store,
                        ends_here,
                        ruled.map(|(name, _)| name),
                    )
                    .map_err(denied)?;
                sight
                    .limit
                    .add_file_scopes(&mut request.body, store, ends_here);
            }
            request.source = sight
                .limit
                .source(peer, &request.source)
                .ok_or_else(|| denied("use this name"))?;
        }
        self.check_passage(peer, request)
    }

    /// The node writes both stores itself, so they cannot enforce the restrictions of a grant. The error completes the
    /// sentence "The key may not".
    fn check_move(&self, peer: &Peer, moving: &RecordMove) -> Result<(), String> {
        let principal = &self.peers.trust(peer).principal;
        if WritePurpose::of(moving.reason.as_deref()) == WritePurpose::QuietRestore {
            return Err("suppress rule reactions in a move".to_owned());
        }
        for name in [&moving.from, &moving.to] {
            let writable = principal.scope(Right::Write, true);
            writable.check(name, std::slice::from_ref(&moving.path))?;
            #[cfg(feature = "replicated")]
            self.check_grant_of_mover(peer, name)?;
        }
        Ok(())
    }

    /// Whether a request asks for no more than another replica of one of this process's stores gets.
    fn serves_sync(&self, request: &NewRequest) -> bool {
        let store = request
            .store
            .as_ref()
            .and_then(|name| self.stores.get(name));
        let is_replica = store.is_some_and(|store| store.authority() == Authority::Replicated);
        let is_sync = match &request.body {
            Request::Read(read) => match read.tree {
                ReadTree::Present => read.view == View::Stored,
                ReadTree::Reduced(_) => true,
                _ => false,
            },
            body => is_for_any_replica(body),
        };
        is_replica && is_sync && self.answers_to(&request.target)
    }

    /// Checks the route of a request, and adds the neighbour to the senders that need a grant.
    fn check_passage(&self, peer: &Peer, request: &mut NewRequest) -> Result<(), Refusal> {
        let (node, ends_here) = (self.node(), self.answers_to(&request.target));
        if !ends_here && !self.peers.relays() {
            let message = format!(
                "no route to {}: {node} does not relay requests",
                request.target
            );
            return Err(Refusal::new(RefusalKind::NoRoute, message));
        }
        if self.requests.neighbours_only_read && request.body.facts().effect != RequestEffect::Reads
        {
            let message =
                format!("{node} signs only its own writes: write to another replica of the store");
            return Err(Refusal::new(RefusalKind::Denied, message)
                .with_cause(dhlrs_wire::RefusalCause::BrowserReplica));
        }
        if refusal_without_grant(request.body.facts().effect).is_some()
            && !self.peers.trust(peer).principal.is_admin()
        {
            request.senders.push(peer.key);
        }
        #[cfg(feature = "replicated")]
        self.check_grants(peer, request)?;
        Ok(())
    }
}

/// `None`: a request with this effect needs no grant.
pub(super) const fn refusal_without_grant(effect: RequestEffect) -> Option<RefusalKind> {
    use RequestEffect::{
        ClosesSession, Decides, Maintains, OpensSession, Reads, Repairs, Uploads, Writes,
    };

    match effect {
        // The store authorises control requests.
        Reads | ClosesSession | Decides => None,
        // Senders know that this refusal has consumed no session counter, so a forward keeps its changes.
        Writes => Some(RefusalKind::Denied),
        OpensSession | Maintains | Repairs | Uploads => Some(RefusalKind::NotGranted),
    }
}
