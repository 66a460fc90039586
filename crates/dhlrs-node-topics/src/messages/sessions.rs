//! Assigns the topics of a node to its sessions.

use std::collections::BTreeMap;
use std::sync::Arc;

use dhlrs_node_core::internal::{Shared, TopicUse, message_broker};
use dhlrs_path::StoreName;
use dhlrs_transport::{Registry, TransportUrl};

use super::client_id;
use super::consumer::Consumer;
use super::desired::Publisher;
use super::filters::covers;
use super::levels::TopicMap;
use super::port::{Ports, server_of};
use super::saved::SavedSessions;
use super::session::{Session, SessionFacts};
use crate::task::TopicTask;

/// A broker, and the strong store whose leader has the session. `None`: the node has it.
type Owner = (TransportUrl, Option<StoreName>);

/// The topics and functions of a node at brokers like MQTT.
pub(crate) struct Sessions {
    ports: Ports,
    topics: BTreeMap<Owner, Vec<(TopicTask, TopicMap)>>,
    /// The saved consumers that this start omits.
    omitted: Vec<(TopicTask, TopicMap)>,
}

impl Sessions {
    /// `ports` has the brokers of the node's functions.
    pub(crate) fn new(ports: Ports) -> Self {
        let topics = ports
            .keys()
            .map(|server| ((server.clone(), None), Vec::new()));
        Self {
            topics: topics.collect(),
            omitted: Vec::new(),
            ports,
        }
    }

    /// Takes a topic, or returns it if it is not at a broker like MQTT, or is a paused publication.
    pub(crate) fn add(&mut self, task: TopicTask) -> Option<TopicTask> {
        let is_used = task.used_for == TopicUse::Messages
            || task.used_for == TopicUse::State && !task.is_paused;
        let map = TopicMap::new(&task.pattern, &task.url).ok();
        let Some(map) =
            map.filter(|_| is_used && message_broker(&task.registry, &task.url).is_some())
        else {
            return Some(task);
        };
        if task.is_paused {
            self.omitted.push((task, map));
        } else {
            self.topics
                .entry(owner_of(&task))
                .or_default()
                .push((task, map));
        }
        None
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.topics.is_empty() && self.omitted.is_empty()
    }

    /// Returns a name for a node without a data directory. It has no file that lists obsolete subscriptions, so other filters
    /// get another session.
    pub(crate) fn name_in_memory(&self, shared: &Shared) -> String {
        let filters = self
            .topics
            .values()
            .flatten()
            .map(|(_, map)| map.filter.as_str());
        match Vec::from_iter(filters).join("\n").as_str() {
            "" => shared.key.to_string(),
            filters => format!("{}\n{filters}", shared.node),
        }
    }

    /// Returns the sessions, and the omitted consumers that belong to none.
    pub(crate) fn build(
        mut self,
        shared: &Arc<Shared>,
        registry: &Arc<Registry>,
        mut saved: SavedSessions,
        seed: u64,
    ) -> (Vec<Session>, Vec<TopicTask>) {
        let name = shared.any.as_ref().unwrap_or(&shared.node).to_string();
        let of_node = self.topics.keys().filter(|(_, store)| store.is_none());
        let known = saved.assign_clients(&of_node.map(|(server, _)| server.to_string()).collect());
        let client_of = |(server, store): &Owner| match store {
            Some(store) => client_id(&[&name, store.as_str(), &server.to_string()]),
            None => known.get(&server.to_string()).cloned().unwrap_or_default(),
        };
        let clients = Vec::from_iter(self.topics.keys().map(client_of));
        // The subscription of an omitted consumer is still in its session, and a client cannot refuse single messages.
        let mut paused = Vec::new();
        for (task, map) in self.omitted {
            let own = owner_of(&task);
            let has_its_id = |owner: &&Owner| {
                self.topics.contains_key(owner) && client_of(owner) == client_of(&own)
            };
            let owner = [&own]
                .into_iter()
                .chain(self.topics.keys())
                .find(has_its_id);
            match owner.cloned() {
                Some(owner) => self.topics.entry(owner).or_default().push((task, map)),
                None => paused.push(task),
            }
        }
        let own_sources = Arc::from_iter([name].into_iter().chain(clients.clone()));
        let consumed = self
            .topics
            .values()
            .flatten()
            .filter(|(task, _)| matches!(task.used_for, TopicUse::Messages));
        let consumed =
            Vec::from_iter(consumed.map(|(task, map)| (task.store.clone(), map.clone())));
        let saved = Arc::new(saved);
        let mut sessions = Vec::new();
        for (((server, led_store), topics), client) in self.topics.into_iter().zip(clients) {
            let (mut consumers, mut publishers) = (Vec::new(), Vec::new());
            for (task, map) in topics {
                match task.used_for {
                    TopicUse::State => publishers.push(Publisher::new(task, map)),
                    _ => consumers.push(Consumer::new(task, map, &client)),
                }
            }
            relate(&mut consumers, &server, &consumed);
            let facts = SessionFacts {
                shared: shared.clone(),
                registry: registry.clone(),
                port: self.ports.entry(server.clone()).or_default().clone(),
                server,
                client,
                led_store,
                own_sources: Arc::clone(&own_sources),
                saved: saved.clone(),
                seed,
            };
            sessions.push(Session {
                facts,
                consumers,
                publishers,
            });
        }
        (sessions, paused)
    }
}

fn owner_of(task: &TopicTask) -> Owner {
    let is_strong = task.shared.acknowledged.contains_key(&task.store);
    (server_of(&task.url), is_strong.then(|| task.store.clone()))
}

/// Gives each consumer the widest filter that covers its own, and notes whether its records meet those of `all` consumers.
fn relate(consumers: &mut [Consumer], server: &TransportUrl, all: &[(StoreName, TopicMap)]) {
    // An omitted consumer may be from another broker, which must not get its filter.
    let local = consumers
        .iter()
        .filter(|consumer| server_of(&consumer.row.task.url) == *server);
    let filters = Vec::from_iter(local.map(|consumer| consumer.map.filter.clone()));
    for consumer in consumers {
        for filter in &filters {
            if covers(filter, &consumer.carrier) {
                consumer.carrier.clone_from(filter);
            }
        }
        let own = &consumer.map;
        let mut maps = all
            .iter()
            .filter(|(store, _)| *store == consumer.row.task.store);
        consumer.is_nested |=
            maps.any(|(_, map)| map.meets(own) && (map.is_deep() || map.depth() != own.depth()));
    }
}
