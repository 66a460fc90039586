//! A node on disk that can be restarted, traced and measured.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use dhlrs_process_testkit::{PATIENCE, TestNode, output_with_input, poll, resident_bytes};
use tempfile::TempDir;

pub(crate) const NAME: &str = "served/main";

const PROGRAM: &str = env!("CARGO_BIN_EXE_dhlrs");

/// The directory, name and arguments of a node, which outlive its processes.
pub(crate) struct Home {
    dir: TempDir,
    name: String,
    arguments: Vec<String>,
}

pub(crate) struct Served {
    process: TestNode,
    url: String,
    home: Arc<Home>,
}

impl Home {
    /// For a process of this name, which is always started with these arguments.
    pub(crate) fn new(name: &str, arguments: &[&str]) -> Arc<Self> {
        Arc::new(Self {
            dir: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap(),
            name: name.to_owned(),
            arguments: arguments.iter().copied().map(str::to_owned).collect(),
        })
    }

    /// Its data directory.
    pub(crate) fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    pub(crate) fn serve(self: &Arc<Self>) -> Served {
        self.serve_under(&[])
    }

    fn serve_under(self: &Arc<Self>, under: &[&str]) -> Served {
        let log = self.dir.path().join("log");
        let words: Vec<&str> = under.iter().copied().chain([PROGRAM]).collect();
        let mut command = Command::new(words[0]);
        command
            .args(&words[1..])
            .args(["serve", "--name", &self.name])
            .args(["--listen", "ws://127.0.0.1:0"])
            .args(&self.arguments)
            .arg("--data")
            .arg(self.data())
            .env("RUST_LOG", "warn")
            .stdin(Stdio::null());
        // Signals go to the group, because a killed tracer leaves the traced process running.
        let process = TestNode::spawn_group(&mut command, &log).unwrap();
        let ready = process.ready().unwrap();
        Served {
            process,
            url: ready.url,
            home: self.clone(),
        }
    }
}

impl Served {
    /// Starts one that has no past, below another program if `under` names one with its arguments.
    pub(crate) fn start(under: &[&str]) -> Self {
        Home::new(NAME, &[]).serve_under(under)
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    pub(crate) fn name(&self) -> &str {
        &self.home.name
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.url.strip_prefix("ws://").unwrap().parse().unwrap()
    }

    pub(crate) fn memory_kib(&self) -> u64 {
        resident_bytes(self.process.id()).unwrap() / 1_024
    }

    /// Lines in its log that warn of something.
    pub(crate) fn warnings(&self) -> usize {
        let log = self.process.log();
        log.lines().filter(|line| line.contains("WARN")).count()
    }

    pub(crate) fn refused_frames(&self) -> u64 {
        let status = self.run(&["--json", "status"]);
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        status["refused_frames"].as_u64().unwrap()
    }

    /// Waits until at least so many frames are refused: a peer may disconnect before its frame is counted.
    pub(crate) fn refused_frames_from(&self, least: u64) -> u64 {
        poll(PATIENCE, || (self.refused_frames() >= least).then_some(()));
        self.refused_frames()
    }

    /// The program, to be run against it.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(PROGRAM);
        command
            .args(arguments)
            .args(["--via", &self.url, "--identity"])
            .arg(self.home.dir.path().join("client"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Runs a client command, which must succeed. Returns its standard output.
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        self.run_with(arguments, "")
    }

    /// Like [`Served::run`], with this standard input.
    pub(crate) fn run_with(&self, arguments: &[&str], input: &str) -> String {
        let output = output_with_input(&mut self.command(arguments), input.as_bytes()).unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{arguments:?}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Stops it as a terminal would, and waits for it.
    pub(crate) fn stop(self) {
        self.end("-INT");
    }

    /// Stops it by a signal that it may answer, and waits for it.
    pub(crate) fn end(mut self, signal: &str) {
        self.process.stop(signal).unwrap();
    }

    /// Suspends the process for this duration.
    pub(crate) fn pause(&self, duration: Duration) {
        self.process.signal("-STOP").unwrap();
        thread::sleep(duration);
        self.process.signal("-CONT").unwrap();
    }

    /// SIGKILL: it gets no chance to tidy up.
    pub(crate) fn kill(self) {
        drop(self);
    }
}
