//! The status that the process reports about itself.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_wire::{PeerStatus, RouteStatus, Status, TopicStatus};

use crate::engine::Engine;
use crate::engine::step::Step;

/// The parts of the status that only the driver knows.
#[derive(Debug, Default)]
pub(super) struct DriverReports {
    /// Addresses on which the process listens.
    listen: BTreeSet<String>,
    /// Schemes of the available transports.
    transports: BTreeSet<String>,
    /// State of each topic that the stores use, by its number in this process, and the number of the publication that writes
    /// to it. `None`: no publication does.
    topics: BTreeMap<usize, (TopicStatus, Option<usize>)>,
}

impl Engine {
    /// Adds addresses of listeners and schemes of transports to the status.
    pub fn describe(&mut self, listen: impl IntoIterator<Item = String>, transports: &[&str]) {
        self.reports.listen.extend(listen);
        self.reports
            .transports
            .extend(transports.iter().map(|scheme| (*scheme).to_owned()));
    }

    /// Says whether the status lists the address of a listener. A listener at a broker does not listen while the broker is
    /// away.
    #[doc(hidden)]
    pub fn describe_listener(&mut self, url: String, is_listening: bool) {
        self.reports.listen.retain(|listed| *listed != url);
        self.reports.listen.extend(is_listening.then_some(url));
    }

    /// Stores the state of a topic for the status report. `topic` is the topic's number in this process. `publication` is
    /// the number of the store's publication that writes to the topic; `None`: no publication does.
    pub fn note_topic(&mut self, topic: usize, status: TopicStatus, publication: Option<usize>) {
        self.reports.topics.insert(topic, (status, publication));
    }

    /// Counts a frame or connection that the driver refused before it reached a link, for the status.
    pub const fn count_refused(&mut self) {
        self.peers.count_refused();
    }
}

impl Step<'_> {
    /// The state of all topics. The backlog of a topic is counted at each call, because its last report may be old.
    pub(super) fn topics(&self) -> Vec<TopicStatus> {
        let topics = self.reports.topics.values().map(|(status, publication)| {
            let mut status = status.clone();
            let mut stores = self.router.stores.iter();
            let store = stores.find(|(name, _)| name.as_str() == status.store);
            if let (Some((_, store)), Some(publication)) = (store, publication) {
                status.waiting = store.unpublished_revisions(*publication);
            }
            let lag = store.and_then(|(name, store)| {
                let (link, _) = self.replication.topics.of_store(name).next()?;
                store.events_apart(link)
            });
            status.waiting = status.waiting.max(lag.unwrap_or(0));
            status
        });
        topics.collect()
    }

    pub(super) fn status(&self) -> Status {
        let (peers, links) = (&self.router.peers, self.router.peers.links());
        let linked = links.peers().map(|peer| PeerStatus {
            node: peer.name.clone(),
            key: peer.key,
            state: links.link(peer).map_or("lost", |_| "connected").to_owned(),
            in_flight: links.unacknowledged(peer) as u64,
        });
        let routes = peers.routes().iter().map(|(node, next_hop)| RouteStatus {
            node: node.clone(),
            via: next_hop.via.clone(),
            hops: next_hop.hops,
        });
        let stores = self.router.stores.iter().map(|(_, store)| store.status());
        Status {
            node: peers.node().clone(),
            key: peers.key(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            listen: self.reports.listen.iter().cloned().collect(),
            transports: self.reports.transports.iter().cloned().collect(),
            stores: stores.collect(),
            peers: linked.collect(),
            routes: routes.collect(),
            refused_frames: peers.refused(),
        }
    }
}
