//! A cluster is upgraded member by member with one step back, while clients of both versions write to it.

use std::{
    path::Path,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
};

use serde_json::{Map, Value as Json, json};

use crate::XtaskError;
use crate::smoke::{
    checks::Checks,
    members::Members,
    node::Program,
    process::{WAIT_SECONDS_MAX, until},
};

const ADDRESS: &str = "shop/any/shop";
/// Writes of each client after each stop and each start of a member.
const STAGE_WRITES_MIN: u64 = 5;
/// The member that changes its version at each stage. The third stage is the step back.
const STAGES: [(usize, Version); 5] = [
    (0, Version::New),
    (1, Version::New),
    (0, Version::Old),
    (0, Version::New),
    (2, Version::New),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Version {
    Old,
    New,
}

/// Checks that each write is acknowledged, and that each member ends with each write once.
pub(super) fn upgrade(
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let old = Program::new(old, folder.join("old"))?;
    // The commands of one `Program` share their files, so each thread has its own.
    let observer = Program::new(new, folder.join("observer"))?;
    let new = Program::new(new, folder.join("new"))?;
    if !old.knows("cluster")? {
        return Ok(());
    }
    let mut members = Members::found(&old, folder, &[])?;
    let via = members.urls.join(",");
    let writers = [Writer::new("old", &old), Writer::new("new", &new)];
    thread::scope(|scope| {
        let threads = writers.each_ref().map(|one| scope.spawn(|| one.run(&via)));
        let mut rollout = Rollout {
            members: &mut members,
            versions: [Version::Old; 3],
            writers: &writers,
            observer: &observer,
        };
        let outcome = rollout.run(checks);
        writers.iter().for_each(Writer::stop);
        for thread in threads {
            let ended = thread.join();
            ended.map_err(|_| XtaskError::new("a writer has panicked"))??;
        }
        outcome
    })?;
    for writer in &writers {
        let (name, count) = (writer.name, writer.acknowledged());
        let address = format!("{ADDRESS}/{name}");
        for (place, url) in members.urls.iter().enumerate() {
            let words = ["get", &address, "--via", url, "--timeout", &timeout()];
            let found: Json =
                serde_json::from_str(&writer.program.run(&words)?).unwrap_or_default();
            let about = format!("member {place} has the {count} writes of the {name} client once");
            let expected = writer.expected();
            checks.judge(
                found == expected,
                &about,
                &found.to_string(),
                &expected.to_string(),
                &[],
            );
        }
    }
    Ok(())
}

/// Restarts the members while the writers write.
struct Rollout<'a, 'b> {
    members: &'a mut Members<'b>,
    /// The version that each member runs.
    versions: [Version; 3],
    /// The old client, then the new one.
    writers: &'a [Writer<'a>; 2],
    observer: &'a Program,
}

impl Rollout<'_, '_> {
    /// Goes through [`STAGES`]. At each one the version of the majority gets leadership, so each version leads the other.
    fn run(&mut self, checks: &mut Checks) -> Result<(), XtaskError> {
        self.await_writes()?;
        for (place, version) in STAGES {
            self.versions[place] = version;
            self.restart(place)?;
            let [first, second, third] = self.versions;
            let majority = if first == second { first } else { third };
            let led = until(|| match self.leader()? {
                Some(leader) if self.versions[leader] == majority => Ok(Some(())),
                // A member gives up leadership when it stops.
                Some(leader) => self.restart(leader).map(|()| None),
                None => Ok(None),
            })?;
            self.await_writes()?;
            let about = format!("the {majority:?} version leads {:?}", self.versions);
            checks.equal(&about.to_lowercase(), led.is_some(), true, &[]);
        }
        Ok(())
    }

    fn restart(&mut self, place: usize) -> Result<(), XtaskError> {
        self.members.stop(place)?;
        self.await_writes()?;
        let [old, new] = self.writers;
        let program = match self.versions[place] {
            Version::Old => old.program,
            Version::New => new.program,
        };
        self.members.start(place, program)?;
        self.members.await_ready()
    }

    /// The place of the leader. `None`: no leader is known.
    fn leader(&self) -> Result<Option<usize>, XtaskError> {
        // A member of a7a8b6a lists no members, and others list it without its address.
        let Some(upgraded) = self.versions.iter().position(|one| *one == Version::New) else {
            return Ok(None);
        };
        let listed = self.ask(upgraded, &["cluster", "members"])?;
        let Some(leader) = listed.iter().find(|one| one["role"] == "leader") else {
            return Ok(None);
        };
        for place in 0..self.versions.len() {
            let status = self.ask(place, &["status"])?;
            if status.iter().any(|line| line["node"] == leader["name"]) {
                return Ok(Some(place));
            }
        }
        Ok(None)
    }

    /// Runs a command at one member, and returns its lines of JSON.
    fn ask(&self, place: usize, words: &[&str]) -> Result<Vec<Json>, XtaskError> {
        let url = &self.members.urls[place];
        let options = ["--json", "--via", url, "--timeout", &timeout()];
        let printed = self.observer.run(&[words, &options].concat())?;
        Ok(printed.lines().flat_map(serde_json::from_str).collect())
    }

    fn await_writes(&self) -> Result<(), XtaskError> {
        self.writers.iter().try_for_each(Writer::await_more)
    }
}

/// The `--timeout` of a client. It is reached before the wait for the client's process ends.
fn timeout() -> String {
    format!("{}s", WAIT_SECONDS_MAX / 2)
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

    /// Writes until it is stopped, or a write fails.
    fn run(&self, via: &str) -> Result<(), XtaskError> {
        let words = [
            "transaction",
            ADDRESS,
            "--via",
            via,
            "--timeout",
            &timeout(),
        ];
        while !self.is_stopped.load(Ordering::Relaxed) {
            let (name, number) = (self.name, self.acknowledged());
            let set =
                json!({"op": "set", "path": format!("{name}.keys.k{number}"), "value": number});
            let add = json!({"op": "add", "path": format!("{name}.count"), "value": 1});
            self.program.run_on(&words, &format!("{set}\n{add}\n"))?;
            self.acknowledged.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    fn acknowledged(&self) -> u64 {
        self.acknowledged.load(Ordering::Relaxed)
    }

    fn await_more(&self) -> Result<(), XtaskError> {
        let enough = self.acknowledged() + STAGE_WRITES_MIN;
        let reached = until(|| Ok((self.acknowledged() >= enough).then_some(())))?;
        reached.ok_or_else(|| XtaskError::new(format!("the {} client is stuck", self.name)))
    }

    fn expected(&self) -> Json {
        let count = self.acknowledged();
        let keys = (0..count).map(|number| (format!("k{number}"), number.into()));
        json!({"keys": keys.collect::<Map<_, _>>(), "count": count})
    }
}
