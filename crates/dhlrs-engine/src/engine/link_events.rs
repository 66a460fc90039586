//! Passes the events and messages of links to the responsible parts of the engine.

use std::sync::Arc;

use dhlrs_link::Peer;
use dhlrs_wire::{Message, Route};

use crate::engine::step::Step;
use crate::peers::LinkEvent;
use crate::port::Output;

impl Step<'_> {
    pub(super) fn link_event(&mut self, event: LinkEvent) {
        let (now, router) = (self.router.now, &mut self.router);
        match event {
            LinkEvent::Up {
                link,
                peer,
                clock_ms,
            } => {
                router.peers.add(now, link, &peer, clock_ms, router.out);
                router.cluster.close_link(router.peers, &peer, router.out);
                let name = peer.name.clone();
                router.out.push(Output::LinkUp { link, peer });
                router.peers.announce_to(now, &name, router.out);
            }
            LinkEvent::Message { peer, message } => {
                match router.peers.receive(now, &peer, &message, router.out) {
                    Some(Ok(message)) => self.message(&peer, message),
                    Some(Err((header, error))) => router.undecodable_from(&peer, header, &error),
                    None => {}
                }
            }
            LinkEvent::Down {
                link,
                peer,
                was_up,
                ending,
            } => {
                self.replication.twins.note_ending(now, &ending);
                router.peers.other_versions.note_ending(now, &ending);
                if was_up
                    && let Some(peer) = &peer
                    && router.peers.is_gone(peer)
                {
                    self.neighbour_gone(peer);
                }
                self.router
                    .out
                    .push(Output::LinkDown { link, peer, ending });
            }
            LinkEvent::SessionLost { peer } => router.session_lost(&peer),
            LinkEvent::Writable { peer } => router.flush(&peer),
        }
    }

    fn message(&mut self, peer: &Arc<Peer>, message: Message) {
        let router = &mut self.router;
        match message {
            Message::Announce(routes) => self.announcement(peer, routes),
            Message::Request(request) => router.request_from(peer, *request),
            Message::Reply { id, .. } | Message::Deliver { id, .. }
                if !router.was_sent_to(peer, id) => {}
            Message::Reply { id, result } => {
                let answer = result.map(|reply| *reply);
                router.complete(id, answer.map_err(|refusal| *refusal));
            }
            Message::Deliver { id, delivery } => router.deliver(id, *delivery),
            Message::Credit { id, changes } => router.credit_from(peer, id, changes),
            Message::Cancel { id } => router.cancel_from(peer, id),
            Message::Slice(_) => {
                let why = "a message in slices is itself a slice";
                router
                    .peers
                    .refuse_message(router.now, peer, why, router.out);
            }
            Message::Gossip { store, bytes } => {
                if !router.cluster.receive(
                    router.now,
                    router.peers,
                    peer,
                    &store,
                    &bytes,
                    router.out,
                ) {
                    self.replication.receive(router, peer, &store, bytes);
                }
            }
        }
    }

    fn announcement(&mut self, peer: &Arc<Peer>, mut routes: Vec<Route>) {
        routes.retain(|route| !self.router.answers_to(&route.node));
        // A client does not announce its own name, and has no stores.
        let is_node = routes
            .iter()
            .any(|route| route.hops == 0 && route.node == peer.name);
        self.router.peers.check_announcement(peer, &mut routes);
        if self.router.peers.learn_routes(&peer.name, &routes) {
            self.routes_changed();
        }
        let router = &mut self.router;
        if !router.peers.note_announcement(&peer.name) {
            return;
        }
        router.out.push(Output::Announced { peer: peer.clone() });
        if is_node {
            self.replication.open(router, peer);
            router
                .cluster
                .open_link(router.now, router.peers, peer, router.out);
        }
    }

    fn neighbour_gone(&mut self, peer: &Arc<Peer>) {
        let router = &mut self.router;
        let have_routes_changed = router.peers.remove(&peer.name);
        self.replication.close(router, &peer.name);
        router.cluster.close_link(router.peers, peer, router.out);
        router.connection_lost(peer);
        if have_routes_changed {
            self.routes_changed();
        }
    }

    pub(super) fn routes_changed(&mut self) {
        self.router.peers.announce(self.router.now, self.router.out);
        self.retry_now();
        self.blobs.reroute(&mut self.router);
        self.drain_router();
    }
}
