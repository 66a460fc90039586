//! A cluster is upgraded member by member, while clients of both versions write to it.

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

/// Checks that each write is acknowledged, and that each member ends with each write once.
pub(super) fn upgrade(
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let old = Program::new(old, folder.join("old"))?;
    let new = Program::new(new, folder.join("new"))?;
    if !old.knows("cluster")? {
        return Ok(());
    }
    let mut members = Members::found(&old, folder, &[])?;
    let via = members.urls.join(",");
    let writers = [Writer::new("old", &old), Writer::new("new", &new)];
    thread::scope(|scope| {
        let threads = writers.each_ref().map(|one| scope.spawn(|| one.run(&via)));
        // A member gives up the lead when it stops. So an old member leads a new one after the first restart, and a new member
        // leads an old one after the third.
        let restarts = [(0, &new), (1, &new), (2, &old), (2, &new)];
        let restarted = restarts.into_iter().try_for_each(|(place, program)| {
            writers.iter().try_for_each(Writer::await_more)?;
            members.stop(place)?;
            writers.iter().try_for_each(Writer::await_more)?;
            members.start(place, program)?;
            members.await_ready()
        });
        let outcome = restarted.and_then(|()| writers.iter().try_for_each(Writer::await_more));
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
