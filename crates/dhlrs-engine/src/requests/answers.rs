//! The end of a request: its answer, its stream, its cancellation or its loss.

use std::sync::Arc;

use dhlrs_link::Peer;
use dhlrs_path::StoreName;
use dhlrs_store::Input as StoreInput;
use dhlrs_store::RequestId;
use dhlrs_wire::{Answer, Delivery, Message, Refusal, RefusalKind, Reply};

use crate::peers::lane::PieceOf;
use crate::peers::send_queue::stream_end;
use crate::port::Output;
use crate::requests::origin::{Origin, Requester};
use crate::requests::pending::{Binding, Destination};
use crate::requests::{Event, Router};

impl Router<'_> {
    /// Completes a request in flight with its answer.
    pub(crate) fn complete(&mut self, id: u64, answer: Answer) {
        let table = &mut self.requests.pending;
        let Some(pending) = table.get(id).filter(|pending| !pending.streaming) else {
            return;
        };
        if let (Some(line), Destination::Store(store), Ok(_)) =
            (&pending.decision, &pending.place, &answer)
        {
            self.out.push(Output::Decided {
                store: store.clone(),
                line: line.to_string(),
            });
        }
        let origin = pending.origin.clone();
        let is_direct_write = pending.is_write && matches!(origin, Origin::Call(_));
        if matches!(answer, Ok(Reply::Watching { .. })) {
            table.begin_stream(id);
        } else {
            table.remove(id);
        }
        let answer = answer.map_err(|refusal| match refusal.kind() {
            RefusalKind::Timeout if is_direct_write => refusal.with_unknown_outcome(),
            _ => refusal,
        });
        self.answer(origin, answer);
    }

    /// Passes an answer to the origin of its request.
    pub(crate) fn answer(&mut self, origin: Origin, mut result: Answer) {
        match origin {
            Origin::Link { peer, id, sight } => {
                if let Some(sight) = sight {
                    sight.answer(&peer, &mut result);
                }
                self.send(&peer, Message::answer(id, result));
            }
            Origin::Call(call) => self.out.push(Output::Answer { call, result }),
            Origin::Store { store, outgoing } | Origin::Rule { store, outgoing } => {
                self.store_input(&store, StoreInput::OutgoingAnswered { outgoing, result });
            }
            Origin::Trigger(store) => {
                if let Err(refusal) = result {
                    if let Some(store) = self.stores.get_mut(&store) {
                        store.note_refused_trigger(self.now, &refusal);
                    }
                    self.warn(format!("a trigger's message was refused: {refusal}"));
                }
            }
            Origin::Part(requester) => self
                .requests
                .events
                .push_back(Event::Answer(requester, result)),
        }
    }

    /// Passes a delivery of a watch's stream to the watcher.
    pub(crate) fn deliver(&mut self, id: u64, delivery: Delivery) {
        let table = &mut self.requests.pending;
        let Some(pending) = table.get(id).filter(|pending| pending.streaming) else {
            return;
        };
        let origin = pending.origin.clone();
        if matches!(delivery, Delivery::Ended(_)) {
            table.remove(id);
        }
        match origin {
            Origin::Link { peer, id, sight } => {
                let mut delivery = Box::new(delivery);
                if let Some(sight) = sight {
                    sight.delivery(&mut delivery);
                }
                self.send(&peer, Message::Deliver { id, delivery });
            }
            Origin::Part(Requester::Watch { call, .. }) => self
                .requests
                .events
                .push_back(Event::Delivery(call, delivery)),
            _ => {}
        }
    }

    /// Passes credit to the store or neighbour that serves a watch: the watcher can accept `changes` more changes.
    pub(crate) fn credit(&mut self, id: u64, changes: u32) {
        let Some(pending) = self.requests.pending.get(id) else {
            return;
        };
        match pending.place.clone() {
            Destination::Store(store) => {
                let id = RequestId(id);
                self.store_input(&store, StoreInput::Credit { id, changes });
            }
            Destination::Peer(peer) => self.send(&peer, Message::Credit { id, changes }),
            Destination::Blobs(_) | Destination::Process | Destination::Topic => {}
        }
    }

    /// Cancels a request whose answer is no longer needed. A write is executed anyway.
    pub(crate) fn cancel(&mut self, id: u64) {
        if let Some(pending) = self.requests.pending.remove(id) {
            self.cancel_at(id, &pending.place);
        }
    }

    /// Handles one request whose deadline has passed. Returns `false` if there is no such request.
    ///
    /// A request with `is_patient` keeps waiting while its link is up. The executing process knows the timeout and
    /// answers in time, so the request or its answer must still be in transit on a slow link.
    pub(crate) fn expire_next(&mut self) -> bool {
        let Some(id) = self.requests.pending.expired(self.now) else {
            return false;
        };
        if let Some(pending) = self
            .requests
            .pending
            .get(id)
            .filter(|pending| pending.is_patient)
            && matches!(&pending.place, Destination::Peer(peer) if self.peers.will_answer(peer))
        {
            self.requests.pending.lift_deadline(id);
            return true;
        }
        let message = match self.requests.pending.get(id).map(|pending| &pending.place) {
            Some(Destination::Store(store)) => format!("no answer from store {store} in time"),
            Some(Destination::Blobs(store)) => {
                format!("no answer about the blobs of store {store} in time")
            }
            Some(Destination::Topic) => {
                "no piece of the checkpoint from the topic in time".to_owned()
            }
            Some(Destination::Peer(peer)) => format!("no answer through {} in time", peer.name),
            Some(Destination::Process) | None => format!("no answer from {} in time", self.node()),
        };
        self.abort(id, Refusal::new(RefusalKind::Timeout, message));
        true
    }

    /// Ends the requests that do not survive the loss of the connection to this neighbour.
    pub(crate) fn connection_lost(&mut self, peer: &Arc<Peer>) {
        for id in self.requests.pending.received_from(peer) {
            let pending = self.requests.pending.get(id);
            if pending.is_some_and(|pending| pending.is_for_lock) {
                self.abort(id, link_lost(peer));
            }
        }
        for id in self.requests.pending.sent_to(peer) {
            let pending = self.requests.pending.get(id);
            if pending
                .is_some_and(|pending| pending.binding != Binding::Session || pending.is_overdue())
            {
                self.abort(id, link_lost(peer));
            }
        }
    }

    /// Ends all requests from and to a neighbour whose link session is lost, because those requests can no longer be
    /// answered.
    pub(crate) fn session_lost(&mut self, peer: &Arc<Peer>) {
        self.peers.drop_queue(peer);
        for id in self.requests.pending.received_from(peer) {
            self.cancel(id);
        }
        for id in self.requests.pending.sent_to(peer) {
            self.fail(id, link_lost(peer));
        }
    }

    /// Ends the requests of a store that is about to be dropped.
    pub(crate) fn end_requests_of(&mut self, store: &StoreName) {
        let message = format!("the store {store} was removed");
        for id in self.requests.pending.of_store(store) {
            self.abort(id, Refusal::new(RefusalKind::NoStore, &message));
        }
    }

    /// Ends the requests that were passed on to the former leader of a store.
    pub(crate) fn leader_changed(&mut self, store: &StoreName) {
        let message = format!("{store} has changed its leader");
        for id in self.requests.pending.passed_on(store) {
            self.abort(id, Refusal::new(RefusalKind::Unavailable, &message));
        }
    }

    /// Announces the cluster's name while each strong store has a leader. When the name is withdrawn, the watches of other
    /// processes on strong stores end, so that they resume at another member.
    pub(crate) fn note_leaders(&mut self) {
        if !self
            .cluster
            .note_leaders(self.now, self.stores, self.peers, self.out)
        {
            return;
        }
        let streams = self.requests.pending.streams();
        let streams = streams.filter_map(|pending| match (&pending.origin, &pending.place) {
            (Origin::Link { peer, id, .. }, Destination::Store(store))
                if self.stores.is_strong(store) =>
            {
                Some((peer.clone(), *id))
            }
            _ => None,
        });
        let message = format!("{} knows no leader", self.node());
        for (peer, id) in streams.collect::<Vec<_>>() {
            self.cancel_from(&peer, id);
            self.send(
                &peer,
                stream_end(id, Refusal::new(RefusalKind::Unavailable, &message)),
            );
        }
    }

    /// Cancels a request at its destination, and fails it.
    pub(super) fn abort(&mut self, id: u64, refusal: Refusal) {
        if let Some(pending) = self.requests.pending.get(id) {
            self.cancel_at(id, &pending.place.clone());
            self.fail(id, refusal);
        }
    }

    /// Ends a request or a stream without its answer. A write has an unknown outcome then.
    pub(super) fn fail(&mut self, id: u64, refusal: Refusal) {
        match self.requests.pending.get(id) {
            Some(pending) if pending.streaming => {
                self.deliver(id, Delivery::Ended(Box::new(refusal)))
            }
            Some(pending) if pending.is_write => {
                self.complete(id, Err(refusal.with_unknown_outcome()))
            }
            _ => self.complete(id, Err(refusal)),
        }
    }

    fn cancel_at(&mut self, id: u64, place: &Destination) {
        match place {
            Destination::Store(store) => self.store_input(store, StoreInput::Cancel(RequestId(id))),
            Destination::Blobs(_) => self.requests.events.push_back(Event::BlobRequestEnded(id)),
            Destination::Peer(peer) => {
                self.peers.withdraw(peer, PieceOf::Request(id));
                self.send(peer, Message::Cancel { id });
            }
            Destination::Process | Destination::Topic => {}
        }
    }
}

fn link_lost(peer: &Peer) -> Refusal {
    let message = format!("the link to {} was lost", peer.name);
    Refusal::new(RefusalKind::Unavailable, message)
}
