//! Python's `rnsd`, with a directory of its own and TCP interfaces on loopback alone.

use std::{
    env, fs,
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use dhlrs_broker_testkit::{free_ports, skip};
use dhlrs_process_testkit::{ChildProcess, until};
use tempfile::TempDir;

use crate::world::World;

/// The variable that specifies the directory with the virtual environments `meshlogd-VERSION-venv`.
const VENVS: &str = "DHLRS_VENVS";

/// The `bin` directory of a virtual environment with `rns` and this version of meshlogd. `None`: the test is skipped.
pub(super) fn environment(meshlogd: &str) -> Option<PathBuf> {
    let bin = env::var_os(VENVS)
        .map(|folder| Path::new(&folder).join(format!("meshlogd-{meshlogd}-venv/bin")))
        .filter(|bin| bin.join("rnsd").is_file());
    if bin.is_none() {
        skip(&format!(
            "{VENVS} has no meshlogd {meshlogd}: set it to the target directory after `cargo xtask test --only meshlogd`"
        ));
    }
    bin
}

/// A directory for meshlogd's Reticulum. Without a file there, it would multicast on the LAN.
pub(super) fn configuration(interfaces: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let text = format!(
        "[reticulum]\nenable_transport = No\nshare_instance = No\n[logging]\nloglevel = 1\n[interfaces]\n{interfaces}"
    );
    fs::write(directory.path().join("config"), text).unwrap();
    directory
}

pub(super) struct Rnsd {
    process: Option<ChildProcess>,
    program: PathBuf,
    directory: TempDir,
    port: u16,
}

impl Rnsd {
    /// Runs with the output of `dhlrs radio config`. `more` are further interfaces.
    pub(super) fn start(bin: &Path, is_transport: bool, more: &str) -> Self {
        let port = free_ports::<1>().unwrap()[0];
        let config = World::new()
            .dhlrs(&["radio", "config", "--port", &port.to_string()])
            .ok();
        let config = if is_transport {
            config
        } else {
            config.replace("enable_transport = Yes", "")
        };
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("config"), config + more).unwrap();
        let mut rnsd = Self {
            process: None,
            program: bin.join("rnsd"),
            directory,
            port,
        };
        rnsd.start_again();
        rnsd
    }

    pub(super) fn kill(&mut self) {
        self.process = None;
    }

    pub(super) fn start_again(&mut self) {
        let mut command = Command::new(&self.program);
        command
            .arg("--config")
            .arg(self.directory.path())
            .stdout(Stdio::null());
        self.process = Some(ChildProcess::spawn(&mut command).unwrap());
        until("rnsd listens", || TcpStream::connect(self.server()).is_ok());
    }

    pub(super) fn server(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The interface by which another instance reaches this one.
    pub(super) fn client_interface(&self) -> String {
        let port = self.port;
        format!(
            "[[client]]\nenabled = yes\ntype = TCPClientInterface\ntarget_host = 127.0.0.1\ntarget_port = {port}\n"
        )
    }
}
