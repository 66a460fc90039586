//! Broker topics as neighbours of replicas. The driver reports their messages between inputs, so the messages are
//! queued until the next input.

use std::collections::BTreeMap;

use dhlrs_feed::{FeedLinkId, LinkOptions};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::Input as StoreInput;
use dhlrs_store::{Gossip, Neighbour};
use dhlrs_wire::Answer;

use crate::requests::Router;

#[derive(Debug, Default)]
pub(crate) struct TopicLinks {
    /// For each link: the store that uses the topic as a neighbour, and the topic's node name in that store.
    links: BTreeMap<FeedLinkId, (StoreName, NodeName)>,
    /// Gossip since the last input, with the store that gets it.
    gossip: Vec<(StoreName, Gossip)>,
    /// Answers since the last input, each with its request number.
    answers: Vec<(u64, Answer)>,
}

impl TopicLinks {
    pub(crate) fn open(&mut self, link: FeedLinkId, store: &StoreName, neighbour: Neighbour) {
        self.links
            .insert(link, (store.clone(), neighbour.node.clone()));
        let opened = Gossip::Opened {
            link,
            options: LinkOptions::default(),
            neighbour,
        };
        self.gossip.push((store.clone(), opened));
    }

    pub(crate) fn close(&mut self, link: FeedLinkId) {
        if let Some((store, _)) = self.links.remove(&link) {
            self.gossip.push((store, Gossip::Closed { link }));
        }
    }

    pub(crate) fn receive(&mut self, link: FeedLinkId, bytes: Vec<u8>) {
        if let Some((store, _)) = self.links.get(&link) {
            self.gossip
                .push((store.clone(), Gossip::Received { link, bytes }));
        }
    }

    pub(crate) fn answer(&mut self, id: u64, answer: Answer) {
        self.answers.push((id, answer));
    }

    /// Returns the links of a store, each with the name of its topic.
    pub(crate) fn of_store(
        &self,
        store: &StoreName,
    ) -> impl Iterator<Item = (FeedLinkId, &NodeName)> {
        let links = self.links.iter().filter(move |(_, (of, _))| of == store);
        links.map(|(link, (_, name))| (*link, name))
    }

    /// Returns the link to the topic that has this name for a store.
    pub(crate) fn named(&self, store: &StoreName, node: &NodeName) -> Option<FeedLinkId> {
        self.of_store(store)
            .find_map(|(link, name)| (name == node).then_some(link))
    }

    pub(super) fn has(&self, link: FeedLinkId) -> bool {
        self.links.contains_key(&link)
    }

    pub(super) fn pass_on(&mut self, router: &mut Router<'_>) {
        for (store, gossip) in self.gossip.drain(..) {
            router.store_input(&store, StoreInput::Gossip(gossip));
        }
        for (id, answer) in self.answers.drain(..) {
            router.complete(id, answer);
        }
    }
}
