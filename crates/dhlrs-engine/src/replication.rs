//! Gossip between the replicas of this process and those of its neighbours.
//!
//! The replicas decide what to send. This module only manages their links: one link for each neighbour that has
//! announced its name, for as long as the connection to that neighbour lasts.

pub(crate) mod names;
mod pack;
#[cfg(feature = "replicated")]
mod roots;
#[cfg(feature = "replicated")]
mod roster;
pub(crate) mod topic_links;
#[cfg(feature = "replicated")]
pub(crate) mod topic_sync;
mod twins;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::Input as StoreInput;
use dhlrs_store::{Authority, Gossip, Neighbour};
use dhlrs_wire::access::{Right, writable_paths};
use dhlrs_wire::{Message, Problem};

use crate::peers::Peers;
use crate::port::{Output, ToTopic};
use crate::replication::names::KnownNames;
#[cfg(feature = "replicated")]
use crate::replication::roster::Roster;
use crate::replication::topic_links::TopicLinks;
use crate::replication::twins::Twins;
use crate::requests::Router;
use crate::stores::Stores;

/// Maximum number of unknown store ids per neighbour that are diagnosed.
const UNKNOWN_IDS_MAX: usize = 256;
/// Maximum size in bytes of a replica's message on a slow link.
const SLOW_MESSAGE_BYTES_MAX: usize = 2 << 10;
/// Maximum size in bytes of a replica's event batches in flight on a slow link. With their headers, the batches fit one
/// compressed message (pack).
const SLOW_WINDOW_BYTES_MAX: usize = pack::PACK_BYTES * 3 / 4;
/// Interval in ms between checks of whether slow links are busy.
const SLOW_LOOK_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(crate) struct Replication {
    links: BTreeMap<FeedLinkId, GossipLink>,
    link_ids: BTreeMap<NodeName, FeedLinkId>,
    /// The id of the newest link, to a neighbour or to a topic.
    last_link: u64,
    /// Stores that were added since the last input, and do not know the connected neighbours yet.
    new_stores: Vec<StoreName>,
    /// The messages of this step that will be sent in packs, keyed by link and store id.
    unpacked: BTreeMap<(FeedLinkId, [u8; 32]), Vec<Vec<u8>>>,
    /// Monotonic time in ms from which the next tick checks the slow links.
    next_look_ms: u64,
    pub(crate) topics: TopicLinks,
    pub(crate) names: KnownNames,
    #[cfg(feature = "replicated")]
    pub(crate) roster: Roster,
    pub(crate) twins: Twins,
}

#[derive(Debug)]
struct GossipLink {
    peer: Arc<Peer>,

    incarnation: [u8; 16],
    /// The stores that know this link, because the neighbour may read them.
    introduced_stores: BTreeSet<StoreName>,
    /// The stores for which the neighbour is on another branch of the control log.
    forked_stores: BTreeSet<StoreName>,
    /// The store ids that the neighbour has gossiped about, and that no store of this process has.
    unknown_ids: BTreeSet<[u8; 32]>,
    /// The stores for which the neighbour has a different root key, each with a description of both keys.
    other_roots: BTreeMap<StoreName, String>,
    /// Whether the neighbour accepts packs, and the link is a radio.
    is_packed: bool,
    /// The stores of this process that the neighbour has gossiped about.
    shared_stores: BTreeSet<StoreName>,
    /// The stores that the neighbour replicates without permission.
    denied_stores: BTreeSet<StoreName>,
}

impl Replication {
    pub(crate) fn add_store(&mut self, store: StoreName) {
        self.new_stores.push(store);
    }

    pub(crate) fn remove_store(&mut self, now: Time, store: &StoreName) {
        for link in self.links.values_mut() {
            link.introduced_stores.remove(store);
            link.shared_stores.remove(store);
            link.forked_stores.remove(store);
            link.denied_stores.remove(store);
            link.other_roots.remove(store);
        }
        #[cfg(feature = "replicated")]
        self.roster.forget(now, store);
    }

    pub(crate) const fn next_link_id(&mut self) -> FeedLinkId {
        self.last_link += 1;
        FeedLinkId(self.last_link)
    }

    /// Notifies new stores of the connected neighbours, and passes on messages and answers from topics.
    pub(crate) fn catch_up(&mut self, router: &mut Router<'_>) {
        for store in self.new_stores.drain(..) {
            for (id, link) in &mut self.links {
                link.introduce(router, &store, *id);
            }
        }
        self.topics.pass_on(router);
    }

    /// Opens a gossip link to a neighbour that has announced its own name: it may have replicas.
    pub(crate) fn open(&mut self, router: &mut Router<'_>, peer: &Arc<Peer>) {
        let incarnation = router
            .peers
            .links()
            .incarnation_of(peer)
            .unwrap_or_default();
        if let Some(old) = self
            .link_ids
            .get(&peer.name)
            .and_then(|id| self.links.get(id))
            && old.peer == *peer
            && old.incarnation != incarnation
            && self
                .twins
                .note_takeover(router.now, peer, old.incarnation, incarnation)
        {
            router.warn(twins::twins_of(peer));
        }
        self.close(router, &peer.name);
        let id = self.next_link_id();
        let mut link = GossipLink {
            peer: peer.clone(),
            incarnation,
            introduced_stores: BTreeSet::new(),
            forked_stores: BTreeSet::new(),
            unknown_ids: BTreeSet::new(),
            other_roots: BTreeMap::new(),
            is_packed: router.peers.is_slow(peer),
            shared_stores: BTreeSet::new(),
            denied_stores: BTreeSet::new(),
        };
        let trust = router.peers.trust(peer);
        let stores = match trust.limit() {
            Some(_) => router.stores.names_in(trust.principal.permits()),
            None => router.stores.names(),
        };
        for store in stores {
            link.introduce(router, &store, id);
        }
        self.links.insert(id, link);
        self.link_ids.insert(peer.name.clone(), id);
    }

    /// Closes the gossip link to a neighbour whose connection has ended.
    pub(crate) fn close(&mut self, router: &mut Router<'_>, peer: &NodeName) {
        let Some(link) = self.link_ids.remove(peer) else {
            return;
        };
        #[cfg(feature = "replicated")]
        self.note_contact(router, link);
        let closed = self.links.remove(&link).into_iter();
        for store in closed.flat_map(|closed| closed.introduced_stores) {
            router.store_input(&store, StoreInput::Gossip(Gossip::Closed { link }));
        }
    }

    /// Passes gossip from a neighbour to its store. Replicas send their gossip to all neighbours, so gossip about a
    /// store that this process lacks is not an error, unless this process has a store with the same name. Its first
    /// message gets an empty one as the answer.
    pub(crate) fn receive(
        &mut self,
        router: &mut Router<'_>,
        peer: &Peer,
        store_id: &[u8; 32],
        bytes: Vec<u8>,
    ) {
        let Some(&id) = self.link_ids.get(&peer.name) else {
            return;
        };
        let Some(link) = self.links.get_mut(&id) else {
            return;
        };
        let Some(store) = router.stores.with_id(store_id).cloned() else {
            let is_first = link.unknown_ids.is_empty();
            if link.unknown_ids.len() < UNKNOWN_IDS_MAX && link.unknown_ids.insert(*store_id) {
                if !bytes.is_empty() {
                    link.send(router, *store_id, Vec::new());
                }
                #[cfg(feature = "replicated")]
                self.compare_roots(router, peer, store_id, is_first);
            }
            return;
        };
        if bytes.is_empty() {
            return router.store_input(&store, StoreInput::LinkWithoutStore(id));
        }
        let own = router.stores.get(&store).filter(|own| own.is_open());
        let is_other_kind = own.is_some_and(|own| own.authority() != Authority::Replicated);
        if is_other_kind && link.unknown_ids.insert(*store_id) {
            link.send(router, *store_id, Vec::new());
        }
        if !router.peers.has_store(peer, Right::Read, &store) {
            if link.denied_stores.insert(store.clone()) {
                router.warn(format!("store {store}: {}", denied_copy(peer)));
            }
            return;
        }
        let is_new = link.shared_stores.insert(store.clone());
        if is_new && link.shared_stores.len() == 1 {
            self.names.remember(peer, router.out);
        }
        let received = |bytes| StoreInput::Gossip(Gossip::Received { link: id, bytes });
        match pack::unpacked(&bytes) {
            Some(messages) => {
                router
                    .stores
                    .inputs(router.now, &store, messages.into_iter().map(received))
            }
            // The replica refuses an invalid pack like any invalid message.
            None => router.store_input(&store, received(bytes)),
        }
        #[cfg(feature = "replicated")]
        self.note_gossip(router, id, &store, is_new);
    }

    /// Returns the problems that prevent replication with neighbours.
    pub(crate) fn problems(&mut self, now: Time, peers: &Peers, stores: &Stores) -> Vec<Problem> {
        let own = Peer {
            key: peers.key(),
            name: peers.node().clone(),
        };
        let mut problems = Vec::new();
        #[cfg(feature = "replicated")]
        {
            problems.extend(self.fork_problems(now, peers, stores));
            problems.extend(self.root_problems());
            problems.extend(roster::grant_problems(&self.roster, peers, stores));
        }
        problems.extend(self.twin_problems(now, &own, stores));
        problems
    }

    /// Sends a replica's gossip to a neighbour or topic. If the link's session has no room, the gossip is dropped: the
    /// replica resends lost messages.
    pub(crate) fn send(
        &mut self,
        router: &mut Router<'_>,
        store: &StoreName,
        link: FeedLinkId,
        bytes: Vec<u8>,
    ) {
        if self.topics.has(link) {
            let message = ToTopic::Says(bytes);
            return router.out.push(Output::Topic { link, message });
        }
        let (Some(store), Some(to)) = (router.stores.get(store), self.links.get(&link)) else {
            return;
        };
        let store = *store.id().as_bytes();
        match to.is_packed && bytes.len() <= SLOW_MESSAGE_BYTES_MAX {
            true => self.unpacked.entry((link, store)).or_default().push(bytes),
            false => to.send(router, store, bytes),
        }
    }

    /// Sends the gossip that this step has gathered for slow links. Returns whether any gossip was pending.
    pub(crate) fn send_packs(&mut self, router: &mut Router<'_>) -> bool {
        let has_any = !self.unpacked.is_empty();
        while let Some(((link, store), messages)) = self.unpacked.pop_first() {
            if let Some(to) = self.links.get(&link) {
                pack::packed(messages)
                    .into_iter()
                    .for_each(|bytes| to.send(router, store, bytes));
            }
        }
        has_any
    }

    /// Pauses the replicas' resend timers for slow links that are still carrying messages, or waiting for airtime.
    pub(crate) fn look_at_slow_links(&mut self, router: &mut Router<'_>) {
        if router.now.monotonic_ms < self.next_look_ms {
            return;
        }
        self.next_look_ms = router.now.monotonic_ms + SLOW_LOOK_MS;
        for (&link, to) in &self.links {
            let traffic = router.peers.links().traffic(&to.peer);
            if router.peers.is_slow(&to.peer)
                && (traffic.waiting_bytes > 0 || traffic.is_within_frame)
            {
                for store in &to.introduced_stores {
                    router.store_input(
                        store,
                        StoreInput::BusyLink {
                            link,
                            for_ms: 2 * SLOW_LOOK_MS,
                        },
                    );
                }
            }
        }
    }

    /// Returns the links to the replicas of a store.
    pub(crate) fn replica_links(
        &self,
        store: &StoreName,
    ) -> impl Iterator<Item = (FeedLinkId, &Arc<Peer>)> {
        let links = self.links.iter();
        links
            .filter(|(_, link)| link.shared_stores.contains(store))
            .map(|(id, link)| (*id, &link.peer))
    }

    /// Whether a neighbour has a replica of this store.
    pub(crate) fn shares(&self, neighbour: &NodeName, store: &StoreName) -> bool {
        let link = self
            .link_ids
            .get(neighbour)
            .and_then(|id| self.links.get(id));
        link.is_some_and(|link| link.shared_stores.contains(store))
    }
}

impl GossipLink {
    fn send(&self, router: &mut Router<'_>, store: [u8; 32], bytes: Vec<u8>) {
        let message = Message::Gossip { store, bytes };
        router
            .peers
            .try_send(router.now, &self.peer, &message, router.out);
    }

    /// Notifies a store of this link, and of the neighbour's clock.
    fn introduce(&mut self, router: &mut Router<'_>, store: &StoreName, link: FeedLinkId) {
        let peer = &self.peer;
        if !router.peers.has_store(peer, Right::Read, store) {
            return;
        }
        self.introduced_stores.insert(store.clone());
        let (is_slow, mut options) = (router.peers.is_slow(peer), LinkOptions::default());
        if is_slow {
            options.message_bytes_max = SLOW_MESSAGE_BYTES_MAX;
            options.window_bytes_max = SLOW_WINDOW_BYTES_MAX;
        }
        let neighbour = Neighbour {
            node: peer.name.clone(),
            key: peer.key,
        };
        let opened = Gossip::Opened {
            link,
            options,
            neighbour,
        };
        router.store_input(store, StoreInput::Gossip(opened));
        if !router.peers.has_store(peer, Right::Write, store) {
            let paths = writable_paths(router.peers.trust(peer).principal.permits(), store);
            router.store_input(store, StoreInput::LimitedLink(link, paths));
        }
        if is_slow {
            router.store_input(store, StoreInput::SlowLink(link));
        }
        let neighbour = router.peers.neighbour(&peer.name);
        let ahead_ms = neighbour.map_or(0, |neighbour| neighbour.clock_ahead_ms);
        router.store_input(store, StoreInput::Gossip(Gossip::Clock { link, ahead_ms }));
    }
}

fn denied_copy(peer: &Peer) -> String {
    format!(
        "nothing is exchanged with the replica of {peer}, because its key has no right to the whole store"
    )
}
