//! Messages from and to neighbours.

pub(crate) mod routes;
pub(crate) mod send_queue;

use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_link::{Ending, EndingKind, LinkOutput, Party, Peer, SendErrorKind};
use dhlrs_path::NodeName;
use dhlrs_wire::{
    Delivery, DraftsRequest, HOPS_MAX, Message, Opaque, REPLACED_LEVEL, ROUTES_MAX, Refusal,
    RefusalKind, Reply, Request, RequestMessage, Route,
};

use crate::compat::extended::Outputs;
use crate::engine::{Engine, Neighbour};
use crate::port::Output;
use crate::requests::Ask;
use crate::requests::body::Asked;
use crate::requests::pending::{Binding, Origin, Place};
use crate::requests::relay::Outgoing;

impl Engine {
    pub(crate) fn link_output(&mut self, now: Time, output: LinkOutput, out: &mut Outputs) {
        match output {
            LinkOutput::Send { link, frame } => out.push(Output::Send { link, frame }),
            LinkOutput::Close { link } => out.push(Output::Close { link }),
            LinkOutput::Up {
                link,
                peer,
                clock_ms,
                ..
            } => {
                let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
                let neighbour = Neighbour {
                    clock_ahead_ms: signed(clock_ms) - signed(now.wall_ms),
                    peer: peer.clone(),
                    is_here: self.links.takes_anybody(link),
                    announced: None,
                    heard: false,
                };
                self.up.insert(peer.name.clone(), neighbour);
                self.close_member_link(&peer, out);
                out.push(Output::LinkUp { link, peer });
                self.announce(now, out);
            }
            LinkOutput::Message { peer, message } => match Message::decode(&message) {
                Ok(message) => self.message(now, &peer, message, out),
                Err(error) => match self.opaque(&peer, &message) {
                    Some(opaque) => self.opaque_message(now, &peer, opaque, out),
                    None => self.bad_message(now, &peer, &error.to_string(), out),
                },
            },
            LinkOutput::Down {
                link,
                peer,
                was_up,
                ending,
            } => {
                if was_up && let Some(peer) = &peer {
                    self.neighbour_down(now, peer, out);
                }
                if !was_up && turns_away(&ending) {
                    self.refused_messages += 1;
                }
                out.push(Output::LinkDown { link, peer, ending });
            }
            LinkOutput::SessionLost { peer, .. } => self.session_lost(now, &peer, out),
            LinkOutput::Writable { peer } => {
                // Members first: a flood of writes must not look like a dead leader.
                self.resume_member_link(now, &peer, out);
                self.pay_owed(now, &peer, out);
            }
        }
    }

    fn message(&mut self, now: Time, peer: &Arc<Peer>, message: Message, out: &mut Outputs) {
        match message {
            Message::Announce(mut routes) => {
                routes.retain(|route| !self.answers_to(&route.node));
                if self
                    .routes
                    .announced(&self.config.link.name, &peer.name, &routes)
                {
                    self.routes_changed(now, out);
                }
                let is_reached = |route: &Route| route.hops == 0 && route.node == peer.name;
                let is_announced = routes.iter().any(is_reached);
                if let Some(neighbour) = self.up.get_mut(&peer.name)
                    && !std::mem::replace(&mut neighbour.heard, true)
                {
                    out.push(Output::Announced { peer: peer.clone() });
                    // A client does not announce its own name, and has no stores.
                    if is_announced {
                        self.gossip_opened(now, peer);
                        self.open_member_link(peer, out);
                    }
                }
            }
            Message::Request(request) => {
                self.inbound(now, peer, request.map(Asked::from), out);
            }
            Message::Reply { id, result } => {
                if self.is_at(id, peer) {
                    self.answered(now, id, result.map(|r| *r).map_err(|e| *e), out);
                }
            }
            Message::Deliver { id, delivery } => {
                if self.is_at(id, peer) {
                    self.delivered(now, id, *delivery, out);
                }
            }
            Message::Credit { id, changes } => {
                if let Some(own) = self.pending.of_neighbour(peer, id) {
                    self.pass_credit(now, own, changes, out);
                }
            }
            Message::Gossip { store, bytes } => {
                if !self.member_gossip(peer, &store, &bytes, out) {
                    self.gossip_received(now, peer, &store, bytes, out);
                }
            }
            Message::Cancel { id } => {
                if let Some(own) = self.pending.of_neighbour(peer, id) {
                    self.cancel(now, own, out);
                }
            }
        }
    }

    fn opaque_message(&mut self, now: Time, peer: &Arc<Peer>, opaque: Opaque, out: &mut Outputs) {
        match opaque {
            Opaque::Request { head, body } => {
                self.inbound(now, peer, head.map(|()| Asked::Opaque(body)), out);
            }
            Opaque::Reply { id, body } => {
                if self.is_at(id, peer) {
                    self.answered_opaquely(now, id, body, out);
                }
            }
            Opaque::Deliver { id, body } => {
                if self.is_at(id, peer) {
                    self.delivered_opaquely(now, peer, id, body, out);
                }
            }
        }
    }

    /// Whether the request was sent to this neighbour. Only then may the neighbour answer it.
    fn is_at(&self, id: u64, peer: &Arc<Peer>) -> bool {
        let pending = self.pending.get(id);
        pending.is_some_and(|pending| matches!(&pending.place, Place::Peer(at) if at == peer))
    }

    fn inbound(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        message: RequestMessage<Asked>,
        out: &mut Outputs,
    ) {
        let RequestMessage {
            id,
            source,
            target,
            store,
            hops,
            timeout_ms,
            request,
        } = message;
        let origin = Origin::Link {
            peer: peer.clone(),
            id,
        };
        if self.pending.of_neighbour(peer, id).is_some() {
            // With two requests under one number, their answers could not be told apart.
            return self.bad_message(now, peer, "a request number is used twice", out);
        }
        let mine = self.answers_to(&target);
        if !mine && hops == 0 {
            let message = format!("{target} is more than {HOPS_MAX} processes away");
            let result = Err(Refusal::new(RefusalKind::HopLimit, message));
            return self.finish(now, origin, false, result, out);
        }
        let hops = hops.saturating_sub(1);
        let timeout_ms = u64::from(timeout_ms);
        let ask = Ask {
            origin,
            source,
            target,
            store,
            hops,
            request,
            timeout_ms,
        };
        match self.check_access(peer, &ask) {
            Ok(()) => self.start(now, ask, out),
            Err(refusal) => self.finish(now, ask.origin, false, Err(refusal), out),
        }
    }

    /// Refuses an invalid message: ends the neighbour's connection and tells it the reason.
    fn bad_message(&mut self, now: Time, peer: &Arc<Peer>, why: &str, out: &mut Outputs) {
        self.refused_messages += 1;
        out.push(Output::Warning(format!(
            "refused a message from {}: {why}",
            peer.name
        )));
        if let Some(link) = self.links.link(peer) {
            let mut outputs = Vec::new();
            self.links
                .end(now, link, EndingKind::Violation, why, &mut outputs);
            self.link_outputs(now, outputs, out);
        }
    }

    /// Sends a message. Returns the message if the neighbour's session is full. Without a session the message is dropped; a
    /// request is then refused when the loss of the session is noticed.
    pub(crate) fn try_send(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        message: Outgoing,
        out: &mut Outputs,
    ) -> Option<Outgoing> {
        let bytes = match message.encode() {
            Ok(bytes) => bytes,
            Err(error) => {
                self.too_large(
                    now,
                    peer,
                    message,
                    Refusal::new(RefusalKind::TooLarge, error),
                    out,
                );
                return None;
            }
        };
        let mut outputs = Vec::new();
        let full = match self.links.send(now, peer, bytes.into(), &mut outputs) {
            Ok(()) => false,
            Err(error) => error.kind() == SendErrorKind::Full,
        };
        self.link_outputs(now, outputs, out);
        full.then_some(message)
    }

    /// Handles a message that is too large for a frame. The process or caller that waits for it gets the refusal.
    fn too_large(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        mut message: Outgoing,
        refusal: Refusal,
        out: &mut Outputs,
    ) {
        if let Some((id, _)) = message.request() {
            return self.answered(now, id, Err(refusal), out);
        }
        match message {
            Outgoing::Known(Message::Reply { id, result: Ok(_) })
            | Outgoing::Opaque(Opaque::Reply { id, .. }) => {
                let result = Err(Box::new(refusal));
                self.send_to(now, peer, Message::Reply { id, result }, out);
            }
            Outgoing::Known(Message::Deliver { id, .. })
            | Outgoing::Opaque(Opaque::Deliver { id, .. }) => {
                self.end_stream(now, peer, id, refusal, out);
            }
            _ => out.push(Output::Warning(format!(
                "a message to {} was not sent: {refusal}",
                peer.name
            ))),
        }
    }

    fn neighbour_down(&mut self, now: Time, peer: &Arc<Peer>, out: &mut Outputs) {
        let still_up = self.links.link(peer).is_some();
        if still_up
            || self
                .up
                .get(&peer.name)
                .is_none_or(|neighbour| neighbour.peer != *peer)
        {
            return;
        }
        self.up.remove(&peer.name);
        self.gossip_closed(now, &peer.name);
        self.close_member_link(peer, out);
        let has_changed = self.routes.lost(&peer.name);
        for id in self.pending.asked_of(peer) {
            let pending = self.pending.get(id);
            if pending.is_some_and(|pending| pending.binding != Binding::Session) {
                self.give_up(now, id, &link_lost(peer), out);
            }
        }
        if has_changed {
            self.routes_changed(now, out);
        }
    }

    /// Ends all requests from and to a neighbour whose link session is lost, because they can no longer be answered.
    fn session_lost(&mut self, now: Time, peer: &Arc<Peer>, out: &mut Outputs) {
        self.owed.remove(peer);
        for id in self.pending.asked_by(peer) {
            self.cancel(now, id, out);
        }
        for id in self.pending.asked_of(peer) {
            self.fail(now, id, link_lost(peer), out);
        }
    }

    /// Stops waiting for a neighbour whose link session goes on, and cancels the request there.
    pub(crate) fn give_up(&mut self, now: Time, id: u64, refusal: &Refusal, out: &mut Outputs) {
        if let Some(Place::Peer(peer)) = self.pending.get(id).map(|own| own.place.clone()) {
            self.send_to(now, &peer, Message::Cancel { id }, out);
            self.fail(now, id, refusal.clone(), out);
        }
    }

    /// Ends a request or a stream at a neighbour. A write has an unknown outcome then.
    fn fail(&mut self, now: Time, id: u64, refusal: Refusal, out: &mut Outputs) {
        match self.pending.get(id) {
            Some(pending) if pending.streaming => {
                self.delivered(now, id, Delivery::Ended(Box::new(refusal)), out);
            }
            Some(pending) if pending.is_write => {
                self.answered(now, id, Err(refusal.with_unknown_outcome()), out);
            }
            _ => self.answered(now, id, Err(refusal), out),
        }
    }

    fn routes_changed(&mut self, now: Time, out: &mut Outputs) {
        self.announce(now, out);
        self.hurry(now, out);
        self.ask_over_new_ways(now, out);
    }

    /// Retries the failed writes and watches now.
    pub(crate) fn hurry(&mut self, now: Time, out: &mut Outputs) {
        let mut effects = Vec::new();
        self.outbox.hurry(now, &mut effects);
        self.outbox_effects(now, effects, out);
        self.hurry_watching(now, out);
    }

    /// Sends each neighbour the routes that it may use, if they have changed since the last announcement.
    pub(crate) fn announce(&mut self, now: Time, out: &mut Outputs) {
        let own = self.config.announced.then(|| self.config.link.name.clone());
        let cluster = self.cluster.as_ref().filter(|cluster| cluster.is_announced);
        let any = cluster.map(|cluster| Route {
            node: cluster.names.any.clone(),
            hops: 1,
        });
        let mut sends = Vec::new();
        for (name, neighbour) in &mut self.up {
            let mut routes = self.routes.announcement(own.as_ref(), name);
            routes.retain(|route| self.relays || route.hops == 0);
            routes.truncate(ROUTES_MAX - usize::from(any.is_some()));
            routes.extend(any.clone());
            // The first announcement is sent even if it is empty, so that the neighbour knows that there are no routes.
            if neighbour.announced.as_ref() != Some(&routes) {
                neighbour.announced = Some(routes.clone());
                sends.push((neighbour.peer.clone(), routes));
            }
        }
        for (peer, routes) in sends {
            self.send_to(now, &peer, Message::Announce(routes), out);
        }
    }

    /// The connected neighbour that reaches a process.
    pub(crate) fn way_to(&self, target: &NodeName) -> Option<Arc<Peer>> {
        // A connected neighbour is always reached directly, even before it has announced its name and if others announce the
        // same name: the link has proven its identity.
        let direct = self.up.get(target);
        let neighbour = direct.or_else(|| self.up.get(&self.routes.way(target)?.via))?;
        Some(neighbour.peer.clone())
    }

    /// Whether a request changes something, so that its loss leaves an unknown outcome.
    pub(crate) fn is_write(request: &Request) -> bool {
        use DraftsRequest::{Apply, Drop};
        matches!(
            request,
            Request::Write(_) | Request::Drafts(Apply { .. } | Drop) | Request::Control(_)
        )
    }

    /// Passes an answer on to the neighbour that asked.
    pub(crate) fn reply(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        id: u64,
        mut result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        if let Ok(Reply::Written(written)) = &mut result
            && self.links.level(peer) < Some(REPLACED_LEVEL)
        {
            written.drop_replaced();
        }
        let result = result.map(Box::new).map_err(Box::new);
        self.send_to(now, peer, Message::Reply { id, result }, out);
    }
}

fn link_lost(peer: &Peer) -> Refusal {
    let message = format!("the link to {} was lost", peer.name);
    Refusal::new(RefusalKind::Unavailable, message)
}

/// Whether this process refused a greeting for a reason that the link's counters do not include.
fn turns_away(ending: &Ending) -> bool {
    use EndingKind::{Busy, Denied, Missing, Myself, Version, WrongKey};
    let refused = matches!(
        ending.kind,
        Busy | Denied | Missing | Myself | Version { .. } | WrongKey
    );
    refused && ending.by == Party::Us
}
