//! Gossip between the replicas of this process and those of its neighbours.
//!
//! The replicas decide what to send. This module only keeps their links: one for each neighbour that has announced its name,
//! for as long as the connection to it lasts.

pub(crate) mod names;
mod roots;
pub(crate) mod topic_links;
pub(crate) mod topic_sync;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::port::Input as StoreInput;
use dhlrs_store::{Gossip, Neighbour, Store};
use dhlrs_wire::Message;

use crate::port::{Output, ToTopic};
use crate::replication::names::KnownNames;
use crate::replication::topic_links::TopicLinks;
use crate::requests::Router;

/// Unknown store ids of one neighbour whose cause is looked for.
const UNKNOWN_IDS_MAX: usize = 256;
/// The first level whose replicas merge shares.
const SHARES_LEVEL: u16 = 4;
/// Maximum size in bytes of a replica's message on a slow link, and of all its runs in flight.
const SLOW_MESSAGE_BYTES_MAX: usize = 2 << 10;

#[derive(Debug, Default)]
pub(crate) struct Replication {
    links: BTreeMap<FeedLinkId, GossipLink>,
    link_ids: BTreeMap<NodeName, FeedLinkId>,
    /// The number of the newest link, to a neighbour or to a topic.
    last_link: u64,
    /// Stores that were added since the last input, and do not know the connected neighbours yet.
    new_stores: Vec<StoreName>,
    pub(crate) topics: TopicLinks,
    pub(crate) names: KnownNames,
}

#[derive(Debug)]
struct GossipLink {
    peer: Arc<Peer>,
    /// The store ids that the neighbour has gossiped about, and that no store of this process has.
    unknown_ids: BTreeSet<[u8; 32]>,
    /// The stores that have another root at the neighbour, each with a description of both roots.
    other_roots: BTreeMap<StoreName, String>,
    /// Whether the neighbour has gossiped about a store of this process.
    shares_a_store: bool,
    /// Whether a warning has said that the neighbour cannot merge shares.
    is_reported_outdated: bool,
}

impl Replication {
    pub(crate) fn add_store(&mut self, store: StoreName) {
        self.new_stores.push(store);
    }

    pub(crate) const fn next_link_id(&mut self) -> FeedLinkId {
        self.last_link += 1;
        FeedLinkId(self.last_link)
    }

    /// Notifies new stores of the connected neighbours, and passes on messages and answers from topics.
    pub(crate) fn catch_up(&mut self, router: &mut Router<'_>) {
        for store in self.new_stores.drain(..) {
            for (id, link) in &self.links {
                introduce(router, &store, *id, &link.peer);
            }
        }
        self.topics.pass_on(router);
    }

    /// Opens a gossip link to a neighbour that has announced its own name: it may have replicas.
    pub(crate) fn open(&mut self, router: &mut Router<'_>, peer: &Arc<Peer>) {
        self.close(router, &peer.name);
        let id = self.next_link_id();
        let link = GossipLink {
            peer: peer.clone(),
            unknown_ids: BTreeSet::new(),
            other_roots: BTreeMap::new(),
            shares_a_store: false,
            is_reported_outdated: false,
        };
        self.links.insert(id, link);
        self.link_ids.insert(peer.name.clone(), id);
        for store in router.stores.names() {
            introduce(router, &store, id, peer);
        }
    }

    /// Closes the gossip link to a neighbour whose connection has ended.
    pub(crate) fn close(&mut self, router: &mut Router<'_>, peer: &NodeName) {
        let Some(link) = self.link_ids.remove(peer) else {
            return;
        };
        self.links.remove(&link);
        for store in router.stores.names() {
            router.store_input(&store, StoreInput::Gossip(Gossip::Closed { link }));
        }
    }

    /// Passes gossip from a neighbour to its store. Replicas send their gossip to all neighbours, so gossip about a store that
    /// this process lacks is no fault, unless it has a store of that name.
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
                self.compare_roots(router, &peer.name, store_id, is_first);
            }
            return;
        };
        if !std::mem::replace(&mut link.shares_a_store, true) {
            self.names.remember(peer, router.out);
        }
        router.store_input(
            &store,
            StoreInput::Gossip(Gossip::Received { link: id, bytes }),
        );
        if router.stores.get(&store).is_some_and(Store::has_shares)
            && router
                .peers
                .links()
                .level(peer)
                .is_some_and(|level| level < SHARES_LEVEL)
            && !std::mem::replace(&mut link.is_reported_outdated, true)
        {
            router.warn(format!(
                "store {store}: {} runs an earlier version, which shows counters and values under a policy as bags of \
                 shares. It passes them on, and merges them after an upgrade",
                peer.name
            ));
        }
    }

    /// Sends a replica's gossip to a neighbour or topic. If the link's session has no room, the gossip is dropped: the
    /// replica repeats lost messages.
    pub(crate) fn send(
        &self,
        router: &mut Router<'_>,
        store: &StoreName,
        link: FeedLinkId,
        bytes: Vec<u8>,
    ) {
        if self.topics.has(link) {
            let message = ToTopic::Says(bytes);
            return router.out.push(Output::Topic { link, message });
        }
        if let (Some(store), Some(link)) = (router.stores.get(store), self.links.get(&link)) {
            let store = *store.id().as_bytes();
            let message = Message::Gossip { store, bytes }.into();
            router
                .peers
                .try_send(router.now, &link.peer, &message, router.out);
        }
    }
}

/// Notifies a store of a link, and of the neighbour's clock.
fn introduce(router: &mut Router<'_>, store: &StoreName, link: FeedLinkId, peer: &Peer) {
    let (is_slow, mut options) = (router.peers.is_slow(peer), LinkOptions::default());
    if is_slow {
        options.message_bytes_max = SLOW_MESSAGE_BYTES_MAX;
        options.window_bytes_max = SLOW_MESSAGE_BYTES_MAX;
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
    if is_slow {
        router.store_input(store, StoreInput::SlowLink(link));
    }
    let neighbour = router.peers.neighbour(&peer.name);
    let ahead_ms = neighbour.map_or(0, |neighbour| neighbour.clock_ahead_ms);
    router.store_input(store, StoreInput::Gossip(Gossip::Clock { link, ahead_ms }));
}
