//! Requests in flight: where each came from and where it went.
//!
//! A request has the same id in a local store and on the link to a neighbour. So one look-up finds the return route for
//! an answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};

use crate::port::CallId;
use crate::requests::bulk::Outcomes;
use crate::requests::origin::{BlobQuery, Origin, Requester};

/// Maximum number of requests in flight from one neighbour.
pub const PENDING_OF_PEER_MAX: usize = 8_192;

/// The destination of a request, which must answer it.
#[derive(Clone, Debug)]
pub(crate) enum Destination {
    Store(StoreName),
    /// The disk with a store's blobs, or the processes from which a missing blob is fetched.
    Blobs(StoreName),
    /// This process itself, or its driver.
    Process,
    Peer(Arc<Peer>),
    /// The topic through which a store reaches other replicas.
    Topic,
}

/// The event that ends the wait for a neighbour's answer early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Binding {
    /// The loss of the link's session. The request survives a reconnection that resumes the session.
    Session,
    /// The connection ends, or the neighbour stops responding. Another member can then answer requests for this name.
    AnyMember(NodeName),
    /// The end of the connection, or a change of this strong store's leader.
    Leader(StoreName),
}

#[derive(Clone, Debug)]
pub(crate) struct Pending {
    pub(crate) origin: Origin,
    pub(crate) place: Destination,
    pub(crate) binding: Binding,
    /// Whether the request changes something, so that its loss leaves an unknown outcome.
    pub(crate) is_write: bool,
    /// Whether the request keeps waiting past its deadline while the link to its neighbour is up.
    pub(crate) is_patient: bool,
    /// Whether the request asks for a lock. Such a request ends with its caller's connection, so that a dead waiter
    /// gets no lock.
    pub(crate) is_for_lock: bool,
    /// Whether a long read postpones the deadline.
    is_prolongable: bool,
    /// Whether the request is a watch that has begun. It has no deadline then.
    pub(crate) streaming: bool,
    /// Monotonic time in ms at which the request times out. `None`: never.
    deadline_ms: Option<u64>,
    /// The outcomes of the writes in a batched request. The writes use the request numbers that follow the batch's
    /// number.
    pub(crate) outcomes: Option<Box<Outcomes>>,
    /// The line that is logged if the request succeeds. `None`: the request changes no grant.
    pub(crate) decision: Option<Box<str>>,
}

impl Pending {
    /// Whether the request waits for its answer beyond its deadline.
    pub(crate) const fn is_overdue(&self) -> bool {
        self.deadline_ms.is_none() && !self.streaming
    }
}

#[derive(Debug, Default)]
pub(crate) struct PendingTable {
    by_id: BTreeMap<u64, Pending>,
    by_deadline: BTreeSet<(u64, u64)>,
    by_neighbour: BTreeMap<Arc<Peer>, BTreeMap<u64, u64>>,
    by_call: BTreeMap<CallId, u64>,
    last_id: u64,
}

impl PendingTable {
    /// Whether a neighbour may have one more request in flight.
    pub(crate) fn has_room_for(&self, peer: &Peer) -> bool {
        self.by_neighbour
            .get(peer)
            .is_none_or(|ids| ids.len() < PENDING_OF_PEER_MAX)
    }

    pub(crate) fn insert(
        &mut self,
        now: Time,
        origin: Origin,
        place: Destination,
        is_write: bool,
        timeout_ms: u64,
    ) -> u64 {
        self.last_id += 1;
        let id = self.last_id;
        let deadline_ms = now.monotonic_ms.saturating_add(timeout_ms);
        self.by_deadline.insert((deadline_ms, id));
        match &origin {
            Origin::Link {
                peer, id: theirs, ..
            } => {
                self.by_neighbour
                    .entry(peer.clone())
                    .or_default()
                    .insert(*theirs, id);
            }
            Origin::Call(call) | Origin::Part(Requester::Watch { call, .. }) => {
                self.by_call.insert(*call, id);
            }
            _ => {}
        }
        let deadline_ms = Some(deadline_ms);
        // A neighbour cancels its request when its caller gives up.
        let is_prolongable = matches!(origin, Origin::Link { .. });
        let pending = Pending {
            origin,
            place,
            binding: Binding::Session,
            is_write,
            is_patient: false,
            is_for_lock: false,
            is_prolongable,
            streaming: false,
            deadline_ms,
            outcomes: None,
            decision: None,
        };
        self.by_id.insert(id, pending);
        id
    }

    pub(crate) fn allow_prolonging(&mut self, call: CallId) {
        if let Some(pending) = self.of_call(call).and_then(|id| self.by_id.get_mut(&id)) {
            pending.is_prolongable = true;
        }
    }

    /// Postpones the deadline of a request, if its caller has allowed that.
    pub(crate) fn prolong_call(&mut self, id: u64, until_ms: u64) {
        if self
            .by_id
            .get(&id)
            .is_some_and(|pending| pending.is_prolongable)
        {
            self.postpone(id, until_ms);
        }
    }

    /// Postpones the deadlines of all calls that wait for a neighbour. Returns whether there are any.
    pub(crate) fn prolong_remote_calls(&mut self, until_ms: u64) -> bool {
        let is_waiting = |id: &u64| {
            self.get(*id).is_some_and(|pending| {
                !pending.streaming && matches!(pending.place, Destination::Peer(_))
            })
        };
        let ids = Vec::from_iter(self.by_call.values().copied().filter(is_waiting));
        ids.iter().for_each(|id| self.postpone(*id, until_ms));
        !ids.is_empty()
    }

    fn postpone(&mut self, id: u64, until_ms: u64) {
        if let Some(pending) = self.by_id.get_mut(&id)
            && let Some(deadline_ms) = &mut pending.deadline_ms
        {
            self.by_deadline.remove(&(*deadline_ms, id));
            *deadline_ms = until_ms.max(*deadline_ms);
            self.by_deadline.insert((*deadline_ms, id));
        }
    }

    /// Reserves a request number for each write in the newest request.
    pub(crate) fn split_newest(&mut self, writes: usize) {
        if let Some(pending) = self.by_id.get_mut(&self.last_id) {
            pending.outcomes = Some(Box::new(Outcomes::new(writes)));
        }
        self.last_id += writes as u64;
    }

    /// Returns the pending request with the highest id up to `id`, and the outcomes of its writes. `None`: that request
    /// is not a batch of writes.
    pub(crate) fn outcomes_around(&mut self, id: u64) -> Option<(u64, &mut Outcomes)> {
        let (first, pending) = self.by_id.range_mut(..=id).next_back()?;
        Some((*first, pending.outcomes.as_deref_mut()?))
    }

    /// Returns a request's remaining timeout in ms, for the next processes on its route. `None`: the request has ended,
    /// or has timed out.
    pub(crate) fn left_ms(&self, now: Time, id: u64) -> Option<u64> {
        let pending = self.by_id.get(&id)?;
        match pending
            .deadline_ms
            .unwrap_or(0)
            .saturating_sub(now.monotonic_ms)
        {
            0 => pending.is_patient.then_some(u64::MAX),
            left_ms => Some(left_ms),
        }
    }

    pub(crate) fn get(&self, id: u64) -> Option<&Pending> {
        self.by_id.get(&id)
    }

    pub(crate) fn remove(&mut self, id: u64) -> Option<Pending> {
        let pending = self.by_id.remove(&id)?;
        if let Some(deadline_ms) = pending.deadline_ms {
            self.by_deadline.remove(&(deadline_ms, id));
        }
        match &pending.origin {
            Origin::Link {
                peer, id: theirs, ..
            } => {
                if let Some(ids) = self.by_neighbour.get_mut(peer) {
                    ids.remove(theirs);
                    if ids.is_empty() {
                        self.by_neighbour.remove(peer);
                    }
                }
            }
            Origin::Call(call) | Origin::Part(Requester::Watch { call, .. }) => {
                self.by_call.remove(call);
            }
            _ => {}
        }
        Some(pending)
    }

    pub(crate) fn bind(&mut self, id: u64, binding: Binding, is_patient: bool) {
        if let Some(pending) = self.by_id.get_mut(&id) {
            (pending.binding, pending.is_patient) = (binding, is_patient);
        }
    }

    pub(crate) fn note_lock(&mut self, id: u64) {
        if let Some(pending) = self.by_id.get_mut(&id) {
            pending.is_for_lock = true;
        }
    }

    pub(crate) fn note_decision(&mut self, id: u64, line: Box<str>) {
        if let Some(pending) = self.by_id.get_mut(&id) {
            pending.decision = Some(line);
        }
    }

    /// Returns the ids of the requests that were passed on to the leader of a store.
    pub(crate) fn passed_on(&self, store: &StoreName) -> Vec<u64> {
        let is_passed_on =
            |pending: &Pending| matches!(&pending.binding, Binding::Leader(of) if of == store);
        let passed_on = self
            .by_id
            .iter()
            .filter(|(_, pending)| is_passed_on(pending));
        passed_on.map(|(id, _)| *id).collect()
    }

    /// Returns the ids of the requests to a local store, and of those that it has made.
    pub(crate) fn of_store(&self, name: &StoreName) -> Vec<u64> {
        let concerns = |pending: &Pending| {
            matches!(&pending.place, Destination::Store(store) | Destination::Blobs(store) if store == name)
                || matches!(&pending.origin, Origin::Store { store, .. } if store == name)
        };
        let own = self.by_id.iter().filter(|(_, pending)| concerns(pending));
        own.map(|(id, _)| *id).collect()
    }

    /// Returns the watches that have begun.
    pub(crate) fn streams(&self) -> impl Iterator<Item = &Pending> {
        self.by_id.values().filter(|pending| pending.streaming)
    }

    /// Removes the deadline of a watch that has begun.
    pub(crate) fn begin_stream(&mut self, id: u64) {
        if let Some(pending) = self.by_id.get_mut(&id) {
            pending.streaming = true;
        }
        self.lift_deadline(id);
    }

    pub(crate) fn lift_deadline(&mut self, id: u64) {
        if let Some(deadline_ms) = self
            .by_id
            .get_mut(&id)
            .and_then(|pending| pending.deadline_ms.take())
        {
            self.by_deadline.remove(&(deadline_ms, id));
        }
    }

    pub(crate) fn of_neighbour(&self, peer: &Arc<Peer>, theirs: u64) -> Option<u64> {
        self.by_neighbour.get(peer)?.get(&theirs).copied()
    }

    pub(crate) fn of_call(&self, call: CallId) -> Option<u64> {
        self.by_call.get(&call).copied()
    }

    /// Returns the numbers of all requests from a neighbour.
    pub(crate) fn received_from(&self, peer: &Arc<Peer>) -> Vec<u64> {
        self.by_neighbour
            .get(peer)
            .into_iter()
            .flat_map(|ids| ids.values().copied())
            .collect()
    }

    /// Returns the numbers of all requests to a neighbour.
    pub(crate) fn sent_to(&self, peer: &Arc<Peer>) -> Vec<u64> {
        let at_peer =
            |pending: &Pending| matches!(&pending.place, Destination::Peer(at) if at == peer);
        self.by_id
            .iter()
            .filter(|(_, pending)| at_peer(pending))
            .map(|(id, _)| *id)
            .collect()
    }

    /// Returns the requests of downloads, each with its id and the neighbour that received it.
    pub(crate) fn blob_queries(&self) -> impl Iterator<Item = (u64, &BlobQuery, &Arc<Peer>)> {
        let pending = self.by_id.iter();
        pending.filter_map(|(id, pending)| match (&pending.origin, &pending.place) {
            (Origin::Part(Requester::Download(query)), Destination::Peer(peer)) => {
                Some((*id, &**query, peer))
            }
            _ => None,
        })
    }

    /// Returns the id of a request whose deadline has passed.
    pub(crate) fn expired(&self, now: Time) -> Option<u64> {
        let (deadline_ms, id) = self.by_deadline.first()?;
        (*deadline_ms <= now.monotonic_ms).then_some(*id)
    }

    pub(crate) fn next_deadline_ms(&self) -> Option<u64> {
        self.by_deadline
            .first()
            .map(|(deadline_ms, _)| *deadline_ms)
    }
}
