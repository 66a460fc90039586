//! The router: sends every request to a local store, to this process or to the next neighbour on the route, and routes
//! the answer back.
//!
//! The router never calls the engine components that use it. Instead it queues an [`Event`], which the engine delivers
//! before handling anything else. So a component receives an immediate refusal like any other answer.

mod access;
mod answers;
mod bulk;
mod decisions;
pub(crate) mod dispatch;
mod failover;
#[cfg(feature = "replicated")]
mod grants;
mod inbound;
mod last_request;
mod new_stores;
pub(crate) mod origin;
pub(crate) mod pending;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_wire::access::Principal;
use dhlrs_wire::{Answer, Delivery, HOPS_MAX, Message, Request};

use crate::cluster::Cluster;
use crate::peers::Peers;
use crate::peers::send_queue::Unsent;
use crate::port::{CallId, Output};
use crate::requests::failover::Probes;
use crate::requests::last_request::LastRequest;
use crate::requests::origin::{Origin, Requester};
use crate::requests::pending::{Destination, PendingTable};
use crate::stores::Stores;

#[derive(Debug, Default)]
pub(crate) struct Requests {
    pub(crate) pending: PendingTable,
    pub(crate) probes: Probes,
    events: VecDeque<Event>,
    /// The stores that a template is creating, each with the requests that wait for it.
    pub(crate) new_stores: BTreeMap<StoreName, Vec<NewRequest>>,
    pub(crate) last: LastRequest,
    /// Whether all requests from neighbours except reads are refused.
    pub(crate) neighbours_only_read: bool,
}

/// A message from the router to a part of the engine that uses the router.
#[derive(Debug)]
pub(crate) enum Event {
    /// A request that specifies no store, or concerns a store's attachments. Answer it with [`Router::complete`].
    Request {
        id: u64,
        source: NodeName,
        store: Option<StoreName>,
        request: Request,
    },
    /// A request for an attachment was cancelled, or has timed out.
    BlobRequestEnded(u64),
    Answer(Requester, Answer),
    /// The next delivery for a watch that this process's own code has opened.
    Delivery(CallId, Delivery),
}

/// The request table and the engine parts that it depends on, borrowed while one input is handled.
pub(crate) struct Router<'a> {
    pub(crate) now: Time,
    pub(crate) out: &'a mut Vec<Output>,
    pub(crate) peers: &'a mut Peers,
    pub(crate) stores: &'a mut Stores,
    pub(crate) cluster: &'a mut Cluster,
    pub(crate) requests: &'a mut Requests,
}

/// A request that was not dispatched yet.
#[derive(Debug)]
pub(crate) struct NewRequest {
    origin: Origin,
    /// The neighbour, or the caller for whom this process writes. `None`: this process makes the request for itself.
    principal: Option<Arc<Principal>>,
    /// The process that made the request: this process, or the source that the neighbour specifies.
    source: NodeName,
    target: NodeName,
    /// The store that gets the request. `None`: the process itself.
    store: Option<StoreName>,
    /// Whether the neighbour specifies itself as the source.
    is_of_neighbour: bool,
    /// Whether the request comes directly from an admin, and was not relayed.
    is_of_admin: bool,
    /// The keys on the route so far that need a grant, if the store has a root key.
    senders: Vec<PublicKey>,
    /// See [`RequestMessage::scopes`](dhlrs_wire::RequestMessage::scopes).
    scopes: Vec<dhlrs_path::Path<'static>>,
    /// Number of processes that the request may still pass through.
    hops: u8,
    body: Request,
    timeout_ms: u64,
}

impl Requests {
    pub(crate) const fn pending(&self) -> &PendingTable {
        &self.pending
    }

    pub(crate) fn next_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }
}

impl Router<'_> {
    /// Starts a request of this process to a local or remote store. Its origin gets exactly one answer.
    pub(crate) fn request(
        &mut self,
        origin: impl Into<Origin>,
        target: &StoreAddress,
        request: Request,
        timeout_ms: u64,
    ) {
        let (node, store) = (target.node().clone(), Some(target.store().clone()));
        self.request_at(None, origin.into(), node, store, request, timeout_ms);
    }

    /// Like [`request`](Self::request). Without a store, the process itself gets the request.
    pub(crate) fn request_at(
        &mut self,
        principal: Option<Arc<Principal>>,
        origin: Origin,
        target: NodeName,
        store: Option<StoreName>,
        request: Request,
        timeout_ms: u64,
    ) {
        let own = self.own_request(origin, target, store, request, timeout_ms);
        self.dispatch(NewRequest { principal, ..own });
    }

    /// Like [`request`](Self::request), for a caller whose rights this process has checked.
    pub(crate) fn request_for(
        &mut self,
        principal: Option<Arc<Principal>>,
        origin: Origin,
        target: &StoreAddress,
        request: Request,
        timeout_ms: u64,
    ) {
        let (node, store) = (target.node().clone(), Some(target.store().clone()));
        self.request_at(principal, origin, node, store, request, timeout_ms);
    }

    fn own_request(
        &self,
        origin: Origin,
        target: NodeName,
        store: Option<StoreName>,
        request: Request,
        timeout_ms: u64,
    ) -> NewRequest {
        // A strong store sends requests under the cluster's name. A session belongs to one source name, and the next
        // leader must be able to continue the forwards' sessions.
        let is_of_cluster =
            matches!(&origin, Origin::Store { store, .. } if self.stores.is_strong(store));
        let source = self
            .cluster
            .any_name()
            .filter(|_| is_of_cluster)
            .unwrap_or(self.node())
            .clone();
        NewRequest {
            origin,
            principal: None,
            source,
            target,
            store,
            is_of_neighbour: false,
            is_of_admin: false,
            senders: Vec::new(),
            scopes: Vec::new(),
            hops: HOPS_MAX,
            body: request,
            timeout_ms,
        }
    }

    /// Records a request that a broker's topic will answer, and returns the request id.
    pub(crate) fn await_topic(&mut self, origin: Origin, timeout_ms: u64) -> u64 {
        self.requests
            .pending
            .insert(self.now, origin, Destination::Topic, false, timeout_ms)
    }

    /// Removes the deadline of a request that a part of the engine is certain to answer.
    pub(crate) fn lift_deadline(&mut self, id: u64) {
        self.requests.pending.lift_deadline(id);
    }

    /// Returns the name of this process.
    pub(crate) const fn node(&self) -> &NodeName {
        self.peers.node()
    }

    /// Whether this process and a neighbour are members of one cluster.
    fn is_member(&self, peer: &Peer) -> bool {
        self.cluster.any_name().is_some() && self.peers.is_member_key(&peer.key)
    }

    /// Whether this process handles the requests for this name.
    pub(crate) fn answers_to(&self, name: &NodeName) -> bool {
        name == self.node() || self.cluster.has_name(name)
    }

    pub(crate) fn store_input(&mut self, store: &StoreName, input: dhlrs_store::Input) {
        self.stores.input(self.now, store, input);
    }

    pub(crate) fn warn(&mut self, warning: String) {
        self.out.push(Output::Warning(warning));
    }

    /// Sends the messages that wait for a neighbour, because its session has room again.
    pub(crate) fn flush(&mut self, peer: &Arc<Peer>) {
        // Send cluster messages first: a flood of writes must not look like a dead leader.
        self.cluster.flush(self.now, self.peers, peer, self.out);
        let left_ms = |id| self.requests.pending.left_ms(self.now, id);
        self.peers.flush(self.now, peer, left_ms, self.out);
    }

    fn send(&mut self, peer: &Arc<Peer>, message: Message) {
        match self.peers.send(self.now, peer, message, self.out) {
            Ok(()) => {}
            Err(Unsent::Request { id, refusal }) => self.complete(id, Err(refusal)),
            Err(Unsent::Stream { id }) => self.cancel_from(peer, id),
        }
    }
}
