//! The status that the process reports about itself.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_path::StoreName;
use dhlrs_store::{RequestId, Store};
use dhlrs_wire::access::Permit;
use dhlrs_wire::{
    AirtimeReport, HistoryStart, PartPhase, PeerStatus, Problem, ProblemKind, Problems, Revision,
    RouteStatus, Status, StoreStatus, TopicStatus,
};

use crate::engine::Engine;
use crate::engine::step::Step;
use crate::port::CallId;
use crate::requests::origin::Origin;

/// The maximum number of authors that a status lists as delaying the compaction of one store.
const DELAYING_NAMES_MAX: usize = 32;
/// The maximum number of stores of templates that a status lists, because it must fit in one message.
const TEMPLATE_STORES_LISTED_MAX: usize = 1_000;

/// The parts of the status that only the driver knows.
#[derive(Debug, Default)]
pub(super) struct DriverReports {
    /// Addresses on which the process listens.
    listen: BTreeSet<String>,
    /// Schemes of the available transports.
    transports: BTreeSet<String>,
    /// The state of each topic that the stores use, keyed by the topic's number in this process. Each entry includes
    /// the number of the publication that writes to the topic, if any.
    topics: BTreeMap<usize, (TopicStatus, Option<usize>)>,
    /// The message of each current problem of a configured link or listener, keyed by problem kind and URL.
    problems: BTreeMap<(ProblemKind, String), String>,
    /// The radio's airtime usage. `None`: the process has no radio.
    airtime: Option<AirtimeReport>,
    history_bytes: Option<u64>,
    history_starts: BTreeMap<String, HistoryStart>,
    streams_max: Option<u64>,
    commit: Option<&'static str>,
}

impl DriverReports {
    fn status_of(&self, store: &Store) -> StoreStatus {
        let mut status = store.status();
        status.history = self.history_starts.get(&status.name).copied();
        status
    }
}

impl Engine {
    /// Adds addresses of listeners and schemes of transports to the status.
    pub fn describe(&mut self, listen: impl IntoIterator<Item = String>, transports: &[&str]) {
        self.reports.listen.extend(listen);
        self.reports
            .transports
            .extend(transports.iter().map(|scheme| (*scheme).to_owned()));
    }

    /// Lists the address of a listener in the status, or reports why it does not listen.
    pub fn describe_listener(&mut self, url: String, failure: Option<String>) {
        self.reports.listen.remove(&url);
        self.reports
            .listen
            .extend(failure.is_none().then(|| url.clone()));
        let message = failure.map(|why| format!("{url}: {why}"));
        self.report_problem(ProblemKind::ListenerDown, url, message);
    }

    /// Stores the state of a topic for the status report. `topic` is the topic's number in this process. `publication`
    /// is the number of the store's publication that writes to the topic, if any.
    pub fn report_topic(&mut self, topic: usize, status: TopicStatus, publication: Option<usize>) {
        self.reports.topics.insert(topic, (status, publication));
    }

    /// Sets the problem of a link, a listener or a file. `None` clears the problem. Returns whether the problem has
    /// changed.
    pub fn report_problem(
        &mut self,
        kind: ProblemKind,
        subject: String,
        message: Option<String>,
    ) -> bool {
        let before = match message.clone() {
            Some(message) => self.reports.problems.insert((kind, subject), message),
            None => self.reports.problems.remove(&(kind, subject)),
        };
        before != message
    }

    /// Returns the problems of one store, and of its replication with neighbours.
    pub fn problems_of(&mut self, now: dhlrs_clock::Time, store: &StoreName) -> Vec<Problem> {
        let mut problems = self.replication.problems(now, &self.peers, &self.stores);
        problems.retain(|problem| {
            problem
                .store
                .as_ref()
                .is_none_or(|name| name == store.as_str())
        });
        problems.extend(
            self.store_mut(store)
                .into_iter()
                .flat_map(|store| store.problems(now)),
        );
        problems
    }

    /// Returns the status of each store in which the permits give a right.
    #[must_use]
    pub fn status_of_stores(&self, permits: &[Permit]) -> Vec<StoreStatus> {
        let stores = self.stores_in(permits);
        stores.map(|store| self.reports.status_of(store)).collect()
    }

    /// Sets the bytes that the process has sent by radio.
    pub const fn report_airtime(&mut self, airtime: AirtimeReport) {
        self.reports.airtime = Some(airtime);
    }

    /// Shows the size of the kept history, and its start in each store, in the status.
    pub fn report_history(&mut self, bytes: Option<u64>, starts: BTreeMap<String, HistoryStart>) {
        self.reports.history_starts = starts;
        self.reports.history_bytes = bytes;
    }

    /// Reports the limit of event streams in the status, and raises each store's watch limit by that number.
    pub fn report_streams_max(&mut self, streams: u64) {
        self.reports.streams_max = Some(streams);
        self.stores
            .allow_extra_watches(streams.try_into().unwrap_or(usize::MAX));
    }

    /// Returns the number of extra watches that [`report_streams_max`](Self::report_streams_max) has added.
    #[must_use]
    pub const fn extra_watches(&self) -> usize {
        self.stores.extra_watches()
    }

    /// Returns the description of the request that this process has executed last. The driver may clear it.
    pub const fn last_request_mut(&mut self) -> &mut String {
        &mut self.requests.last.0
    }

    /// Returns the revision of a local store, if this call's watch has been sent all changes up to that revision.
    #[must_use]
    pub fn watch_progress(&self, store: &StoreName, call: CallId) -> Option<Revision> {
        let id = self.requests.pending().of_call(call)?;
        self.stores.get(store)?.watch_progress(RequestId(id))
    }

    /// Shows the program's Git commit in the status.
    pub const fn report_commit(&mut self, commit: Option<&'static str>) {
        self.reports.commit = commit;
    }

    /// Counts a frame or connection that the driver refused before it reached a link, for the status.
    pub const fn count_refused(&mut self) {
        self.peers.count_refused();
    }
}

impl Step<'_> {
    /// Passes the kinds of the node's problems to the forwards of its stores.
    pub(super) fn share_problems(&mut self) {
        let problems = self.problems();
        let present = problems.counts().filter(|(_, count)| *count > 0);
        let kinds = Vec::from_iter(present.map(|(kind, _)| kind));
        for store in self.router.stores.iter_mut() {
            store.note_node_problems(&kinds);
        }
    }

    fn problems(&mut self) -> Problems {
        let (mut problems, now) = (Problems::default(), self.router.now);
        let stores = self.router.stores.iter_mut();
        problems.extend(stores.flat_map(|store| store.problems(now)));
        problems.extend(
            self.replication
                .problems(now, self.router.peers, self.router.stores),
        );
        problems.extend(self.router.peers.other_versions.problems(now));
        problems.extend(self.router.cluster.clock_problems(now));
        problems.extend(self.router.stores.memory_problem());
        let topics = self.topics();
        problems.extend(topics.filter_map(|topic| topic.problem()));
        let of_driver = self.reports.problems.iter();
        problems.extend(of_driver.map(|((kind, _), message)| Problem::new(*kind, message)));
        problems
    }

    /// Returns the state of all topics. The backlog of a topic is counted at each call, because its last report may be
    /// old.
    fn topics(&self) -> impl Iterator<Item = TopicStatus> {
        self.reports.topics.values().map(|(status, publication)| {
            let mut status = status.clone();
            let mut stores = self.router.stores.iter();
            let store = stores.find(|(name, _)| name.as_str() == status.store);
            if let (Some((_, store)), Some(publication)) = (store, publication) {
                status.waiting = store.unpublished_revisions(*publication);
            }
            #[cfg(feature = "replicated")]
            if let Some((name, store)) = store
                && let Some((link, _)) = self.replication.topics.of_store(name).next()
                && let Some(lag) = store.replica().events_apart(link)
            {
                status.waiting = status.waiting.max(lag);
            }
            status
        })
    }

    /// Returns the stores that the status lists for the request `id`, and the number of omitted ones. A store that is not
    /// open is always listed.
    fn listed_stores(&self, id: u64) -> (Vec<&Store>, u64) {
        let (stores, request) = (&self.router.stores, self.router.requests.pending().get(id));
        let names = match request.map(|request| &request.origin) {
            Some(Origin::Link {
                peer,
                sight: Some(_),
                ..
            }) => stores.names_in(self.router.peers.trust(peer).principal.permits()),
            _ => stores.names(),
        };
        let (mut listed, mut of_templates, mut omitted) = (Vec::new(), 0, 0);
        for (name, store) in names
            .iter()
            .filter_map(|name| Some((name, stores.get(name)?)))
        {
            let is_of_template = store.is_open() && stores.has_template_for(name);
            of_templates += usize::from(is_of_template);
            if is_of_template && of_templates > TEMPLATE_STORES_LISTED_MAX {
                omitted += 1;
            } else {
                listed.push(store);
            }
        }
        (listed, omitted)
    }

    pub(super) fn status(&mut self, id: u64, is_detailed: bool) -> Status {
        let problems = if is_detailed {
            self.problems()
        } else {
            Problems::default()
        };
        let (peers, links) = (&self.router.peers, self.router.peers.links());
        let linked = links.peers().map(|peer| PeerStatus {
            node: peer.name.clone(),
            key: peer.key,
            state: links.link(peer).map_or("lost", |_| "connected").to_owned(),
            in_flight: links.unacknowledged(peer) as u64,
            phase: links
                .link(peer)
                .map_or(PartPhase::Waiting, |_| PartPhase::Running),
            traffic: peers.line(peer),
        });
        let routes = peers.routes().iter().map(|(node, next_hop)| RouteStatus {
            node: node.clone(),
            via: next_hop.via.clone(),
            hops: next_hop.hops,
        });
        let (stores, unlisted_stores) = self.listed_stores(id);
        let stores = stores.into_iter().map(|store| {
            let mut status = self.reports.status_of(store);
            if is_detailed {
                status.indexes = store.indexes();
                #[cfg(feature = "replicated")]
                {
                    let delaying = store
                        .replica()
                        .delaying_compaction()
                        .into_iter()
                        .take(DELAYING_NAMES_MAX);
                    status.delaying_compaction = delaying
                        .map(|key| self.replication.names.name_of(key))
                        .collect();
                }
                if status.phase != PartPhase::Starting {
                    status.backlogs = store.backlogs(self.router.now);
                    status.sources = store.sources(self.router.now, |node| {
                        node == peers.node() || peers.routes().next_hop(node).is_some()
                    });
                }
            }
            status
        });
        Status {
            node: peers.node().clone(),
            key: peers.key(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            protocol: dhlrs_link::VERSION,
            commit: self.reports.commit.map(str::to_owned),
            listen: self.reports.listen.iter().cloned().collect(),
            transports: self.reports.transports.iter().cloned().collect(),
            stores: stores.collect(),
            peers: linked.collect(),
            routes: routes.collect(),
            refused_frames: peers.refused(),
            topics: self.topics().collect(),
            problems,
            airtime: self.reports.airtime,
            history_bytes: self.reports.history_bytes,
            links_max: links.sessions_max() as u64,
            streams_max: self.reports.streams_max,
            unlisted_stores,
            trusted: Vec::new(),
        }
    }
}
