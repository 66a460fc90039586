//! Requests: to a local store, to this process, or forwarded to the next neighbour on the route.

pub(crate) mod access;
pub(crate) mod body;
pub(crate) mod bulk;
pub(crate) mod pending;
pub(crate) mod relay;
pub(crate) mod slow;

use std::sync::Arc;

use dhlrs_bag::MsgId;
use dhlrs_clock::Time;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_store::{Caller, ExtendedInput, Input as StoreInput, RequestId};
use dhlrs_wire::{
    Delivery, ExtendedRequest, Extra, HOPS_MAX, Message, Refusal, RefusalKind, Reply, Request,
    RequestMessage,
};

use crate::client::outbox::Effect;
use crate::cluster::port::ANY;
use crate::compat::extended::Outputs;
use crate::engine::{Engine, NOBODY};
use crate::port::{CallId, Output};
use crate::requests::body::{Asked, Decoded, OwnWrite};
use crate::requests::pending::{Binding, Origin, Place};
use crate::requests::relay::cannot_decode;

/// Time in ms for which a process on the route keeps a request after the sender's timeout.
const GRACE_MS: u64 = 1_000;

/// A request that was not sent yet.
pub(crate) struct Ask {
    pub(crate) origin: Origin,
    /// The process that made the request: this one, or the one that the forwarding neighbour names.
    pub(crate) source: NodeName,
    pub(crate) target: NodeName,
    /// The store that gets the request. `None`: the process itself.
    pub(crate) store: Option<StoreName>,
    /// Number of processes that the request may still pass.
    pub(crate) hops: u8,
    pub(crate) request: Asked,
    pub(crate) timeout_ms: u64,
}

impl Engine {
    /// Builds a request by this process to a local or remote store.
    pub(crate) fn ask(
        &self,
        origin: Origin,
        target: &StoreAddress,
        request: impl Into<Asked>,
        timeout_ms: u64,
    ) -> Ask {
        Ask {
            origin,
            source: self.node().clone(),
            target: target.node().clone(),
            store: Some(target.store().clone()),
            hops: HOPS_MAX,
            request: request.into(),
            timeout_ms,
        }
    }

    /// Starts a request of this process's own code, to a process or to one of its stores.
    pub(crate) fn call(
        &mut self,
        now: Time,
        call: CallId,
        (target, store): (NodeName, Option<StoreName>),
        request: Asked,
        timeout_ms: u64,
        out: &mut Outputs,
    ) {
        let ask = Ask {
            origin: Origin::Call(call),
            source: self.node().clone(),
            target,
            store,
            hops: HOPS_MAX,
            request,
            timeout_ms,
        };
        self.start(now, ask, out);
    }

    /// Starts a request. Its origin gets exactly one answer, whatever happens.
    pub(crate) fn start(&mut self, now: Time, ask: Ask, out: &mut Outputs) {
        let is_write = ask.request.is_write();
        if !self.pending.has_room_for(&ask.origin) {
            let message = "too many requests of this neighbour are under way: wait for answers";
            let result = Err(Refusal::new(RefusalKind::Overloaded, message));
            return self.finish(now, ask.origin, is_write, result, out);
        }
        if self.answers_to(&ask.target) {
            if let Some(ask) = self.unless_passed_on(now, ask, out) {
                self.ask_here(now, ask, out);
            }
            return;
        }
        let Some(peer) = self.way_to(&ask.target) else {
            let result = Err(self.no_route(&ask.target));
            return self.finish(now, ask.origin, is_write, result, out);
        };
        let binding = match ask.target.process() {
            ANY => Binding::Connection,
            _ => Binding::Session,
        };
        self.send_request(now, ask, &peer, binding, out);
    }

    pub(crate) fn send_request(
        &mut self,
        now: Time,
        ask: Ask,
        peer: &Arc<Peer>,
        binding: Binding,
        out: &mut Outputs,
    ) {
        let is_write = ask.request.is_write();
        let Ask {
            origin,
            source,
            target,
            store,
            hops,
            request,
            timeout_ms,
        } = ask;
        if !self.takes(peer, request.level()) {
            let result = Err(cannot_decode(&peer.name, "the request"));
            return self.finish(now, origin, is_write, result, out);
        }
        let timeout_ms = match self.is_slow(peer) {
            true => self.slow_timeout_ms(&origin, timeout_ms),
            false => timeout_ms,
        };
        let held_ms = held_ms(&origin, timeout_ms);
        let place = Place::Peer(peer.clone());
        let id = self.pending.insert(now, origin, place, is_write, held_ms);
        self.pending.bind(id, binding);
        let timeout_ms = u32::try_from(timeout_ms).unwrap_or(u32::MAX);
        let head = RequestMessage {
            id,
            source,
            target,
            store,
            hops,
            timeout_ms,
            request: (),
        };
        match request.with_head(head) {
            Ok(message) => self.send_to(now, peer, message, out),
            Err(error) => {
                let refusal = Refusal::new(RefusalKind::TooLarge, error);
                self.answered(now, id, Err(refusal), out);
            }
        }
    }

    fn ask_here(&mut self, now: Time, ask: Ask, out: &mut Outputs) {
        let Ask {
            origin,
            source,
            store,
            request,
            timeout_ms,
            ..
        } = ask;
        let is_write = request.is_write();
        let Some(request) = request.decoded() else {
            let result = Err(cannot_decode(self.node(), "the request"));
            return self.finish(now, origin, is_write, result, out);
        };
        let Some(name) = store else {
            let result = match request {
                Decoded::Plain(Request::Status) => Ok(Reply::Status(Box::new(self.status()))),
                Decoded::Plain(Request::Topics) => Ok(Reply::Topics(self.topics())),
                Decoded::Extended(ExtendedRequest::Names { keys }) => {
                    let id = (self.pending).insert(now, origin, Place::Process, false, timeout_ms);
                    return self.answered_extended(now, id, &self.names_of(keys), out);
                }
                _ => Err(Refusal::new(
                    RefusalKind::Invalid,
                    "the request names no store",
                )),
            };
            return self.finish(now, origin, is_write, result, out);
        };
        if !self.stores.contains_key(&name) {
            let result = Err(self.no_store(&name));
            return self.finish(now, origin, is_write, result, out);
        }
        let is_strong = self.is_strong(&name);
        if is_strong && let Some(refusal) = refused_by_strong(&request) {
            return self.finish(now, origin, is_write, Err(refusal), out);
        }
        let request = match request {
            Decoded::Plain(Request::Blob(request)) => {
                let held_ms = held_ms(&origin, timeout_ms);
                let place = Place::Blobs(name.clone());
                let id = self.pending.insert(now, origin, place, is_write, held_ms);
                return self.blob_asked(now, id, &source, name, *request, out);
            }
            Decoded::Extended(ExtendedRequest::PruneBlobs { dry_run }) => {
                let held_ms = held_ms(&origin, timeout_ms);
                let id = (self.pending).insert(now, origin, Place::Process, !dry_run, held_ms);
                return self.prune_blobs(now, id, name, dry_run, out);
            }
            request => request,
        };
        if let Decoded::Extended(ExtendedRequest::Changes { .. }) = request {
            let mirrors = self.mirrors_behind(&name);
            self.stores
                .entry(name.clone())
                .and_modify(|store| store.note_mirrors(mirrors));
        }
        let neighbour = match &origin {
            Origin::Link { peer, .. } => Some(peer.key),
            // A forward repeats its writes after a restart, so it needs a request session in a local store too.
            Origin::Errand { .. } => Some(self.key),
            _ => is_strong.then_some(self.key),
        };
        let asked_by = match &origin {
            Origin::Link { peer, .. } => Some(&peer.name).filter(|name| **name == source),
            _ => None,
        };
        let caller = Caller {
            is_neighbour: asked_by.is_some(),
            is_here: asked_by.is_some_and(|name| self.up.get(name).is_some_and(|up| up.is_here)),
            source,
            neighbour,
        };
        let held_ms = held_ms(&origin, timeout_ms);
        let place = Place::Store(name.clone());
        let id = RequestId(self.pending.insert(now, origin, place, is_write, held_ms));
        let input = match request {
            Decoded::Plain(request) => StoreInput::Request {
                id,
                caller,
                timeout_ms,
                request,
            }
            .into(),
            Decoded::Extended(ExtendedRequest::Writes(intents)) => {
                return self.admit_writes(now, (&name, id), (caller, timeout_ms), intents, out);
            }
            Decoded::Extended(request) => ExtendedInput::Request {
                id,
                caller,
                timeout_ms,
                request,
            },
        };
        self.store_input(now, &name, input);
    }

    /// Starts a write by this process's own code: directly in a local store, or through the outbox in a remote or a strong
    /// one.
    pub(crate) fn local_write(
        &mut self,
        now: Time,
        call: CallId,
        target: &StoreAddress,
        mut write: OwnWrite,
        timeout_ms: u64,
        out: &mut Outputs,
    ) {
        if target.node() != self.node() || self.is_strong(target.store()) {
            let mut effects = Vec::new();
            match check_sendable(&write) {
                Ok(()) => {
                    self.outbox
                        .write(now, target, call, write, timeout_ms, &mut effects);
                    if !self.gathers {
                        self.outbox.send_gathered(now, &mut effects);
                    }
                }
                Err(refusal) => {
                    let result = Err(refusal);
                    effects.push(Effect::Answer { call, result });
                }
            }
            return self.outbox_effects(now, effects, out);
        }
        self.own_counter += 1;
        write.intent.msg_id = MsgId {
            session: self.own_session,
            counter: self.own_counter,
        };
        let origin = if call == NOBODY {
            Origin::Nobody
        } else {
            Origin::Call(call)
        };
        let ask = self.ask(origin, target, write, timeout_ms);
        self.ask_here(now, ask, out);
    }

    /// Takes the one answer to a request.
    pub(crate) fn answered(
        &mut self,
        now: Time,
        id: u64,
        result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        let Some(pending) = self.pending.get(id) else {
            return;
        };
        if pending.streaming {
            return;
        }
        let (origin, is_write) = (pending.origin.clone(), pending.is_write);
        if matches!(result, Ok(Reply::Watching { .. })) {
            self.pending.begin_stream(id);
        } else {
            self.pending.remove(id);
        }
        self.finish(now, origin, is_write, result, out);
    }

    /// Passes the answer to the request's origin.
    pub(crate) fn finish(
        &mut self,
        now: Time,
        origin: Origin,
        is_write: bool,
        result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        match origin {
            Origin::Link { peer, id } => self.reply(now, &peer, id, result, out),
            Origin::Call(call) => {
                let result = result.map_err(|refusal| match refusal.kind() {
                    RefusalKind::Timeout if is_write => refusal.with_unknown_outcome(),
                    _ => refusal,
                });
                out.push(Output::Answer { call, result });
            }
            Origin::Watch(call) => self.watch_answered(now, call, result, out),
            Origin::Outbox(attempt) => {
                let mut effects = Vec::new();
                self.outbox.answered(now, &attempt, result, &mut effects);
                self.outbox_effects(now, effects, out);
            }
            Origin::Errand { store, errand } | Origin::Reaction { store, errand } => {
                self.store_input(now, &store, StoreInput::ErrandDone { errand, result });
            }
            Origin::Root(theirs) => self.root_answered(&theirs, result, out),
            Origin::Blob(errand) => self.blob_answered(now, *errand, result, out),
            Origin::Resolver { store, flight } => {
                self.resolver_answered(now, &store, flight, result, out);
            }
            Origin::Nobody => {
                if let Err(refusal) = result {
                    out.push(Output::Warning(format!(
                        "a trigger's message was refused: {refusal}"
                    )));
                }
            }
        }
    }

    /// Takes a piece of a watch's stream.
    pub(crate) fn delivered(&mut self, now: Time, id: u64, delivery: Delivery, out: &mut Outputs) {
        let Some(pending) = self.pending.get(id) else {
            return;
        };
        if !pending.streaming {
            return;
        }
        let origin = pending.origin.clone();
        if matches!(delivery, Delivery::Ended(_)) {
            self.pending.remove(id);
        }
        match origin {
            Origin::Link { peer, id } => {
                let delivery = Box::new(delivery);
                self.send_to(now, &peer, Message::Deliver { id, delivery }, out);
            }
            Origin::Watch(call) => self.watch_delivered(now, call, delivery, out),
            _ => {}
        }
    }

    /// Passes credit to the store or neighbour that serves a watch: the watcher can take `changes` more changes.
    pub(crate) fn pass_credit(&mut self, now: Time, id: u64, changes: u32, out: &mut Outputs) {
        let Some(pending) = self.pending.get(id) else {
            return;
        };
        match pending.place.clone() {
            Place::Store(store) => {
                let id = RequestId(id);
                self.store_input(now, &store, StoreInput::Credit { id, changes });
            }
            Place::Blobs(_) | Place::Process | Place::Topic => {}
            Place::Peer(peer) => self.send_to(now, &peer, Message::Credit { id, changes }, out),
        }
    }

    /// Cancels a request whose answer is no longer needed. A write is carried out anyway.
    pub(crate) fn cancel(&mut self, now: Time, id: u64, out: &mut Outputs) {
        let Some(pending) = self.pending.remove(id) else {
            return;
        };
        match pending.place {
            Place::Store(store) => {
                self.store_input(now, &store, StoreInput::Cancel(RequestId(id)));
            }
            Place::Blobs(_) => self.blob_forgotten(id),
            Place::Process | Place::Topic => {}
            Place::Peer(peer) => self.send_to(now, &peer, Message::Cancel { id }, out),
        }
    }

    pub(crate) fn cancel_call(&mut self, now: Time, call: CallId, out: &mut Outputs) {
        self.outbox.abandon(call);
        self.watching.end(call);
        if let Some(id) = self.pending.of_call(call) {
            self.cancel(now, id, out);
        }
    }

    /// Ends a request whose deadline has passed.
    pub(crate) fn expire(&mut self, now: Time, id: u64, out: &mut Outputs) {
        let Some(pending) = self.pending.remove(id) else {
            return;
        };
        let message = match &pending.place {
            Place::Store(store) => {
                self.store_input(now, store, StoreInput::Cancel(RequestId(id)));
                format!("no answer from store {store} in time")
            }
            Place::Blobs(store) => {
                self.blob_forgotten(id);
                format!("no piece of the blob for store {store} in time")
            }
            Place::Process => format!("no answer from {} in time", self.node()),
            Place::Topic => "no piece of the checkpoint from the topic in time".to_owned(),
            Place::Peer(peer) => {
                let peer = peer.clone();
                self.send_to(now, &peer, Message::Cancel { id }, out);
                format!("no answer through {} in time", peer.name)
            }
        };
        let mut refusal = Refusal::new(RefusalKind::Timeout, message);
        if pending.is_write {
            refusal = refusal.with_unknown_outcome();
        }
        self.finish(now, pending.origin, pending.is_write, Err(refusal), out);
    }

    fn no_route(&self, target: &NodeName) -> Refusal {
        let known: Vec<&str> = self
            .routes
            .ways()
            .map(|(name, _)| name.as_str())
            .take(8)
            .collect();
        let message = match known.as_slice() {
            _ if target.process() == ANY => format!(
                "no route to {target} from {}: it reaches no member of the cluster {} that has a leader",
                self.node(),
                target.machine()
            ),
            [] => format!(
                "no route to {target}: {} has no neighbour that announces names",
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
        let stores: Vec<&str> = self.stores.keys().map(StoreName::as_str).collect();
        let message = match stores.as_slice() {
            [] => format!("{} has no store {name}: it has none", self.node()),
            _ => format!(
                "{} has no store {name}: it has {}",
                self.node(),
                stores.join(", ")
            ),
        };
        Refusal::new(RefusalKind::NoStore, message)
    }
}

/// The refusal of a request that needs something which only this process has.
fn refused_by_strong(request: &Decoded) -> Option<Refusal> {
    let message = match request {
        Decoded::Plain(Request::Blob(_))
        | Decoded::Extended(ExtendedRequest::PruneBlobs { .. }) => {
            "a strong store has no attachments: attach the file in an owned or a replicated store"
        }
        _ => return None,
    };
    Some(Refusal::new(RefusalKind::Invalid, message))
}

/// Refuses a write that is over a limit. Its receiver would reject the whole message as invalid.
fn check_sendable(OwnWrite { intent, extras }: &OwnWrite) -> Result<(), Refusal> {
    Extra::check_count(extras)?;
    intent.check_size()?;
    match intent.edits.iter().find_map(|edit| edit.edit.check().err()) {
        Some(error) => Err(Refusal::new(RefusalKind::TooLarge, error.to_string())),
        None => Ok(()),
    }
}

/// Time in ms for which a request is kept. A neighbour's request is kept longer than its timeout, so that the sender's
/// timeout ends first.
fn held_ms(origin: &Origin, timeout_ms: u64) -> u64 {
    match origin {
        Origin::Link { .. } => timeout_ms.saturating_add(GRACE_MS),
        _ => timeout_ms,
    }
}
