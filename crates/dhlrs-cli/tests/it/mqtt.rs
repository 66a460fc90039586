//! `--consume`, `--publish` and `--function` with a real broker.

mod broker;
mod commands;
mod connections;
mod consuming;
mod desired;
mod law;
mod rabbitmq;
mod replay;

use dhlrs_process_testkit::until;
use serde_json::Value;

use crate::world::{Server, World};
use broker::Broker;

/// A node that consumes the topics below `t`.
struct Gateway {
    node: Server,
    world: World,
    options: Vec<String>,
}

impl Gateway {
    /// Returns when the node has subscribed.
    fn at(broker: &Broker, pattern: &str, options: &[&str]) -> Self {
        Self::within(World::new(), broker, pattern, options)
    }

    fn within(world: World, broker: &Broker, pattern: &str, options: &[&str]) -> Self {
        let consume = format!("main/{pattern}={}", broker.url("t"));
        let options = [&["--consume", &consume], options].concat();
        let gateway = Self::start(world, options.into_iter().map(str::to_owned).collect());
        gateway.await_subscriptions();
        gateway
    }

    fn start(world: World, options: Vec<String>) -> Self {
        let fixed = ["--name", "shop/main", "--data", "data"].map(str::to_owned);
        let node = world.serve(&[&fixed, &options[..]].concat());
        Self {
            node,
            world,
            options,
        }
    }

    /// Sends SIGKILL, and starts the node again after `meanwhile`.
    fn restarted(self, meanwhile: impl FnOnce()) -> Self {
        self.node.kill();
        meanwhile();
        Self::start(self.world, self.options)
    }

    /// Stops the node, and starts it with other options after `meanwhile`.
    fn restarted_with(mut self, options: &[&str], meanwhile: impl FnOnce()) -> Self {
        self.options = options.iter().map(ToString::to_string).collect();
        self.restarted(meanwhile)
    }

    fn await_subscriptions(&self) {
        until("the node has subscribed", || {
            let status = self.status();
            let mut topics = status["topics"].as_array().into_iter().flatten().peekable();
            topics.peek().is_some()
                && topics.all(|topic| topic["state"] == "running" || topic["phase"] == "paused")
        });
    }

    /// Waits until the first subscription has compared the store with a replay of this many messages.
    fn await_replay(&self, messages: u64) {
        until("the replay has ended", || {
            let status = self.status();
            let mut topics = status["topics"].as_array().into_iter().flatten();
            topics
                .find(|topic| topic["used_for"] == "consume")
                .is_some_and(|topic| topic["granted"]["replayed"] == messages)
        });
    }

    fn await_problem(&self, words: &str) {
        until(words, || {
            self.status()["problems"].to_string().contains(words)
        });
    }

    fn json(&self, path: &str) -> Value {
        serde_json::from_str(&self.run(&["export", &format!("//main/{path}")])).unwrap()
    }

    fn run(&self, words: &[&str]) -> String {
        self.node
            .dhlrs(&self.world, &[words, &["--timeout", "120s"]].concat())
            .ok()
    }

    fn get(&self, path: &str) -> String {
        self.run(&["get", &format!("//main/{path}")])
            .trim_end()
            .to_owned()
    }

    fn lacks(&self, path: &str) -> bool {
        self.node
            .dhlrs(&self.world, &["get", &format!("//main/{path}")])
            .code
            == 1
    }

    fn wait(&self, path: &str, value: &str) {
        self.run(&["wait", &format!("//main/{path}"), value]);
    }

    fn status(&self) -> Value {
        serde_json::from_str(&self.node.dhlrs(&self.world, &["status", "--json"]).out).unwrap()
    }

    fn count(&self, name: &str) -> u64 {
        self.status()["topics"][0][name].as_u64().unwrap_or(0)
    }
}
