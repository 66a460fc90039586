//! Collects the topics of a node while it starts, and then spawns their tasks and its sessions at MQTT brokers.

use std::path::Path;
use std::sync::Arc;

use dhlrs_expr::FunctionOptions;
use dhlrs_node_core::NodeError;
use dhlrs_node_core::internal::{ConfiguredTopic, Function, Shared, Tasks, UrlParser, random_seed};
use dhlrs_transport::Registry;

use crate::checks::{Topic, paused_topics, running_topics};
use crate::messages::commands;
use crate::messages::port::Ports;
use crate::messages::saved::SavedSessions;
use crate::messages::sessions::Sessions;
use crate::task::TopicTask;

/// The topics and the command functions of a starting node.
pub struct TopicPlan {
    registry: Arc<Registry>,
    parse_url: UrlParser,
    /// The brokers of the node's functions.
    ports: Ports,
    running: Vec<Topic>,
    /// The saved topics that this start omits.
    paused: Vec<Topic>,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each error ends the start, and its message has the cause"
)]
impl TopicPlan {
    /// Creates a plan without topics.
    #[must_use]
    pub fn new(registry: Arc<Registry>, parse_url: UrlParser) -> Self {
        Self {
            registry,
            parse_url,
            ports: Ports::new(),
            running: Vec::new(),
            paused: Vec::new(),
        }
    }

    /// Returns a function that publishes each call to the MQTT topic at `url`.
    pub fn command_function(
        &mut self,
        name: &str,
        url: &str,
        options: FunctionOptions,
    ) -> Result<Function, NodeError> {
        commands::function(
            name,
            (url, options),
            &self.registry,
            self.parse_url,
            &mut self.ports,
        )
    }

    /// Validates the topics that the options of this start name.
    pub fn set_running(&mut self, given: Vec<ConfiguredTopic<'_>>) -> Result<(), NodeError> {
        self.running = running_topics(&self.registry, self.parse_url, given)?;
        Ok(())
    }

    /// Pauses those of `all` that are not [running](Self::set_running).
    pub fn pause_others(&mut self, all: Vec<ConfiguredTopic<'_>>) -> Result<(), NodeError> {
        self.paused = paused_topics(all, &self.running)?;
        Ok(())
    }

    /// Spawns the tasks. `dir` is the data directory, and `is_used_dir` tells whether a node has used it before this start.
    pub fn spawn(
        self,
        tasks: &mut Tasks,
        shared: &Arc<Shared>,
        dir: Option<&Path>,
        is_used_dir: bool,
    ) -> Result<(), NodeError> {
        let first_paused = self.running.len();
        let mut sessions = Sessions::new(self.ports);
        for (number, (store, pattern, url, used_for)) in
            self.running.into_iter().chain(self.paused).enumerate()
        {
            let task = TopicTask {
                shared: shared.clone(),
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
        let name = match dir {
            Some(_) => format!("{} {}", shared.node, shared.key),
            None => sessions.name_in_memory(shared),
        };
        let saved = SavedSessions::read(dir, name, is_used_dir)?;
        let (sessions, paused) = sessions.build(shared, &self.registry, saved, random_seed()?);
        for task in paused {
            tasks.task("the task of a topic", task.run());
        }
        for session in sessions {
            tasks.task("the session at an MQTT broker", session.run());
        }
        Ok(())
    }
}
