//! Members as processes, whose output is read while they run.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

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
    child: Child,
    /// Standard output and standard error so far.
    printed: Arc<Mutex<String>>,
}

impl Member {
    pub(super) fn of(command: &mut Command) -> Self {
        let (mut child, printed) = (command.spawn().unwrap(), Arc::<Mutex<String>>::default());
        let pipes: [Box<dyn Read + Send>; 2] = [
            Box::new(child.stdout.take().unwrap()),
            Box::new(child.stderr.take().unwrap()),
        ];
        for (pipe, printed) in pipes.map(|pipe| (pipe, printed.clone())) {
            let lines = BufReader::new(pipe).lines().map_while(Result::ok);
            thread::spawn(move || {
                lines.for_each(|line| *printed.lock().unwrap() += &(line + "\n"))
            });
        }
        Self { child, printed }
    }

    pub(super) fn printed(&self) -> String {
        self.printed.lock().unwrap().clone()
    }

    fn line(&self, what: &str, is_wanted: impl Fn(&str) -> bool) -> String {
        let began = Instant::now();
        loop {
            if let Some(line) = self.printed().lines().find(|line| is_wanted(line)) {
                return line.to_owned();
            }
            assert!(
                began.elapsed() < PATIENCE,
                "no {what:?} in:\n{}",
                self.printed()
            );
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Waits for a line with this text, and returns it.
    pub(super) fn says(&self, text: &str) -> String {
        self.line(text, |line| line.contains(text))
    }

    /// Waits until it is ready. Returns its name and its URL.
    pub(super) fn ready(&self) -> (String, String) {
        let line = self.line("ready", |line| line.starts_with("ready "));
        let words: Vec<&str> = line.split(' ').collect();
        (words[1].to_owned(), words[3].to_owned())
    }

    pub(super) fn id(&self) -> String {
        self.child.id().to_string()
    }

    pub(super) fn signal(&self, signal: &str) {
        assert!(
            Command::new("kill")
                .args([signal, &self.id()])
                .status()
                .unwrap()
                .success()
        );
    }

    pub(super) fn exit_code(mut self) -> Option<i32> {
        self.child.wait().unwrap().code()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
