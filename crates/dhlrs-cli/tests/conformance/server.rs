//! One node with a store of each kind.

use std::process::Command;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::TestNode;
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

impl Server {
    pub(crate) fn start() -> Self {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let [port] = free_ports().unwrap();
        let url = format!("ws://127.0.0.1:{port}");
        let mut serve = Command::new(PROGRAM);
        serve
            .args([
                "serve",
                "--listen",
                &url,
                "--peer",
                &url,
                "--http",
                "127.0.0.1:0",
            ])
            .args(Setup::read().serve)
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
