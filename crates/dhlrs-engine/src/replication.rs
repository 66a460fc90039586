//! Gossip between the replicas of this process and those of its neighbours.
//!
//! The replicas decide what to send. This module only keeps their links: one for each neighbour that has announced its name,
//! for as long as the connection to it lasts.

pub(crate) mod names;
pub(crate) mod roots;
pub(crate) mod topic_sync;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::{ErrandId, ExtendedInput, Gossip, Input as StoreInput, Neighbour};
use dhlrs_wire::{BlobReply, Message, Refusal, Reply, Request};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::port::{Output, ToTopic};
use crate::requests::pending::{Origin, Place};
use crate::requests::slow;

/// Unknown store ids of one neighbour whose cause is looked for.
const UNKNOWN_IDS_MAX: usize = 256;

/// The first level whose replicas merge shares.
const SHARES_LEVEL: u16 = 4;

/// The links over which replicas exchange gossip.
#[derive(Debug, Default)]
pub(crate) struct Ways {
    peers: BTreeMap<FeedLinkId, Arc<Peer>>,
    links: BTreeMap<NodeName, FeedLinkId>,
    /// The store ids that each neighbour has gossiped about, and that no store of this process has.
    unknown_ids: BTreeMap<FeedLinkId, BTreeSet<[u8; 32]>>,
    /// The links whose neighbours have gossiped about a store of this process.
    sharing: BTreeSet<FeedLinkId>,
    /// The links whose neighbours cannot merge shares, once that was reported.
    outdated: BTreeSet<FeedLinkId>,
    next: u64,
    /// The stores of this process, by the id that all replicas of a store share.
    pub(crate) stores: BTreeMap<[u8; 32], StoreName>,
    /// Stores that were added since the last input, and do not know the connected neighbours yet.
    pub(crate) added: Vec<StoreName>,
    /// Links to topics, each with the store whose neighbour the topic is and the topic's name there.
    topics: BTreeMap<FeedLinkId, (StoreName, NodeName)>,
    /// Gossip from topics since the last input, with the store that gets it.
    said: Vec<(StoreName, Gossip)>,
    /// Answers from topics since the last input, by request number.
    answers: Vec<(u64, Result<Reply, Refusal>)>,
}

impl Engine {
    /// Makes a broker's topic a neighbour of one store, under the name `node`. The store's messages to it come as
    /// [`Output::Topic`]. Like all changes of topics, this takes effect with the next input.
    pub fn open_topic(&mut self, store: &StoreName, node: NodeName, key: PublicKey) -> FeedLinkId {
        self.ways.next += 1;
        let link = FeedLinkId(self.ways.next);
        let named = (store.clone(), node.clone());
        self.ways.topics.insert(link, named);
        let opened = Gossip::Opened {
            link,
            options: LinkOptions::default(),
            neighbour: Neighbour { node, key },
        };
        self.ways.said.push((store.clone(), opened));
        link
    }

    /// Passes messages that were read from a topic to its store.
    pub fn topic_says(&mut self, link: FeedLinkId, messages: impl IntoIterator<Item = Vec<u8>>) {
        if let Some((store, _)) = self.ways.topics.get(&link) {
            let said = messages.into_iter();
            let said = said.map(|bytes| (store.clone(), Gossip::Received { link, bytes }));
            self.ways.said.extend(said);
        }
    }

    /// Answers [`ToTopic::Asks`].
    pub fn topic_answers(&mut self, id: u64, result: Result<BlobReply, Refusal>) {
        let result = result.map(|reply| Reply::Blob(Box::new(reply)));
        self.ways.answers.push((id, result));
    }

    /// The link to the topic in which the replicas of a store meet. `None`: there is none now.
    pub(crate) fn topic_of(&self, store: &StoreName) -> Option<FeedLinkId> {
        let mut topics = self.ways.topics.iter();
        let (link, _) = topics.find(|(_, (of, _))| of == store)?;
        Some(*link)
    }

    /// Removes a topic that can no longer be reached.
    pub fn close_topic(&mut self, link: FeedLinkId) {
        if let Some((store, _)) = self.ways.topics.remove(&link) {
            self.ways.said.push((store, Gossip::Closed { link }));
        }
    }

    /// Tells new stores about the connected neighbours, and passes on messages and answers from topics.
    pub(crate) fn gossip_begins(&mut self, now: Time, out: &mut Outputs) {
        for name in std::mem::take(&mut self.ways.added) {
            let ways: Vec<(FeedLinkId, Arc<Peer>)> = self
                .ways
                .peers
                .iter()
                .map(|(link, peer)| (*link, peer.clone()))
                .collect();
            for (link, peer) in ways {
                self.introduce(now, &name, link, &peer);
            }
        }
        for (store, gossip) in std::mem::take(&mut self.ways.said) {
            self.store_input(now, &store, StoreInput::Gossip(gossip));
        }
        for (id, result) in std::mem::take(&mut self.ways.answers) {
            self.answered(now, id, result, out);
        }
    }

    /// Sends a request for a Mark's checkpoint to the store's topic. Returns `false` if the request is not for a topic.
    pub(crate) fn ask_topic(
        &mut self,
        now: Time,
        (store, errand): (&StoreName, ErrandId),
        (node, request): (&NodeName, &Request),
        timeout_ms: u64,
        out: &mut Outputs,
    ) -> bool {
        let mut topics = self.ways.topics.iter();
        let topic = topics.find(|(_, (of, name))| (of, name) == (store, node));
        let (Some((link, _)), Request::MarkCheckpoint { mark, piece }) = (topic, request) else {
            return false;
        };
        let store = store.clone();
        let origin = Origin::Errand { store, errand };
        let id = (self.pending).insert(now, origin, Place::Topic, false, timeout_ms);
        let (mark, piece) = (*mark, *piece);
        let message = ToTopic::Asks { id, mark, piece };
        out.push(Output::Topic {
            link: *link,
            message,
        });
        true
    }

    /// Opens a gossip link to a neighbour that has announced its own name: it may have replicas.
    pub(crate) fn gossip_opened(&mut self, now: Time, peer: &Arc<Peer>) {
        self.gossip_closed(now, &peer.name);
        self.ways.next += 1;
        let link = FeedLinkId(self.ways.next);
        self.ways.peers.insert(link, peer.clone());
        self.ways.links.insert(peer.name.clone(), link);
        let names: Vec<StoreName> = self.stores.keys().cloned().collect();
        for name in names {
            self.introduce(now, &name, link, peer);
        }
    }

    /// Tells a store of a link, and of the neighbour's clock.
    fn introduce(&mut self, now: Time, store: &StoreName, link: FeedLinkId, peer: &Peer) {
        let is_slow = self.is_slow(peer);
        self.store_input(now, store, StoreInput::Gossip(opened(link, peer, is_slow)));
        if is_slow {
            self.store_input(now, store, ExtendedInput::SlowLink(link));
        }
        let neighbour = self.up.get(&peer.name);
        let ahead_ms = neighbour.map_or(0, |neighbour| neighbour.clock_ahead_ms);
        let clock = Gossip::Clock { link, ahead_ms };
        self.store_input(now, store, StoreInput::Gossip(clock));
    }

    /// Closes the gossip link to a neighbour whose connection has ended.
    pub(crate) fn gossip_closed(&mut self, now: Time, peer: &NodeName) {
        if let Some(link) = self.ways.links.remove(peer) {
            self.ways.peers.remove(&link);
            self.ways.unknown_ids.remove(&link);
            self.ways.sharing.remove(&link);
            self.ways.outdated.remove(&link);
            self.gossip_to_stores(now, || Gossip::Closed { link });
        }
    }

    fn gossip_to_stores(&mut self, now: Time, gossip: impl Fn() -> Gossip) {
        let names: Vec<StoreName> = self.stores.keys().cloned().collect();
        for name in names {
            self.store_input(now, &name, StoreInput::Gossip(gossip()));
        }
    }

    /// Passes gossip from a neighbour to its store. Replicas send their gossip to all neighbours, so gossip about a store that
    /// this process lacks is no fault, unless it has a store of that name.
    pub(crate) fn gossip_received(
        &mut self,
        now: Time,
        peer: &Arc<Peer>,
        id: &[u8; 32],
        bytes: Vec<u8>,
        out: &mut Outputs,
    ) {
        let Some(link) = self.ways.links.get(&peer.name).copied() else {
            return;
        };
        // A store can have got another id from its log since it was added.
        let has_id = |name: &&StoreName| {
            let store = self.stores.get(*name);
            store.is_some_and(|store| store.id().as_bytes() == id)
        };
        if let Some(name) = self.ways.stores.get(id).filter(has_id).cloned() {
            if self.ways.sharing.insert(link) {
                self.remember_name(peer, out);
            }
            let gossip = Gossip::Received { link, bytes };
            self.store_input(now, &name, StoreInput::Gossip(gossip));
            return self.warn_if_outdated(&name, link, peer, out);
        }
        let unknown = self.ways.unknown_ids.entry(link).or_default();
        let is_first = unknown.is_empty();
        if unknown.len() < UNKNOWN_IDS_MAX && unknown.insert(*id) {
            self.compare_roots(now, (&peer.name, id), is_first, out);
        }
    }

    /// Warns once for each link if the neighbour's replica shows the shares of this store as children.
    fn warn_if_outdated(
        &mut self,
        store: &StoreName,
        link: FeedLinkId,
        peer: &Arc<Peer>,
        out: &mut Outputs,
    ) {
        if self.stores.get(store).is_some_and(|own| own.has_shares())
            && self
                .links
                .level(peer)
                .is_some_and(|level| level < SHARES_LEVEL)
            && self.ways.outdated.insert(link)
        {
            out.push(Output::Warning(format!(
                "store {store}: {} runs an earlier version, which shows counters and values under a policy as bags of \
                 shares. It passes them on, and merges them after an upgrade",
                peer.name
            )));
        }
    }

    /// Sends a replica's gossip to a neighbour or topic. If the link's session has no room, the gossip is dropped: the
    /// replica repeats lost messages.
    pub(crate) fn gossip_out(
        &mut self,
        now: Time,
        store: &StoreName,
        link: FeedLinkId,
        bytes: Vec<u8>,
        out: &mut Outputs,
    ) {
        if self.ways.topics.contains_key(&link) {
            let message = ToTopic::Says(bytes);
            return out.push(Output::Topic { link, message });
        }
        let id = self.stores.get(store).map(|store| *store.id().as_bytes());
        let peer = self.ways.peers.get(&link).cloned();
        if let (Some(store), Some(peer)) = (id, peer) {
            let message = Message::Gossip { store, bytes };
            self.try_send(now, &peer, message.into(), out);
        }
    }
}

fn opened(link: FeedLinkId, peer: &Peer, is_slow: bool) -> Gossip {
    Gossip::Opened {
        link,
        options: match is_slow {
            true => slow::feed_options(),
            false => LinkOptions::default(),
        },
        neighbour: Neighbour {
            node: peer.name.clone(),
            key: peer.key,
        },
    }
}
