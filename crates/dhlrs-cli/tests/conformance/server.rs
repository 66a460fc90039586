//! One node with a store of each kind, and a second replica behind a relay.

use std::process::Command;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{Relay, TestNode};
use tempfile::TempDir;

use crate::suite::Setup;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_dhlrs");

pub(crate) struct Server {
    pub(crate) name: String,
    pub(crate) url: String,
    /// The host and the port.
    pub(crate) http: String,
    _process: TestNode,
    pub(crate) dir: TempDir,
}

pub(crate) struct Servers {
    pub(crate) main: Server,
    pub(crate) peer: Server,
    relay: Relay,
}

impl Servers {
    pub(crate) fn start() -> Self {
        let relay = Relay::new().unwrap();
        let main =
            Server::start(|url| [vec![format!("--peer={url}")], Setup::read().serve].concat());
        let peer = Server::start(|_| {
            [
                "--name=peer/main",
                "--data=data",
                "--store=replicated=replicated",
                "--connect",
                &relay.url(),
            ]
            .map(str::to_owned)
            .into()
        });
        Self { main, peer, relay }
    }

    pub(crate) fn meet(&self) {
        self.relay
            .open(self.main.url.replace("ws://", "").parse().unwrap());
    }

    pub(crate) fn part(&self) {
        self.relay.cut();
    }
}

impl Server {
    /// `options` gets the URL of the node.
    fn start(options: impl FnOnce(&str) -> Vec<String>) -> Self {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let [port] = free_ports().unwrap();
        let url = format!("ws://127.0.0.1:{port}");
        let mut serve = Command::new(PROGRAM);
        serve
            .args(["serve", "--listen", &url, "--http", "127.0.0.1:0"])
            .args(options(&url))
            .current_dir(&dir);
        let process = TestNode::spawn(&mut serve).unwrap();
        let ready = process.listener(1).unwrap();
        Self {
            name: ready.name,
            url,
            http: ready.url.replace("http://", ""),
            _process: process,
            dir,
        }
    }
}
