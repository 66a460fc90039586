//! Numbered readings: a writer at a gateway, and a check of their order at its centre. Both stream.

use std::io::{BufRead, BufWriter, Write};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::thread;

use dhlrs_process_testkit::{ChildProcess, PATIENCE, poll, until};

use crate::node::{Node, STORE, at};

/// The reading N is the value N at `readings.sK`, where K is N modulo this number. It takes the revision N.
pub(crate) const PATHS: u64 = 50;

/// The value of `--forward` or `--publish` that sends the readings to this target.
pub(crate) fn sent_to(target: &str) -> String {
    format!("{STORE}/readings.**={target}")
}

/// Writes the readings, and returns when the one with the number `awaited` is acknowledged. The returned command keeps
/// running.
pub(crate) fn write(gateway: &Node, numbers: RangeInclusive<u64>, awaited: u64) -> ChildProcess {
    let (mut command, output) = gateway.spawn(&["set", "--stdin", "--timeout", "60s"]);
    let input = command.stdin.take().unwrap();
    let count = (awaited + 1).saturating_sub(*numbers.start()) as usize;
    // Both threads end with the command.
    thread::spawn(move || {
        let mut input = BufWriter::new(input);
        numbers.into_iter().try_for_each(|number| {
            writeln!(input, "//{STORE}/readings.s{}\t{number}", number % PATHS)
        })
    });
    let errors = command.record_errors();
    let mut acknowledged = output.lines().map_while(Result::ok);
    let seen = acknowledged.by_ref().take(count).count();
    assert_eq!(seen, count, "the writer has failed: {}", errors.finish());
    thread::spawn(move || acknowledged.count());
    command
}

/// A watch of all readings at the centre.
pub(crate) struct Arrivals {
    _watch: ChildProcess,
    /// The number of the last reading, or the first fault.
    last: Arc<Mutex<Result<u64, String>>>,
}

impl Arrivals {
    pub(crate) fn watch(centre: &Node) -> Self {
        let (mut watch, output) = centre.spawn(&["watch", &at("readings.*"), "--from", "1"]);
        let errors = watch.record_errors();
        let last = Arc::new(Mutex::new(Ok(0)));
        let shared = last.clone();
        thread::spawn(move || {
            let note = |state| *shared.lock().unwrap() = state;
            let lines = output.lines().map_while(Result::ok);
            for (line, number) in lines.zip(1..) {
                let path = format!(" readings.s{} ", number % PATHS);
                if !line.contains(&path) || !line.ends_with(&format!("-> {number}")) {
                    return note(Err(format!(
                        "the centre has `{line}` in place of the reading {number}"
                    )));
                }
                note(Ok(number));
            }
            note(Err(format!("the watch has ended: {}", errors.finish())));
        });
        Self {
            _watch: watch,
            last,
        }
    }

    /// The number of the last reading. It panics once a reading was missing or repeated.
    pub(crate) fn last(&self) -> u64 {
        let last = self.last.lock().unwrap().clone();
        last.unwrap()
    }

    /// Waits for a reading, as long as others arrive.
    #[track_caller]
    pub(crate) fn wait_for(&self, number: u64) {
        reach("the centre", number, || self.last());
    }
}

/// Waits until a rising number has reached a goal. It fails if the number stands still for [`PATIENCE`].
#[track_caller]
pub(crate) fn reach(subject: &str, goal: u64, number: impl Fn() -> u64) {
    let mut reached = number();
    while reached < goal {
        let before = reached;
        poll(PATIENCE, || {
            reached = number();
            (reached >= goal).then_some(())
        });
        assert!(
            reached > before,
            "{subject} stays at {reached} of {goal} readings"
        );
    }
}

/// The number of readings that the topic has taken, by the status of the gateway.
pub(crate) fn published(gateway: &Node) -> u64 {
    // After a start, the status lists the topic once the broker has answered or failed.
    until("the status has the topic", || {
        gateway.status().pointer("/topics/0").is_some()
    });
    let waiting = status_number(gateway, "/topics/0/waiting");
    status_number(gateway, "/stores/0/revision").saturating_sub(waiting)
}

/// The number at a JSON pointer in the status of a node.
pub(crate) fn status_number(node: &Node, pointer: &str) -> u64 {
    let status = node.status();
    let number = status.pointer(pointer).and_then(serde_json::Value::as_u64);
    number.unwrap_or_else(|| panic!("the status lacks {pointer}: {status}"))
}
