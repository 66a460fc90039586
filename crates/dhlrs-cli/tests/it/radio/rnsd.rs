//! Python's `rnsd`, with a directory of its own and TCP interfaces on loopback alone.

use std::{
    fs::{self, File},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use dhlrs_broker_testkit::{find_program, free_ports, skip};
use dhlrs_process_testkit::ChildProcess;
use tempfile::TempDir;

use super::until;
use crate::world::World;

const RNS: &str = "rns==1.5.7";

/// The `bin` folder of a virtual environment with `rns` and this version of meshlogd. `None`: the test is skipped.
pub(super) fn environment(meshlogd: &str) -> Option<PathBuf> {
    let Some(python) = find_program("python3") else {
        skip("python3 is not installed");
        return None;
    };
    let name = format!("meshlogd-{meshlogd}");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(&name);
    fs::create_dir_all(&folder).unwrap();
    let lock = File::create(folder.with_file_name(name + ".lock")).unwrap();
    lock.lock().unwrap();
    // Written last, so that a folder that is half made is made again.
    let stamp = folder.join(RNS);
    if !stamp.is_file() {
        let run = |command: &mut Command| {
            let output = command.output().unwrap();
            assert!(output.status.success(), "{command:?}: {output:?}");
        };
        run(Command::new(python)
            .args(["-m", "venv", "--clear"])
            .arg(&folder));
        let install = [
            "-m",
            "pip",
            "install",
            "--quiet",
            RNS,
            &format!("meshlogd=={meshlogd}"),
        ];
        run(Command::new(folder.join("bin/python")).args(install));
        fs::write(stamp, "").unwrap();
    }
    Some(folder.join("bin"))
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
