//! Starts the tasks of a node's topics, and of its sessions at MQTT brokers.

use std::path::Path;
use std::sync::Arc;

use dhlrs_transport::Registry;

use crate::entropy::random_seed;
use crate::error::NodeError;
use crate::mailbox::shared::Shared;
use crate::node::store_plan::PlannedTopics;
use crate::supervisor::Tasks;
use crate::topics::TopicTask;
use crate::topics::messages::port::Ports;
use crate::topics::messages::saved::SavedSessions;
use crate::topics::messages::sessions::Sessions;

pub(super) struct TopicTasks<'a> {
    pub(super) shared: &'a Arc<Shared>,
    pub(super) registry: &'a Arc<Registry>,
    /// `None`: the node has no data directory.
    pub(super) dir: Option<&'a Path>,
    /// Whether a node has used the directory before this start.
    pub(super) is_used_dir: bool,
}

impl TopicTasks<'_> {
    /// `ports` has the brokers of the node's functions.
    pub(super) fn spawn(
        &self,
        tasks: &mut Tasks,
        topics: PlannedTopics,
        ports: Ports,
    ) -> Result<(), NodeError> {
        let PlannedTopics { running, paused } = topics;
        let first_paused = running.len();
        let mut sessions = Sessions::new(ports);
        for (number, (store, pattern, url, used_for)) in
            running.into_iter().chain(paused).enumerate()
        {
            let task = TopicTask {
                shared: self.shared.clone(),
                registry: self.registry.clone(),
                number,
                store,
                pattern,
                url,
                used_for,
                is_paused: number >= first_paused,
                seed: random_seed()?,
                warned: Default::default(),
                lead: None,
            };
            if let Some(task) = sessions.add(task) {
                tasks.task("the task of a topic", task.run());
            }
        }
        if sessions.is_empty() {
            return Ok(());
        }
        // The name is not random, so a node on a full disk gets the same one at its next start.
        let name = match self.dir {
            Some(_) => format!("{} {}", self.shared.node, self.shared.key),
            None => sessions.name_in_memory(self.shared),
        };
        let saved = SavedSessions::read(self.dir, name, self.is_used_dir)?;
        let (sessions, paused) = sessions.build(self.shared, self.registry, saved, random_seed()?);
        for task in paused {
            tasks.task("the task of a topic", task.run());
        }
        for session in sessions {
            tasks.task("the session at an MQTT broker", session.run());
        }
        Ok(())
    }
}
