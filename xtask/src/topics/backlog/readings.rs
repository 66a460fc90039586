//! Numbered readings: a writer at a gateway, and a check of their order at its centre. Both stream.

use std::io::{BufRead, BufWriter, Write};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use dhlrs_process_testkit::ChildProcess;

use crate::XtaskError;
use crate::smoke::node::{Node, STORE};
use crate::smoke::process::until;

/// The reading N is the value N at `readings.sK`, where K is N modulo this number. It takes the revision N.
pub(crate) const PATHS: u64 = 50;
/// The pause between two looks at a number that rises.
const POLL_TIME: Duration = Duration::from_millis(100);

/// The value of `--forward` or `--publish` that sends the readings to this target.
pub(crate) fn sent_to(target: &str) -> String {
    format!("{STORE}/readings.**={target}")
}

/// Writes the readings, and returns when the one with the number `awaited` is acknowledged. The returned command keeps
/// running.
pub(crate) fn write(
    gateway: &Node,
    numbers: RangeInclusive<u64>,
    awaited: u64,
) -> Result<ChildProcess, XtaskError> {
    let (mut command, output) = gateway.spawn(&["set", "--stdin", "--timeout", "60s"])?;
    let input = command
        .stdin
        .take()
        .ok_or_else(|| XtaskError::new("the writer has no input"))?;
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
    if acknowledged.by_ref().take(count).count() < count {
        return Err(XtaskError::new(format!(
            "the writer has failed: {}",
            errors.finish()
        )));
    }
    thread::spawn(move || acknowledged.count());
    Ok(command)
}

/// A watch of all readings at the centre.
pub(crate) struct Arrivals {
    _watch: ChildProcess,
    /// The number of the last reading, or the first fault.
    last: Arc<Mutex<Result<u64, String>>>,
}

impl Arrivals {
    pub(crate) fn watch(centre: &Node) -> Result<Self, XtaskError> {
        let (mut watch, output) =
            centre.spawn(&["watch", &format!("//{STORE}/readings.*"), "--from", "1"])?;
        let errors = watch.record_errors();
        let last = Arc::new(Mutex::new(Ok(0)));
        let shared = last.clone();
        thread::spawn(move || {
            let note = |state| *shared.lock().unwrap_or_else(PoisonError::into_inner) = state;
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
        Ok(Self {
            _watch: watch,
            last,
        })
    }

    /// The number of the last reading. It fails once a reading was missing or repeated.
    pub(crate) fn last(&self) -> Result<u64, XtaskError> {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        last.clone().map_err(XtaskError::new)
    }

    /// Waits for a reading, as long as others arrive.
    pub(crate) fn wait_for(&self, number: u64) -> Result<(), XtaskError> {
        reach("the centre", number, || self.last())
    }
}

/// Waits until a rising number has reached a goal. It fails if the number stands still for a minute.
pub(crate) fn reach(
    subject: &str,
    goal: u64,
    number: impl Fn() -> Result<u64, XtaskError>,
) -> Result<(), XtaskError> {
    let mut reached = number()?;
    while reached < goal {
        thread::sleep(POLL_TIME);
        reached = until(|| Ok(Some(number()?).filter(|now| *now > reached)))?.ok_or_else(|| {
            XtaskError::new(format!("{subject} stays at {reached} of {goal} readings"))
        })?;
    }
    Ok(())
}

/// The number of readings that the topic has taken, by the status of the gateway.
pub(crate) fn published(gateway: &Node) -> Result<u64, XtaskError> {
    let waiting = status_number(gateway, "/topics/0/waiting")?;
    Ok(status_number(gateway, "/stores/0/revision")?.saturating_sub(waiting))
}

/// The number at a JSON pointer in the status of a node.
pub(crate) fn status_number(node: &Node, pointer: &str) -> Result<u64, XtaskError> {
    let text = node.ask(&["status", "--json", "--timeout", "50s"])?;
    let status: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
    let number = status.pointer(pointer).and_then(serde_json::Value::as_u64);
    number.ok_or_else(|| XtaskError::new(format!("the status lacks {pointer}: {text}")))
}
