//! The engine: all links and stores of a process behind one interface.

mod link_events;
mod status;
mod step;
mod store_outputs;
pub(crate) mod undelivered;

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_expr::FunctionOptions;
use dhlrs_feed::FeedLinkId;
use dhlrs_identity::PublicKey;
use dhlrs_link::LinkId;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_resolver::Resolvers;
use dhlrs_store::{Authority, Keys, Neighbour, Store, StoreError};
use dhlrs_wire::access::{Holder, Permit, Principal, StorePrefix};
use dhlrs_wire::{BlobReply, KnownName, Refusal, Reply};

use crate::blobs::Blobs;
use crate::client::remote_reads::RemoteReads;
use crate::client::watches::Watches;
use crate::client::writer::Writer;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::engine::status::DriverReports;
use crate::engine::step::Step;
use crate::peers::Peers;
use crate::peers::relaying::Relaying;
use crate::port::member::ClusterNames;
use crate::port::{Input, Output, Turn};
use crate::replication::Replication;
use crate::requests::{Requests, Router};
use crate::stores::Stores;
use crate::stores::budget::MemoryReport;

/// The interval in ms at which a node with forwards looks for changes of its problems.
const PROBLEMS_MS: u64 = 5_000;

/// One whole process as a state machine without IO.
///
/// [`step`](Self::step) takes an input at the time `now` and appends the resulting outputs. The same inputs produce
/// the same outputs, so a whole cluster can run in one thread.
pub struct Engine {
    config: Config,
    peers: Peers,
    stores: Stores,
    cluster: Cluster,
    requests: Requests,
    writer: Writer,
    watches: Watches,
    remote_reads: RemoteReads,
    blobs: Blobs,
    replication: Replication,
    reports: DriverReports,
    /// Monotonic time in ms at which the forwards next get the node's problems. 0: the node is starting. `None`: it has no
    /// forward.
    problems_at_ms: Option<u64>,
}

impl Engine {
    /// Creates a process without links or stores.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self {
            peers: Peers::new(&config),
            stores: Stores::default(),
            cluster: Cluster::default(),
            requests: Requests::default(),
            writer: Writer::new(&config.entropy),
            watches: Watches::default(),
            remote_reads: RemoteReads::default(),
            blobs: Blobs::default(),
            replication: Replication::default(),
            reports: DriverReports::default(),
            problems_at_ms: None,
            config,
        }
    }

    /// Handles one input and appends the resulting outputs, in the order in which the driver must execute them.
    pub fn step(&mut self, now: Time, input: Input, turn: Turn, out: &mut Vec<Output>) {
        let router = Router {
            now,
            out,
            peers: &mut self.peers,
            stores: &mut self.stores,
            cluster: &mut self.cluster,
            requests: &mut self.requests,
        };
        let mut step = Step {
            router,
            writer: &mut self.writer,
            watches: &mut self.watches,
            remote_reads: &mut self.remote_reads,
            blobs: &mut self.blobs,
            replication: &mut self.replication,
            reports: &self.reports,
        };
        if matches!(input, Input::Tick)
            && let Some(at_ms) = self
                .problems_at_ms
                .filter(|at_ms| *at_ms <= now.monotonic_ms)
        {
            self.problems_at_ms = Some(now.monotonic_ms + PROBLEMS_MS);
            if at_ms > 0 {
                step.share_problems();
            }
        }
        step.run(input, turn);
    }

    /// Lets the calls that wait for a neighbour time out no earlier than this monotonic time in ms. Returns whether there
    /// are any.
    pub fn prolong_calls(&mut self, until_ms: u64) -> bool {
        self.requests.pending.prolong_remote_calls(until_ms) | self.writer.prolong(until_ms)
    }

    /// Returns the monotonic time in ms at which [`Input::Tick`](crate::Input::Tick) is due. `None`: no tick is due.
    /// Early and extra ticks are harmless.
    #[must_use]
    pub fn next_wake_ms(&self) -> Option<u64> {
        let due = [
            self.peers.links().deadline(),
            self.peers.next_round_ms(),
            self.peers.next_expiry_ms(),
            self.requests.pending().next_deadline_ms(),
            self.requests.probes.next_wake_ms(),
            self.writer.next_wake_ms(),
            self.watches.next_wake_ms(),
            self.cluster.next_wake_ms(),
            self.stores.next_wake_ms(),
            #[cfg(feature = "replicated")]
            self.replication.roster.save_ms,
            self.problems_at_ms,
        ];
        due.into_iter().flatten().min()
    }

    /// Returns the process's name.
    #[must_use]
    pub fn node(&self) -> &NodeName {
        self.config.node()
    }

    /// Returns 32 pseudorandom bytes for a store's configuration. They differ for each store and at each start.
    #[must_use]
    pub fn entropy_for(&self, store: &StoreName) -> [u8; 32] {
        let key = blake3::derive_key("dhlrs engine store 1", &self.config.entropy);
        *blake3::keyed_hash(&key, store.as_str().as_bytes()).as_bytes()
    }

    /// Returns the process's signer and verifier, for the configuration of a replicated store.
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
    /// The errors of [`Store::new`]: the configuration is invalid.
    pub fn open_store(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
    ) -> Result<(), StoreError> {
        self.add_store(Store::new(config, resolvers)?);
        Ok(())
    }

    /// Adds a rule store: rules derive its nodes from the content of other stores of this process. Call this before any
    /// log is read.
    ///
    /// # Errors
    ///
    /// The errors of [`open_store`](Self::open_store).
    #[cfg(feature = "rules")]
    pub fn open_rules(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
        rule_config: dhlrs_store::RuleConfig,
    ) -> Result<(), StoreError> {
        let store = Store::rule_store(config, resolvers, rule_config)?;
        self.stores.expect_rules();
        self.add_store(store);
        Ok(())
    }

    /// Adds a mirror: a read-only copy of another store, which follows its source.
    ///
    /// # Errors
    ///
    /// The errors of [`Store::mirror`].
    pub fn open_mirror(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
        mirroring: dhlrs_store::Mirroring,
    ) -> Result<(), StoreError> {
        self.add_store(Store::mirror(config, resolvers, mirroring)?);
        Ok(())
    }

    /// Adds a strong store, and makes the process a member of the cluster. All strong stores of a process belong to the
    /// cluster of the first strong store.
    ///
    /// # Errors
    ///
    /// The errors of [`Store::strong`].
    pub fn open_strong(
        &mut self,
        config: dhlrs_store::Config,
        resolvers: Resolvers,
        names: ClusterNames,
    ) -> Result<(), StoreError> {
        let name = config.name.clone();
        self.add_store(Store::strong_as(config, resolvers, names.any.clone())?);
        self.cluster.add(name, names);
        Ok(())
    }

    /// Returns a store of this process. `None`: there is no store of this name.
    #[must_use]
    pub fn store(&self, name: &StoreName) -> Option<&Store> {
        self.stores.get(name)
    }

    pub fn stores(&self) -> impl Iterator<Item = &Store> {
        self.stores.iter().map(|(_, store)| store)
    }

    /// Returns the stores in which the permits give a right, sorted by name. It visits no other store.
    pub fn stores_in(&self, permits: &[Permit]) -> impl Iterator<Item = &Store> {
        let names = self.stores.names_in(permits).into_iter();
        names.filter_map(|name| self.stores.get(&name))
    }

    /// Counts the stores with a prefix.
    #[must_use]
    pub fn count_stores(&self, prefix: &StorePrefix) -> usize {
        self.stores.with_prefix(prefix).count()
    }

    /// Makes a write to a missing store with one of these prefixes cause an [`Output::CreateStore`].
    pub fn set_templates(&mut self, prefixes: Vec<StorePrefix>) {
        self.stores.templates = prefixes;
    }

    /// Returns a rule store that reads this store.
    #[must_use]
    pub fn reader_of(&self, store: &StoreName) -> Option<StoreName> {
        self.stores.followers(store).pop()
    }

    /// Notes the neighbour that has answered at one of the URLs that the process connects to.
    pub fn note_dialled(&mut self, url: &str, node: &NodeName) {
        self.stores
            .iter_mut()
            .for_each(|store| store.note_dialled(url, node));
    }

    /// Returns each neighbour that has a replica of a store, with the id of its link, and whether the
    /// link is slow.
    #[must_use]
    pub fn replica_links(
        &self,
        store: &StoreName,
    ) -> Vec<(u64, std::sync::Arc<dhlrs_link::Peer>, bool)> {
        let links = self.replication.replica_links(store);
        links
            .map(|(id, peer)| (id.0, peer.clone(), self.peers.is_slow(peer)))
            .collect()
    }

    /// Like [`store`](Self::store), but mutable, for registering subscribers and resolvers.
    pub fn store_mut(&mut self, name: &StoreName) -> Option<&mut Store> {
        self.stores.get_mut(name)
    }

    /// Lets each store take a checkpoint, if that shortens its next start. Returns whether a store waits for the driver.
    /// If so, pass in [`Input::Tick`] and the next result of a disk or of work, and call again.
    pub fn prepare_stop(&mut self) -> bool {
        self.stores.prepare_stop()
    }

    /// Registers the functions of the process with their options. Call it after the stores were added.
    #[cfg(feature = "rules")]
    pub fn know_functions(&mut self, functions: &BTreeMap<String, FunctionOptions>) {
        self.stores.know_functions(functions);
    }

    /// Sets the neighbours between which the process relays requests. Call this before the first link opens.
    pub const fn set_relaying(&mut self, relaying: Relaying) {
        self.peers.set_relaying(relaying);
    }

    /// Makes the key of the process's user an admin, unless an access list has one. Call this before the first input.
    pub fn set_user_key(&mut self, key: PublicKey) {
        self.peers.set_user_key(key);
    }

    /// Replaces the names that are reserved for dialled nodes. A peer that only syncs gets no request for another key's name.
    pub fn set_dialled_names(&mut self, names: dhlrs_link::Admission) {
        self.peers.set_dialled_names(names);
    }

    /// How long a neighbour keeps its key. `None`: there is no link session with it.
    #[must_use]
    pub fn tenure_of(&self, peer: &dhlrs_link::Peer) -> Option<dhlrs_link::KeyTenure> {
        self.peers.links().tenure_of(peer)
    }

    /// Refuses all requests from neighbours except reads, so that this process signs only its own writes. Replicated
    /// events are still accepted.
    pub const fn refuse_writes_of_neighbours(&mut self) {
        self.requests.neighbours_only_read = true;
    }

    /// Sets the maximum number of links. A single key must leave a tenth of the links for other keys.
    pub const fn limit_links(&mut self, links: usize) {
        self.peers.limit_links(links);
    }

    /// Treats processes with this key as members of the cluster, like those with this process's key. The admission must
    /// allow the key too. Call it before the first input.
    pub const fn set_other_member_key(&mut self, key: dhlrs_identity::PublicKey) {
        self.peers.set_other_member_key(key);
    }

    /// Sets or changes the limit for the memory of all stores. A running engine needs a tick afterwards.
    pub fn limit_memory(&mut self, bytes: u64) {
        self.stores.limit_memory(bytes);
    }

    /// Estimates the memory of all stores.
    #[must_use]
    pub fn memory(&self) -> MemoryReport {
        self.stores.memory()
    }

    /// Returns the memory below the limit that no store uses. `None`: there is no limit.
    #[must_use]
    pub fn spare_memory_bytes(&self) -> Option<u64> {
        self.stores.spare_memory_bytes()
    }

    /// Whether an established connection is encrypted. `None`: the connection is not established, or has ended.
    #[must_use]
    pub fn is_sealed(&self, link: LinkId) -> Option<bool> {
        self.peers.links().is_sealed(link)
    }

    /// Makes the peer of this outgoing connection pass the same admission check as incoming peers. Call it before the
    /// first frame.
    pub fn require_admission(&mut self, link: LinkId) {
        self.peers.require_admission(link);
    }

    /// Refuses the peer of a connection unless the access file lists the peer's key. Call it before the first frame.
    pub fn require_listing(&mut self, link: LinkId) {
        self.peers.require_listing(link);
    }

    /// Returns the principals that a holder's keys would map to, both from the process's own user and at a dialled URL.
    #[must_use]
    pub fn principals_of(&self, holder: &Holder) -> Vec<(PublicKey, Arc<Principal>)> {
        self.peers.principals_of(holder)
    }

    /// Whether the key may connect under some name.
    #[must_use]
    pub fn admits_key(&self, key: &PublicKey) -> bool {
        self.peers.admits_key(key)
    }

    /// Returns the processes that need no additional link: neighbours, and processes reached through a neighbour that
    /// has a replica of every replicated store.
    pub fn reached(&self) -> impl Iterator<Item = &NodeName> {
        let has_all = |neighbour| {
            let mut replicated = self
                .stores
                .iter()
                .filter(|(_, store)| store.authority() == Authority::Replicated);
            replicated.all(|(name, _)| self.replication.shares(neighbour, name))
        };
        let routes = self.peers.routes().iter();
        routes
            .filter(move |(name, next_hop)| next_hop.via == **name || has_all(&next_hop.via))
            .map(|(name, _)| name)
    }

    /// Restores the last [`Output::Names`] of a previous run.
    pub fn recall_names(&mut self, names: impl IntoIterator<Item = KnownName>) {
        self.replication.names.restore(names);
    }

    /// Restores the last [`Output::Roster`] of a previous run. Without this call, the engine never emits that output.
    #[cfg(feature = "replicated")]
    pub fn recall_roster(&mut self, rows: Vec<dhlrs_wire::KnownReplica>) {
        self.replication.roster.restore(rows);
    }

    /// Makes a broker's topic a neighbour of one store, under the name `node`. The store's messages to the topic are
    /// emitted as [`Output::Topic`](crate::Output::Topic). Like all changes of topics, this takes effect with the next
    /// input.
    pub fn open_topic(&mut self, store: &StoreName, node: NodeName, key: PublicKey) -> FeedLinkId {
        let link = self.replication.next_link_id();
        if let Some(store) = self.stores.get_mut(store) {
            store.note_dialled(node.as_str(), &node);
        }
        self.replication
            .topics
            .open(link, store, Neighbour { node, key });
        link
    }

    /// Passes messages that were read from a topic to the topic's store.
    pub fn topic_says(&mut self, link: FeedLinkId, messages: impl IntoIterator<Item = Vec<u8>>) {
        for bytes in messages {
            self.replication.topics.receive(link, bytes);
        }
    }

    /// Answers [`ToTopic::Asks`](crate::ToTopic::Asks).
    pub fn topic_answers(&mut self, id: u64, result: Result<BlobReply, Refusal>) {
        let answer = result.map(|reply| Reply::Blob(Box::new(reply)));
        self.replication.topics.answer(id, answer);
    }

    /// Removes a topic that can no longer be reached.
    pub fn close_topic(&mut self, link: FeedLinkId) {
        self.replication.topics.close(link);
    }

    fn add_store(&mut self, store: Store) {
        if !store.status().forwards.is_empty() {
            self.problems_at_ms.get_or_insert(0);
        }
        let name = store.address().store();
        let is_of_template = self.requests.new_stores.contains_key(name);
        self.replication.add_store(name.clone());
        self.stores.add(store, is_of_template);
    }
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Engine")
            .field("config", &self.config)
            .finish_non_exhaustive()
    }
}
