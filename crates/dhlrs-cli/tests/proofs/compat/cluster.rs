//! A cluster is upgraded member by member with one step back, while clients of both versions write to it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use dhlrs_process_testkit::until;
use serde_json::{Map, Value as Json, json};

use crate::members::{MEMBERS, Members};
use crate::program::{Program, Version};

const ADDRESS: &str = "shop/any/shop";
const TIMEOUT: &str = "--timeout=30s";
/// Writes of each client after each stop and each start of a member.
const STAGE_WRITES_MIN: u64 = 5;
/// The member that changes its version at each stage. The third stage is the step back.
const STAGES: [(usize, Version); 5] = [
    (0, Version::Present),
    (1, Version::Present),
    (0, Version::Earlier),
    (0, Version::Present),
    (2, Version::Present),
];

#[test]
#[ignore = "needs the program of a release"]
fn each_write_is_acknowledged_and_reaches_each_member_once() {
    let [old, new] = [Version::Earlier, Version::Present].map(Program::new);
    if !old.has_command("cluster") {
        return;
    }
    let mut members = Members::found(&old, &[]);
    let via = members.urls.join(",");
    let writers = [Writer::new("old", &old), Writer::new("new", &new)];
    thread::scope(|scope| {
        for writer in &writers {
            scope.spawn(|| writer.run(&via));
        }
        let mut rollout = Rollout {
            members: &mut members,
            versions: [Version::Earlier; MEMBERS],
            writers: &writers,
        };
        rollout.run();
    });
    for writer in &writers {
        let address = format!("{ADDRESS}/{}", writer.name);
        for url in &members.urls {
            let found = writer
                .program
                .run(&["get", &address, "--via", url, TIMEOUT]);
            assert_eq!(
                found.parse::<Json>().unwrap(),
                writer.expected(),
                "{address} at {url}"
            );
        }
    }
}

/// Restarts the members while the writers write. Dropping it stops the writers.
struct Rollout<'a, 'b> {
    members: &'a mut Members<'b>,
    /// The version that each member runs.
    versions: [Version; MEMBERS],
    /// The earlier client, then the present one.
    writers: &'a [Writer<'a>; 2],
}

impl Rollout<'_, '_> {
    /// Goes through [`STAGES`]. At each one the version of the majority gets leadership, so each version leads the other.
    fn run(&mut self) {
        self.await_writes();
        for (member, version) in STAGES {
            self.versions[member] = version;
            self.restart(member);
            let [first, second, third] = self.versions;
            let majority = if first == second { first } else { third };
            let goal = format!("a member of the majority leads {:?}", self.versions);
            until(&goal, || match self.leader() {
                Some(leader) if self.versions[leader] == majority => true,
                Some(leader) => {
                    // A member gives up leadership when it stops.
                    self.restart(leader);
                    false
                }
                None => false,
            });
            self.await_writes();
        }
    }

    fn restart(&mut self, member: usize) {
        self.members.stop(member);
        self.await_writes();
        let [old, new] = self.writers;
        let program = match self.versions[member] {
            Version::Earlier => old.program,
            Version::Present => new.program,
        };
        self.members.start(member, program);
    }

    /// The index of the leader. `None`: no leader is known.
    fn leader(&self) -> Option<usize> {
        // A member of a7a8b6a lists no members, and others list it without its address.
        let upgraded = self
            .versions
            .iter()
            .position(|one| *one == Version::Present)?;
        let listed = self.ask(upgraded, &["cluster", "members"]);
        let leader = listed.iter().find(|one| one["role"] == "leader")?;
        (0..MEMBERS).find(|member| {
            let status = self.ask(*member, &["status"]);
            status.iter().any(|line| line["node"] == leader["name"])
        })
    }

    /// Runs a command of the present client at one member, and returns its lines of JSON.
    fn ask(&self, member: usize, words: &[&str]) -> Vec<Json> {
        let [_, new] = self.writers;
        let options = ["--json", "--via", &self.members.urls[member], TIMEOUT];
        let printed = new.program.run(&[words, &options].concat());
        printed.lines().flat_map(serde_json::from_str).collect()
    }

    fn await_writes(&self) {
        for writer in self.writers {
            let enough = writer.acknowledged() + STAGE_WRITES_MIN;
            let goal = format!("the {} client writes on", writer.name);
            until(&goal, || writer.acknowledged() >= enough);
        }
    }
}

impl Drop for Rollout<'_, '_> {
    fn drop(&mut self) {
        for writer in self.writers {
            writer.is_stopped.store(true, Ordering::Relaxed);
        }
    }
}

/// A client that writes to the bag of its name. Each write sets a new key and raises a counter.
struct Writer<'a> {
    name: &'static str,
    program: &'a Program,
    acknowledged: AtomicU64,
    is_stopped: AtomicBool,
}

impl<'a> Writer<'a> {
    fn new(name: &'static str, program: &'a Program) -> Self {
        Self {
            name,
            program,
            acknowledged: AtomicU64::new(0),
            is_stopped: AtomicBool::new(false),
        }
    }

    /// Writes until it is stopped. Each write has to succeed.
    fn run(&self, via: &str) {
        let words = ["transaction", ADDRESS, "--via", via, TIMEOUT];
        while !self.is_stopped.load(Ordering::Relaxed) {
            let (name, number) = (self.name, self.acknowledged());
            let set =
                json!({"op": "set", "path": format!("{name}.keys.k{number}"), "value": number});
            let add = json!({"op": "add", "path": format!("{name}.count"), "value": 1});
            self.program.run_on(&words, &format!("{set}\n{add}\n"));
            self.acknowledged.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn acknowledged(&self) -> u64 {
        self.acknowledged.load(Ordering::Relaxed)
    }

    fn expected(&self) -> Json {
        let count = self.acknowledged();
        let keys = (0..count).map(|number| (format!("k{number}"), number.into()));
        json!({"keys": keys.collect::<Map<_, _>>(), "count": count})
    }
}
