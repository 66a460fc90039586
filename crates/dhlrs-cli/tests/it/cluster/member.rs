//! Members as processes, whose output is read while they run.

use std::process::Command;

use dhlrs_process_testkit::{PATIENCE, TestNode, poll};

use crate::world::{Done, World};

/// A directory, and four ports for the members that start in it.
pub(crate) struct Site {
    pub(crate) world: World,
    ports: [u16; 4],
    secret: Option<String>,
}

impl Site {
    pub(crate) fn new() -> Self {
        Self {
            world: World::new(),
            ports: dhlrs_broker_testkit::free_ports().unwrap(),
            secret: None,
        }
    }

    /// A site whose members have `$DHLRS_SECRET`.
    pub(crate) fn with_secret() -> Self {
        Self {
            secret: Some("s".repeat(32)),
            ..Self::new()
        }
    }

    pub(crate) fn peers(&self) -> [String; 4] {
        self.ports.map(|port| format!("127.0.0.1:{port}"))
    }

    pub(crate) fn url(&self, at: usize) -> String {
        format!("ws://{}", self.peers()[at])
    }

    pub(crate) fn via(&self) -> String {
        [0, 1, 2].map(|at| self.url(at)).join(",")
    }

    pub(crate) fn serve(&self, words: &[&str]) -> Command {
        self.world
            .command(&[&["serve", "--cluster", "shop"], words].concat())
    }

    pub(crate) fn spawn(&self, mut command: Command) -> Member {
        if let Some(secret) = &self.secret {
            command.env("DHLRS_SECRET", secret);
        }
        Member::of(command.env("DHLRS_PEERS", self.peers().join(",")))
    }

    pub(crate) fn start(&self) -> Member {
        self.spawn(self.serve(&[]))
    }

    /// Three members that are ready. The first one has the directory 1.
    pub(crate) fn three(&self) -> [Member; 3] {
        let first = self.start();
        first.says("shop: ");
        let members = [first, self.start(), self.start()];
        members.iter().for_each(|member| drop(member.ready()));
        members
    }

    pub(crate) fn dhlrs(&self, words: &[&str]) -> Done {
        self.world
            .dhlrs(&[words, &["--timeout", "60s", "--via", &self.via()]].concat())
    }

    pub(crate) fn dhlrs_at(&self, member: &Member, words: &[&str]) -> Done {
        self.world
            .dhlrs(&[words, &["--timeout", "60s", "--via", &member.ready().1]].concat())
    }
}

/// Killed when it is dropped.
pub(crate) struct Member(TestNode);

impl Member {
    pub(crate) fn of(command: &mut Command) -> Self {
        Self(TestNode::spawn(command).unwrap())
    }

    /// Standard output and standard error so far.
    pub(crate) fn printed(&self) -> String {
        self.0.output() + &self.0.log()
    }

    /// Waits for a line with this text, and returns it.
    pub(crate) fn says(&self, text: &str) -> String {
        let find = || {
            self.printed()
                .lines()
                .find(|line| line.contains(text))
                .map(str::to_owned)
        };
        poll(PATIENCE, find).unwrap_or_else(|| panic!("no {text:?} in:\n{}", self.printed()))
    }

    /// Waits until it is ready. Returns its name and its URL.
    pub(crate) fn ready(&self) -> (String, String) {
        let ready = self.0.ready().unwrap();
        (ready.name, ready.url)
    }

    pub(crate) fn id(&self) -> String {
        self.0.id().to_string()
    }

    pub(crate) fn signal(&self, signal: &str) {
        self.0.signal(signal).unwrap();
    }

    pub(crate) fn exit_code(mut self) -> Option<i32> {
        self.0.wait().unwrap().code()
    }
}
