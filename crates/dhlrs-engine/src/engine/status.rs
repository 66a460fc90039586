//! The status that the process reports about itself.

use dhlrs_wire::{PeerStatus, RouteStatus, Status, TopicStatus};

use crate::engine::Engine;

impl Engine {
    /// Stores the state of a topic for the status report. `topic` is the topic's number in this process. `publication` is
    /// the number of the store's publication that writes to the topic; `None`: no publication does.
    pub fn note_topic(&mut self, topic: usize, status: TopicStatus, publication: Option<usize>) {
        self.topics.insert(topic, (status, publication));
    }

    /// The state of all topics. What a topic lacks is counted at each call, because its last report may be old.
    pub(crate) fn topics(&self) -> Vec<TopicStatus> {
        let topics = self.topics.values().map(|(status, publication)| {
            let mut status = status.clone();
            let mut stores = self.stores.iter();
            let store = stores.find(|(name, _)| name.as_str() == status.store);
            if let (Some((_, store)), Some(publication)) = (store, publication) {
                status.waiting = store.unpublished_revisions(*publication);
            }
            let lag = store.and_then(|(name, store)| store.events_apart(self.topic_of(name)?));
            status.waiting = status.waiting.max(lag.unwrap_or(0));
            status
        });
        topics.collect()
    }

    pub(crate) fn status(&self) -> Status {
        let stores = self
            .stores
            .values()
            .map(dhlrs_store::Store::status)
            .collect();
        let peers = self
            .links
            .peers()
            .map(|peer| PeerStatus {
                node: peer.name.clone(),
                key: peer.key,
                state: if self.links.link(peer).is_some() {
                    "connected"
                } else {
                    "lost"
                }
                .to_owned(),
                in_flight: self.links.unacknowledged(peer) as u64,
            })
            .collect();
        let routes = self
            .routes
            .ways()
            .map(|(node, way)| RouteStatus {
                node: node.clone(),
                via: way.via.clone(),
                hops: way.hops,
            })
            .collect();
        let counters = self.links.counters();
        let refused_frames = self.refused_messages
            + counters.malformed
            + counters.violations
            + counters.bad_signatures;
        Status {
            node: self.node().clone(),
            key: self.key,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            listen: self.listen.iter().cloned().collect(),
            transports: self.transports.iter().cloned().collect(),
            stores,
            peers,
            routes,
            refused_frames,
        }
    }
}
