//! A broker for one proof, and the programs that use it.

use std::env;
use std::path::{Path, PathBuf};
use std::time::Duration;

use dhlrs_broker_testkit::{Home, Kind, Server, Setup, skip, skip_without};
use dhlrs_transport_testkit::brokers::replace;

use super::python::Python;
use crate::line::line_to;
use crate::node::Node;
use crate::program::{Program, TESTED, Version};

/// The variable that names the target directory, with the Python environment and the jars of Kafka.
const VENVS: &str = "DHLRS_VENVS";
/// The variable with the latency in ms of each direction between the broker and its clients.
const DELAY_MS: &str = "DHLRS_DELAY_MS";

pub(crate) struct Rig {
    pub(crate) server: Server,
    /// The further servers of a cluster of brokers.
    pub(super) others: Vec<Server>,
    pub(super) program: Program,
    pub(crate) python: Python,
    pub(super) kind: Kind,
    /// The URL of `server`, without a topic.
    pub(crate) url: String,
}

impl Rig {
    /// Starts one server. `None`: the test is skipped.
    pub(crate) fn new(setup: Setup) -> Option<Self> {
        Self::start(setup, |folder, home| {
            vec![Server::create(setup, folder, home).unwrap()]
        })
    }

    /// Like [`Rig::new`], with a cluster of three servers.
    pub(super) fn cluster(setup: Setup) -> Option<Self> {
        Self::start(setup, |folder, home| {
            Server::create_cluster(setup, folder, home).unwrap().into()
        })
    }

    /// Kills and restarts the node in even rounds, and the broker in odd ones.
    pub(super) fn crash_one(&mut self, node: &mut Node, round: usize) {
        if round.is_multiple_of(2) {
            node.kill();
            node.start();
        } else {
            self.server.kill().unwrap();
            self.server.start().unwrap();
        }
    }

    /// Copies the data of the broker, for [`Rig::roll_back`].
    pub(super) fn remember(&self) {
        self.server.pause().unwrap();
        replace(&self.server.data(), &self.older_data());
        self.server.resume().unwrap();
    }

    /// Restarts the broker with the data that [`Rig::remember`] has copied.
    pub(super) fn roll_back(&mut self) {
        self.server.kill().unwrap();
        replace(&self.older_data(), &self.server.data());
        self.server.start().unwrap();
    }

    fn older_data(&self) -> PathBuf {
        self.program.folder().join("older")
    }

    fn start(setup: Setup, create: impl FnOnce(&Path, &Home) -> Vec<Server>) -> Option<Self> {
        let kind = setup.kind();
        let target = PathBuf::from(env::var_os(VENVS).unwrap_or_default());
        let Some(python) = Python::find(&target) else {
            skip(&format!(
                "{VENVS} has no clients of brokers: set it to the target directory after `cargo xtask test --only topics`"
            ));
            return None;
        };
        let home = Home::at(target.join("brokers"));
        if is_skipped(kind, &home) {
            return None;
        }
        let program = Program::new(Version::Present);
        let mut others = create(&program.folder().join("broker"), &home);
        let mut server = others.remove(0);
        Some(Self {
            url: delayed_url(&mut server),
            server,
            others,
            program,
            python,
            kind,
        })
    }
}

/// Skips the test if the program lacks the client of this broker, or the machine its server.
fn is_skipped(kind: Kind, home: &Home) -> bool {
    let (has_client, server) = match kind {
        Kind::Nats => (cfg!(feature = "nats"), "nats-server"),
        Kind::Redis => (cfg!(feature = "redis"), "redis-server"),
        Kind::Kafka => (cfg!(feature = "kafka"), "java"),
    };
    if !has_client && env::var_os(TESTED).is_none() {
        skip(&format!("the program lacks the feature `{kind}`"));
        return true;
    }
    if kind == Kind::Kafka && !home.kafka_jars().is_dir() {
        skip("Kafka is not installed: run `cargo xtask brokers up`");
        return true;
    }
    skip_without(&[server])
}

/// The URL of a server, behind a relay if [`DELAY_MS`] asks for one.
fn delayed_url(server: &mut Server) -> String {
    let url = server.endpoints()[0].url.clone();
    let delay_ms = env::var(DELAY_MS).map_or(0, |text| text.parse().unwrap());
    if delay_ms == 0 {
        return url;
    }
    let (relay, own) = line_to(&url);
    relay.delay(Duration::from_millis(delay_ms));
    server
        .advertise(own.port(), relay.address().port())
        .unwrap();
    url.replace(&own.to_string(), &relay.address().to_string())
}
