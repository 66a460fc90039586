//! Finds the destination that answers a request, and passes the request to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_store::Input as StoreInput;
use dhlrs_store::{Caller, RequestId, Role};
use dhlrs_wire::access::Right;
use dhlrs_wire::{
    BlobRequest, ClaimedPrincipal, Message, Refusal, RefusalKind, Request, RequestEffect,
    RequestMessage, RequestTarget,
};

use crate::port::CallId;
use crate::port::member::ANY;
use crate::requests::origin::Origin;
use crate::requests::pending::{Binding, Destination};
use crate::requests::{Event, NewRequest, Router};

/// Time in ms for which a neighbour's request is kept after its timeout, so that the sender's timeout ends first.
const GRACE_MS: u64 = 1_000;
/// The maximum time in ms by which a working node can prolong a request, including the time in its queue.
pub const PROLONGED_MS_MAX: u64 = 300_000;

impl Router<'_> {
    pub(super) fn dispatch(&mut self, mut request: NewRequest) {
        self.add_scopes(&mut request);
        let names_shard = self.resolve_first_shard(&mut request);
        match self.next_hop(&mut request) {
            Ok(Some((peer, binding))) => self.pass_on(request, &peer, binding),
            Ok(None) => self.execute(request, names_shard),
            Err(refusal) => self.answer(request.origin, Err(refusal)),
        }
    }

    /// Readdresses a request for this cluster's `NAME-0` to the store `NAME`. Returns whether it did.
    fn resolve_first_shard(&self, request: &mut NewRequest) -> bool {
        let first = request
            .store
            .as_ref()
            .and_then(|name| self.stores.first_shard_named(name));
        let Some(first) = first.filter(|_| self.answers_to(&request.target)) else {
            return false;
        };
        request.store = Some(first.clone());
        true
    }

    /// Only this process knows the caller's rights, and only the store knows its tree.
    fn add_scopes(&self, request: &mut NewRequest) {
        let (Some(principal), Some(store)) = (&request.principal, &request.store) else {
            return;
        };
        let facts = request.body.facts();
        let right = if facts.effect == RequestEffect::Reads {
            Right::Read
        } else {
            Right::Write
        };
        let scope = principal.scope(right, self.answers_to(&request.target));
        if scope.has_all_stores() {
            return;
        }
        let paths = facts.paths();
        if request.body.reads_history() {
            return request.scopes.extend(scope.for_history(store, &paths));
        }
        let scopes = paths.iter().filter_map(|path| scope.for_store(store, path));
        request.scopes.extend(BTreeSet::from_iter(scopes));
    }

    /// Returns the neighbour that gets a request. `None`: this process executes the request. A follower readdresses
    /// writes to its leader.
    fn next_hop(&self, request: &mut NewRequest) -> Result<Option<(Arc<Peer>, Binding)>, Refusal> {
        let target = &request.target;
        if !self.answers_to(target) {
            let peer = self
                .peers
                .next_hop(target)
                .ok_or_else(|| self.no_route(target))?;
            if let Origin::Link { peer: from, .. } = &request.origin
                && !self.peers.relays_between(&from.name, &peer.name)
            {
                let message = format!(
                    "no route to {target}: {} relays between two nodes that it has dialled only with --relay",
                    self.node()
                );
                return Err(Refusal::new(RefusalKind::NoRoute, message));
            }
            if matches!(request.body, Request::File { .. })
                && request.body.facts().effect == RequestEffect::Uploads
                && self.peers.is_slow(peer)
            {
                let message = format!("{} forwards no files by radio", self.node());
                return Err(Refusal::new(RefusalKind::Invalid, message));
            }
            if let Some(limit) = self.peers.trust(peer).limit() {
                limit.check_delivery(peer, &request.body, request.store.as_ref())?;
            }
            let binding = match target.process() {
                ANY => Binding::AnyMember(target.clone()),
                _ => Binding::Session,
            };
            return Ok(Some((peer.clone(), binding)));
        }
        let (Some(leader_name), Some(store)) = (self.cluster.leader_name(), &request.store) else {
            return Ok(None);
        };
        let Some(Role::Follows(leader)) = self.stores.role(store) else {
            return Ok(None);
        };
        let was_passed_on = target == leader_name;
        if !was_passed_on && !request.body.facts().needs_leader() {
            return Ok(None);
        }
        let leader = leader.as_ref().and_then(|name| self.peers.neighbour(name));
        let Some(leader) =
            leader.filter(|leader| !was_passed_on && self.peers.is_member_key(&leader.peer.key))
        else {
            let message = format!(
                "{} cannot reach the leader of the store {store}",
                self.node()
            );
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        };
        request.target = leader_name.clone();
        Ok(Some((leader.peer.clone(), Binding::Leader(store.clone()))))
    }

    fn pass_on(&mut self, request: NewRequest, peer: &Arc<Peer>, binding: Binding) {
        let facts = request.body.facts();
        // For a part of an attachment, the caller's timeout limits only the time without progress.
        let is_transfer = matches!(&request.body, Request::Blob(blob) | Request::File { request: blob, .. } if !matches!(**blob, BlobRequest::Find(_)));
        let is_patient = !request.origin.has_deadline() || is_transfer;
        let place = Destination::Peer(peer.clone());
        let id = self.register(request.origin, place, facts.is_write(), request.timeout_ms);
        if let Binding::AnyMember(target) = &binding
            && !self.peers.is_slow(peer)
        {
            self.requests.probes.begin(self.now, target, peer);
        }
        self.requests.pending.bind(id, binding, is_patient);
        if let Request::Lock(_) = request.body {
            self.requests.pending.note_lock(id);
        }
        let principal = match (&request.body, &request.store) {
            (Request::Write(_) | Request::Writes(_) | Request::Lock(_), Some(store))
                if self.is_member(peer) =>
            {
                Some(Box::new(ClaimedPrincipal::new(
                    request.principal.as_deref(),
                    store,
                    self.peers.rights_version(),
                )))
            }
            _ => None,
        };
        let message = RequestMessage {
            id,
            source: request.source,
            target: request.target,
            store: request.store,
            hops: request.hops,
            timeout_ms: u32::try_from(request.timeout_ms).unwrap_or(u32::MAX),
            principal,
            senders: request.senders,
            scopes: request.scopes,
            request: request.body,
        };
        self.send(peer, Message::Request(Box::new(message)));
    }

    pub(super) fn execute(&mut self, new: NewRequest, names_shard: bool) {
        let Some(new) = self.unless_store_is_new(new) else {
            return;
        };
        let (origin, source, store, timeout_ms) =
            (new.origin, new.source, new.store, new.timeout_ms);
        let request = new.body;
        self.requests.last.note(&request, store.as_ref(), &source);
        let facts = request.facts();
        let place = match self.local_place(store.as_ref(), facts.target) {
            Ok(place) => place,
            Err(refusal) => return self.answer(origin, Err(refusal)),
        };
        let (Destination::Store(_), Some(name)) = (&place, &store) else {
            let id = self.register(origin, place, facts.is_write(), timeout_ms);
            return self.requests.events.push_back(Event::Request {
                id,
                source,
                store,
                request,
            });
        };
        let caller = Caller {
            source,
            neighbour: self.neighbour_key(&origin, name),
            is_neighbour: new.is_of_neighbour,
            is_here: new.is_of_admin,
            scopes: new.scopes,
        };
        let decision = self.decision_line(&origin, &request);
        let id = self.register(origin, place, facts.is_write(), timeout_ms);
        if let Some(line) = decision {
            self.requests.pending.note_decision(id, line);
        }
        if let Request::Writes(intents) = request {
            return self.split_writes(
                id,
                name,
                &caller,
                new.principal.as_ref(),
                timeout_ms,
                intents,
            );
        }
        if let Request::Lock(_) = request {
            self.requests.pending.note_lock(id);
        }
        if request.reads_history() {
            self.stores.note_spare_memory(name);
        }
        if let Request::Changes { .. } = request {
            self.stores.note_upstream(self.now, name);
        }
        let id = RequestId(id);
        if !names_shard && let Err(refusal) = self.stores.check_shards(name, id, &request) {
            return self.store_answered(id.0, Err(refusal));
        }
        self.store_input(
            name,
            StoreInput::Request {
                id,
                caller,
                principal: new.principal,
                timeout_ms,
                request,
            },
        );
    }

    pub(crate) fn allow_prolonging(&mut self, call: CallId) {
        self.requests.pending.allow_prolonging(call);
    }

    /// Extends a call's deadline for a long read. The timeout guards against an unresponsive store, and this store is
    /// working on the request.
    pub(crate) fn prolong(&mut self, id: RequestId) {
        let until_ms = self.now.monotonic_ms.saturating_add(PROLONGED_MS_MAX);
        self.requests.pending.prolong_call(id.0, until_ms);
    }

    fn local_place(
        &self,
        store: Option<&StoreName>,
        target: RequestTarget,
    ) -> Result<Destination, Refusal> {
        let Some(name) = store else {
            return Ok(Destination::Process);
        };
        let store = self.stores.get(name).ok_or_else(|| self.no_store(name))?;
        match target {
            RequestTarget::Attachments if store.role().is_some() => {
                let message = "a strong store does not support attachments: attach the file in an owned or a replicated store";
                Err(Refusal::new(RefusalKind::Invalid, message))
            }
            RequestTarget::Attachments => Ok(Destination::Blobs(name.clone())),
            // The store refuses a request type that is meant for the process.
            RequestTarget::Store | RequestTarget::Process => Ok(Destination::Store(name.clone())),
        }
    }

    fn neighbour_key(&self, origin: &Origin, store: &StoreName) -> Option<PublicKey> {
        match origin {
            Origin::Link { peer, .. } => Some(peer.key),
            // A forward resends its writes after a restart, so it needs a request session in a local store too.
            Origin::Store { .. } => Some(self.peers.key()),
            _ => self.stores.is_strong(store).then_some(self.peers.key()),
        }
    }

    fn register(
        &mut self,
        origin: Origin,
        place: Destination,
        is_write: bool,
        timeout_ms: u64,
    ) -> u64 {
        let held_ms = match origin {
            Origin::Link { .. } => timeout_ms.saturating_add(GRACE_MS),
            _ => timeout_ms,
        };
        self.requests
            .pending
            .insert(self.now, origin, place, is_write, held_ms)
    }

    /// Returns why the changes of a store cannot arrive now. `None`: no obstacle is known.
    pub(crate) fn absence_of(&self, store: &StoreAddress) -> Option<Refusal> {
        let node = store.node();
        if !self.answers_to(node) {
            return self
                .peers
                .next_hop(node)
                .is_none()
                .then(|| self.no_route(node));
        }
        let is_cut_off = !self.cluster.is_announced()
            && self.stores.role(store.store()) == Some(&Role::Follows(None));
        is_cut_off.then(|| {
            Refusal::new(
                RefusalKind::Unavailable,
                format!("{} knows no leader", self.node()),
            )
        })
    }

    fn no_route(&self, target: &NodeName) -> Refusal {
        let known: Vec<&str> = self
            .peers
            .routes()
            .iter()
            .map(|(name, _)| name.as_str())
            .take(8)
            .collect();
        let message = match known.as_slice() {
            _ if self.peers.routes().next_hop(target).is_some() => format!(
                "no route to {target}: the dialled node is away, and a peer that only syncs cannot stand in without --allow"
            ),
            _ if target.process() == ANY => format!(
                "no route to {target} from {}: no reachable member of the cluster {} has a leader",
                self.node(),
                target.machine()
            ),
            [] => format!(
                "no route to {target}: {} has no neighbour that announces routes",
                self.node()
            ),
            _ => format!(
                "no route to {target} from {}: it reaches {}",
                self.node(),
                known.join(", ")
            ),
        };
        Refusal::new(RefusalKind::NoRoute, message)
    }

    fn no_store(&self, name: &StoreName) -> Refusal {
        let (node, stores) = (self.node(), self.stores.listing());
        let message = format!("{node} has no store {name}: it has {stores}");
        Refusal::new(RefusalKind::NoStore, message)
    }
}
