//! Members as processes, whose output is read while they run.

use std::process::Command;
use std::time::Duration;

use dhlrs_process_testkit::{ChildProcess, ReadyLine, Transcript, poll};

use crate::world::{Done, World};

const PATIENCE: Duration = Duration::from_secs(90);

/// A folder, and four ports for the members that start in it.
pub(super) struct Site {
    pub(super) world: World,
    ports: [u16; 4],
}

impl Site {
    pub(super) fn new() -> Self {
        let (world, ports) = (World::new(), dhlrs_broker_testkit::free_ports().unwrap());
        Self { world, ports }
    }

    pub(super) fn peers(&self) -> [String; 4] {
        self.ports.map(|port| format!("127.0.0.1:{port}"))
    }

    pub(super) fn url(&self, at: usize) -> String {
        format!("ws://{}", self.peers()[at])
    }

    pub(super) fn via(&self) -> String {
        [0, 1, 2].map(|at| self.url(at)).join(",")
    }

    pub(super) fn serve(&self, words: &[&str]) -> Command {
        self.world
            .command(&[&["serve", "--cluster", "shop"], words].concat())
    }

    pub(super) fn spawn(&self, mut command: Command) -> Member {
        Member::of(command.env("DHLRS_PEERS", self.peers().join(",")))
    }

    pub(super) fn start(&self) -> Member {
        self.spawn(self.serve(&[]))
    }

    /// Three members that are ready. The first one has the directory 1.
    pub(super) fn three(&self) -> [Member; 3] {
        let first = self.start();
        first.says("shop: ");
        let members = [first, self.start(), self.start()];
        members.iter().for_each(|member| drop(member.ready()));
        members
    }

    pub(super) fn dhlrs(&self, words: &[&str]) -> Done {
        self.world
            .dhlrs(&[words, &["--timeout", "60s", "--via", &self.via()]].concat())
    }

    pub(super) fn dhlrs_at(&self, member: &Member, words: &[&str]) -> Done {
        self.world
            .dhlrs(&[words, &["--timeout", "60s", "--via", &member.ready().1]].concat())
    }
}

/// Killed when it is dropped.
pub(super) struct Member {
    process: ChildProcess,
    printed: Transcript,
}

impl Member {
    pub(super) fn of(command: &mut Command) -> Self {
        let mut process = ChildProcess::spawn(command).unwrap();
        let printed = process.record_all();
        Self { process, printed }
    }

    /// Standard output and standard error so far.
    pub(super) fn printed(&self) -> String {
        self.printed.text()
    }

    /// Waits for a line with this text, and returns it.
    pub(super) fn says(&self, text: &str) -> String {
        self.find_line(text, |line| line.contains(text).then(|| line.to_owned()))
    }

    /// Waits until it is ready. Returns its name and its URL.
    pub(super) fn ready(&self) -> (String, String) {
        let ready: ReadyLine = self.find_line("ready", |line| line.parse().ok());
        (ready.name, ready.url)
    }

    pub(super) fn id(&self) -> String {
        self.process.id().to_string()
    }

    pub(super) fn signal(&self, signal: &str) {
        self.process.signal(signal).unwrap();
    }

    pub(super) fn exit_code(mut self) -> Option<i32> {
        self.process.wait().unwrap().code()
    }

    fn find_line<T>(&self, expected: &str, parse: impl Fn(&str) -> Option<T>) -> T {
        poll(PATIENCE, || self.printed().lines().find_map(&parse))
            .unwrap_or_else(|| panic!("no {expected:?} in:\n{}", self.printed()))
    }
}
