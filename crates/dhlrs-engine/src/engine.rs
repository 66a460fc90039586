//! The engine: all links and stores of a process behind one `handle`.

pub(crate) mod status;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_clock::{HybridClock, Stamp, Time};
use dhlrs_identity::PublicKey;
use dhlrs_link::{ChannelProperties, LinkId, LinkInput, LinkOutput, Links, Medium, Peer, Side};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_resolver::Resolvers;
use dhlrs_store::{ExtendedOutput as StoreOutput, Keys, Ruling, Store, StoreError};
use dhlrs_wire::{KnownName, LEVEL, Route, TopicStatus};

use crate::blobs::Blobs;
use crate::client::outbox::{Effect, Outbox};
use crate::client::remote_reads::Resolving;
use crate::client::watches::Watching;
use crate::cluster::Cluster;
use crate::compat::extended::{ExtendedInput, ExtendedOutput, Outputs};
use crate::config::Config;
use crate::peers::routes::Routes;
use crate::peers::send_queue::Owed;
use crate::port::{CallId, Input, Local, Output};
use crate::replication::Ways;
use crate::requests::body::OwnWrite;
use crate::requests::pending::{Origin, PendingTable};

/// One whole process as a state machine without IO.
///
/// [`handle`](Self::handle) takes an input at the time `now` and appends the resulting outputs. The same inputs give the
/// same outputs, so a whole cluster runs in one thread.
pub struct Engine {
    pub(crate) config: Config,
    pub(crate) key: PublicKey,
    pub(crate) links: Links,
    pub(crate) stores: BTreeMap<StoreName, Store>,
    pub(crate) routes: Routes,
    /// Whether the process passes the requests of neighbours on.
    pub(crate) relays: bool,
    pub(crate) pending: PendingTable,
    pub(crate) outbox: Outbox,
    pub(crate) watching: Watching,
    pub(crate) resolving: Resolving,
    pub(crate) ways: Ways,
    pub(crate) blobs: Blobs,
    /// `None`: the process has no strong store.
    pub(crate) cluster: Option<Cluster>,
    /// The names of neighbours that have shared a replicated store with this process, the oldest first.
    pub(crate) names: Vec<KnownName>,
    /// Neighbours with an open connection, by name.
    pub(crate) up: BTreeMap<NodeName, Neighbour>,
    /// Messages that wait for room in a neighbour's link session.
    pub(crate) owed: BTreeMap<Arc<Peer>, Owed>,
    /// Whether this process has a rule store.
    pub(crate) has_rules: bool,
    pub(crate) rule_writes: crate::cluster::rules::RuleWrites,
    /// Whether some store has not opened yet, so that more rules may come.
    pub(crate) awaits_stores: bool,
    /// For each store of this process, the stores that its rules read. Empty for a store without rules.
    pub(crate) reads: BTreeMap<StoreName, BTreeSet<StoreName>>,
    /// Outputs of stores that the engine has not processed yet.
    pub(crate) store_outputs: VecDeque<(StoreName, StoreOutput)>,
    /// Whether further inputs follow at once.
    pub(crate) gathers: bool,
    pub(crate) clock: HybridClock,
    /// Number of refused frames and messages, beside those that the links count.
    pub(crate) refused_messages: u64,
    /// Session id in the `msg_id` of writes by this process to its own stores.
    pub(crate) own_session: [u8; 16],
    /// Counter of the last such `msg_id`.
    pub(crate) own_counter: u64,
    /// Addresses on which the process listens, for the status.
    pub(crate) listen: BTreeSet<String>,
    /// Schemes of the available transports, for the status.
    pub(crate) transports: BTreeSet<String>,
    /// State of each topic that the stores use, by its number in this process, and the number of the publication that writes
    /// to it. `None`: no publication does.
    pub(crate) topics: BTreeMap<usize, (TopicStatus, Option<usize>)>,
}

#[derive(Debug)]
pub(crate) struct Neighbour {
    pub(crate) peer: Arc<Peer>,
    /// Whether the neighbour is known to run on this machine: it connected to a listener that admits unlisted peers, and
    /// such a listener accepts only local connections.
    pub(crate) is_here: bool,
    /// The routes last announced to the neighbour. `None`: the next announcement is sent even if it is empty.
    pub(crate) announced: Option<Vec<Route>>,
    /// Whether the neighbour has sent an announcement.
    pub(crate) heard: bool,
    /// Difference in ms between the neighbour's wall clock and ours at its greeting. Positive: the neighbour's is ahead.
    pub(crate) clock_ahead_ms: i64,
}

impl Engine {
    /// Creates a process without links or stores.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let links_entropy = blake3::derive_key("dhlrs engine links 1", &config.entropy);
        let session = blake3::derive_key("dhlrs engine session 1", &config.entropy);
        let mut own_session = [0; 16];
        own_session.copy_from_slice(&session[..16]);
        let links = Links::new(
            config.link.clone(),
            config.signer.clone(),
            config.verifier.clone(),
            links_entropy,
        )
        .with_level(LEVEL);
        Self {
            key: config.signer.public_key(),
            config,
            links,
            stores: BTreeMap::new(),
            routes: Routes::default(),
            relays: true,
            pending: PendingTable::default(),
            outbox: Outbox::default(),
            watching: Watching::default(),
            resolving: Resolving::default(),
            ways: Ways::default(),
            blobs: Blobs::default(),
            cluster: None,
            names: Vec::new(),
            up: BTreeMap::new(),
            owed: BTreeMap::new(),
            has_rules: false,
            rule_writes: Default::default(),
            awaits_stores: false,
            reads: BTreeMap::new(),
            store_outputs: VecDeque::new(),
            gathers: false,
            clock: HybridClock::new(),
            refused_messages: 0,
            own_session,
            own_counter: 0,
            listen: BTreeSet::new(),
            transports: BTreeSet::new(),
            topics: BTreeMap::new(),
        }
    }

    /// The process's name.
    #[must_use]
    pub fn node(&self) -> &NodeName {
        self.config.node()
    }

    /// 32 pseudorandom bytes for a store's configuration. They differ for each store and at each start.
    #[must_use]
    pub fn entropy_for(&self, store: &StoreName) -> [u8; 32] {
        let key = blake3::derive_key("dhlrs engine store 1", &self.config.entropy);
        *blake3::keyed_hash(&key, store.as_str().as_bytes()).as_bytes()
    }

    /// The process's signer and verifier, for the configuration of a replicated store.
    #[must_use]
    pub fn keys(&self) -> Keys {
        Keys {
            signer: self.config.signer.clone(),
            verifier: self.config.verifier.clone(),
        }
    }

    /// Adds a store. A store with a log opens once the log has been recovered.
    ///
    /// # Errors
    ///
    /// Those of [`Store::new`]: the configuration is invalid.
    pub fn open_store(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
    ) -> Result<(), StoreError> {
        self.add_store(Store::new(config, resolvers)?);
        Ok(())
    }

    /// Adds a rule store: rules make its nodes from the content of other stores of this process. Call this before any log is
    /// read.
    ///
    /// # Errors
    ///
    /// Those of [`open_store`](Self::open_store).
    pub fn open_rules(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
        ruling: Ruling,
    ) -> Result<(), StoreError> {
        self.add_rules(Store::ruled(config, resolvers, ruling)?);
        Ok(())
    }

    /// Adds a store that [`Store::ruled`] or one of its kin has made.
    #[doc(hidden)]
    pub fn add_rules(&mut self, store: Store) {
        self.has_rules = true;
        let stores = self.stores.values_mut();
        stores.for_each(Store::show_to_rules);
        self.add_store(store);
    }

    /// Adds a mirror: a read-only copy of another store, which follows its original.
    ///
    /// # Errors
    ///
    /// Those of [`Store::mirror`].
    pub fn open_mirror(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
        mirroring: dhlrs_store::Mirroring,
    ) -> Result<(), StoreError> {
        self.add_store(Store::mirror(config, resolvers, mirroring)?);
        Ok(())
    }

    pub(crate) fn add_store(&mut self, mut store: Store) {
        let name = store.address().store().clone();
        self.ways.added.push(name.clone());
        let id = *store.id().as_bytes();
        self.ways.stores.insert(id, name.clone());
        if self.has_rules {
            store.show_to_rules();
        }
        store.await_readers(true);
        self.awaits_stores = true;
        self.stores.insert(name.clone(), store);
        self.note_readers(name, BTreeSet::new());
    }

    /// A store of this process. `None`: there is no store of this name.
    #[must_use]
    pub fn store(&self, name: &StoreName) -> Option<&Store> {
        self.stores.get(name)
    }

    /// Like [`store`](Self::store), to register subscribers and resolvers.
    pub fn store_mut(&mut self, name: &StoreName) -> Option<&mut Store> {
        self.stores.get_mut(name)
    }

    /// Adds addresses of listeners and schemes of transports to the status.
    pub fn describe(&mut self, listen: impl IntoIterator<Item = String>, transports: &[&str]) {
        self.listen.extend(listen);
        self.transports
            .extend(transports.iter().map(|scheme| (*scheme).to_owned()));
    }

    /// Says whether the status lists the address of a listener. A listener at a broker does not listen while the broker is
    /// away.
    #[doc(hidden)]
    pub fn describe_listener(&mut self, url: String, is_listening: bool) {
        self.listen.retain(|listed| *listed != url);
        self.listen.extend(is_listening.then_some(url));
    }

    /// Counts a frame or connection that the driver refused before it reached a link, for the status.
    pub const fn count_refused(&mut self) {
        self.refused_messages += 1;
    }

    /// Takes one input and appends the resulting outputs, in the order in which the driver must carry them out.
    pub fn handle(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        Outputs::plain(out, |out| self.step(now, input.into(), false, out));
    }

    /// Like [`handle`](Self::handle), but further inputs follow at once. Stores log and publish the writes among them together,
    /// and writes to another process leave in one message.
    /// After the last one, [`next_wake_ms`](Self::next_wake_ms) says whether an [`Input::Tick`] is due.
    pub fn gather(&mut self, now: Time, input: Input, out: &mut Vec<Output>) {
        Outputs::plain(out, |out| self.step(now, input.into(), true, out));
    }

    /// [`handle`](Self::handle) of the extended port. A driver that uses this port passes all inputs through it.
    pub fn handle_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        out: &mut Vec<ExtendedOutput>,
    ) {
        Outputs::extended(out, |out| self.step(now, input, false, out));
    }

    /// [`gather`](Self::gather) of the extended port.
    pub fn gather_extended(
        &mut self,
        now: Time,
        input: ExtendedInput,
        out: &mut Vec<ExtendedOutput>,
    ) {
        Outputs::extended(out, |out| self.step(now, input, true, out));
    }

    /// Takes an open channel, and offers to seal its connection, as [`Links::open`] describes. It stands in place of
    /// [`LinkInput::Opened`], which makes no offer.
    pub fn open_link(
        &mut self,
        now: Time,
        link: LinkId,
        capability: &ChannelProperties,
        side: Side,
        medium: Medium,
        out: &mut Vec<ExtendedOutput>,
    ) {
        let mut outputs = Vec::new();
        self.links
            .open(now, link, capability, side, medium, &mut outputs);
        // The connection is not established yet, so no store is concerned.
        Outputs::extended(out, |out| self.link_outputs(now, outputs, out));
    }

    /// Whether an established connection is sealed. `None`: it is not established, or has ended.
    #[must_use]
    pub fn is_sealed(&self, link: LinkId) -> Option<bool> {
        self.links.is_sealed(link)
    }

    /// Monotonic time in ms at which [`Input::Tick`] is due. `None`: no tick is due. Early and extra ticks are harmless.
    #[must_use]
    pub fn next_wake_ms(&self) -> Option<u64> {
        let stores = self.stores.values().filter_map(Store::next_wake_ms);
        [
            self.links.deadline(),
            self.pending.next_deadline_ms(),
            self.outbox.next_wake_ms(),
            self.watching.next_wake_ms(),
            self.cluster.as_ref().and_then(Cluster::next_wake_ms),
        ]
        .into_iter()
        .flatten()
        .chain(stores)
        .min()
    }

    /// Ends all connections and link sessions, because the process stops. Send [`Local::Close`] first.
    pub fn shut_down(&mut self, now: Time, out: &mut Vec<Output>) {
        Outputs::plain(out, |out| self.end_links(now, out));
    }

    /// [`shut_down`](Self::shut_down) of the extended port.
    pub fn shut_down_extended(&mut self, now: Time, out: &mut Vec<ExtendedOutput>) {
        Outputs::extended(out, |out| self.end_links(now, out));
    }

    fn step(&mut self, now: Time, input: ExtendedInput, gathers: bool, out: &mut Outputs) {
        self.gathers = gathers;
        self.gossip_begins(now, out);
        // No other request of this process overtakes its writes.
        if !(gathers && input.is_write()) {
            let mut effects = Vec::new();
            self.outbox.send_gathered(now, &mut effects);
            self.outbox_effects(now, effects, out);
        }
        match input {
            ExtendedInput::Plain(input) => self.take_plain(now, input, out),
            ExtendedInput::Request {
                call,
                node,
                store,
                request,
                timeout_ms,
            } => {
                self.call(now, call, (node, store), request.into(), timeout_ms, out);
            }
            ExtendedInput::Member { store, input } => self.member_input(now, &store, input, out),
            ExtendedInput::Worked { store, worked } => {
                self.store_input(now, &store, dhlrs_store::ExtendedInput::Worked(worked));
            }
            ExtendedInput::PrunedBlobs { job, result } => self.blobs_pruned(now, job, result, out),
            ExtendedInput::Write {
                call,
                target,
                write,
                extras,
                cause,
                timeout_ms,
            } => {
                let intent = write.into_intent(self.stamp(now), cause);
                self.local_write(
                    now,
                    call,
                    &target,
                    OwnWrite { intent, extras },
                    timeout_ms,
                    out,
                );
            }
        }
        self.carry_out_stores(now, out);
        self.gathers = false;
    }

    fn take_plain(&mut self, now: Time, input: Input, out: &mut Outputs) {
        match input {
            Input::Link(input) => self.link(now, input, out),
            Input::Local(local) => self.local(now, local, out),
            Input::Recovered { store, chunk, last } => {
                self.store_input(now, &store, dhlrs_store::Input::Recovered { chunk, last });
                // The recovered log may contain a root, which changes the store's id.
                if let Some(id) = self.stores.get(&store).map(|own| *own.id().as_bytes()) {
                    self.ways.stores.insert(id, store);
                }
            }
            Input::Durable { store, ticket } => {
                self.store_input(now, &store, dhlrs_store::Input::Durable { ticket });
            }
            Input::PersistFailed { store, message } => {
                self.store_input(now, &store, dhlrs_store::Input::PersistFailed { message });
            }
            Input::Checkpointed { store, is_written } => {
                self.store_input(now, &store, dhlrs_store::Input::Checkpointed { is_written });
            }
            Input::Resolved {
                store,
                flight,
                result,
            } => {
                self.store_input(now, &store, dhlrs_store::Input::Resolved { flight, result });
            }
            Input::Blob { job, result } => self.blob_done(now, job, result, out),
            Input::Called {
                store,
                errand,
                outcome,
            } => {
                self.store_input(now, &store, dhlrs_store::Input::Called { errand, outcome });
            }
            Input::Tick => self.tick(now, out),
        }
    }

    fn end_links(&mut self, now: Time, out: &mut Outputs) {
        let mut outputs = Vec::new();
        self.links.shut_down(now, &mut outputs);
        self.link_outputs(now, outputs, out);
        self.carry_out_stores(now, out);
    }

    fn link(&mut self, now: Time, input: LinkInput, out: &mut Outputs) {
        let mut outputs = Vec::new();
        self.links.handle(now, input, &mut outputs);
        self.link_outputs(now, outputs, out);
    }

    fn local(&mut self, now: Time, local: Local, out: &mut Outputs) {
        match local {
            Local::Request {
                call,
                node,
                store,
                request,
                timeout_ms,
            } => {
                self.call(now, call, (node, store), request.into(), timeout_ms, out);
            }
            Local::Write {
                call,
                target,
                write,
                timeout_ms,
            } => {
                let intent = write.into_intent(self.stamp(now), Vec::new());
                self.local_write(now, call, &target, intent.into(), timeout_ms, out);
            }
            Local::WriteFor {
                call,
                target,
                write,
                cause,
                timeout_ms,
            } => {
                let intent = write.into_intent(self.stamp(now), cause);
                self.local_write(now, call, &target, intent.into(), timeout_ms, out);
            }
            Local::Watch {
                call,
                target,
                watch,
                timeout_ms,
            } => {
                self.begin_watching(now, call, target, watch, timeout_ms, out);
            }
            Local::Credit { call, changes } => self.local_credit(now, call, changes, out),
            Local::Cancel { call } => self.cancel_call(now, call, out),
            Local::Close => {
                let mut effects = Vec::new();
                self.outbox.close_idle(&mut effects);
                self.outbox_effects(now, effects, out);
            }
        }
    }

    fn tick(&mut self, now: Time, out: &mut Outputs) {
        let mut outputs = Vec::new();
        self.links.handle(now, LinkInput::Tick, &mut outputs);
        self.link_outputs(now, outputs, out);
        // Before any request expires: its answer may be ready.
        let names: Vec<StoreName> = self.stores.keys().cloned().collect();
        for name in names {
            let due = self.stores.get(&name).and_then(Store::next_wake_ms);
            if due.is_some_and(|at| at <= now.monotonic_ms) {
                self.store_input(now, &name, dhlrs_store::Input::Tick);
            }
        }
        self.carry_out_stores(now, out);
        while let Some(id) = self.pending.expired(now) {
            self.expire(now, id, out);
        }
        let mut effects = Vec::new();
        self.outbox.tick(now, &mut effects);
        self.outbox_effects(now, effects, out);
        self.watching_tick(now, out);
        self.note_leaders(now, out);
    }

    /// The stamp for a write that this process makes now.
    pub(crate) fn stamp(&mut self, now: Time) -> Stamp {
        // An owned store orders writes by arrival, so it must keep working after the clock was set back.
        self.clock.now(now).unwrap_or_else(|_| self.clock.last())
    }

    pub(crate) fn outbox_effects(&mut self, now: Time, effects: Vec<Effect>, out: &mut Outputs) {
        for effect in effects {
            match effect {
                Effect::Send {
                    attempt,
                    target,
                    request,
                    timeout_ms,
                } => {
                    let ask = self.ask(Origin::Outbox(attempt), &target, request, timeout_ms);
                    self.start(now, ask, out);
                }
                Effect::Answer { call, result } => match result {
                    Err(refusal) if call == NOBODY => {
                        out.push(Output::Warning(format!(
                            "a trigger's message was refused: {refusal}"
                        )));
                    }
                    _ if call == NOBODY => {}
                    result => {
                        if let Some(result) = self.unless_for_rules(now, call, result) {
                            out.push(Output::Answer { call, result });
                        }
                    }
                },
            }
        }
    }

    pub(crate) fn link_outputs(
        &mut self,
        now: Time,
        mut outputs: Vec<LinkOutput>,
        out: &mut Outputs,
    ) {
        // Frames first: the reaction to an event may send further ones, which must not overtake them.
        let is_frame = |output: &mut LinkOutput| {
            matches!(output, LinkOutput::Send { .. } | LinkOutput::Close { .. })
        };
        for frame in outputs.extract_if(.., is_frame) {
            self.link_output(now, frame, out);
        }
        for event in outputs {
            self.link_output(now, event, out);
        }
    }
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine")
            .field("config", &self.config)
            .finish_non_exhaustive()
    }
}

/// The `CallId` of writes by triggers, which get no answer.
pub(crate) const NOBODY: CallId = CallId(0);
