//! Runs tests side by side, each in a process of its own.
//!
//! Cargo runs one test binary after the other, so cores idle while tests wait, and during the last test of each binary.

use std::{
    collections::BTreeSet,
    sync::{
        atomic::{AtomicUsize, Ordering},
        mpsc::{self, Receiver, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use super::{Run, run::PROGRESS_INTERVAL, seconds, tally::Tally, tests::Test};
use crate::report;

/// A test that takes longer is printed with its time.
const SLOW: Duration = Duration::from_secs(10);

/// A worker's message about the test with this index.
enum Event {
    Began(usize),
    Ended(usize, Tally),
}

/// Runs the tests in their order, `per_core` at a time for each core.
pub(super) fn run(run: &Run<'_>, tests: &[Test<'_>], per_core: usize) -> Tally {
    let workers = per_core * thread::available_parallelism().map_or(1, usize::from);
    let next = &AtomicUsize::new(0);
    let (sender, events) = mpsc::sync_channel(workers);
    thread::scope(|scope| {
        for sender in vec![sender; workers] {
            scope.spawn(move || {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some(test) = tests.get(index) else { break };
                    // The receiver outlives all workers.
                    let _ = sender.send(Event::Began(index));
                    let _ = sender.send(Event::Ended(index, execute(run, test)));
                }
            });
        }
        collect(tests, &events)
    })
}

fn execute(run: &Run<'_>, test: &Test<'_>) -> Tally {
    let start = Instant::now();
    let mut command = test.command();
    // The directory with the Python environments of the step `meshlogd`.
    command.env("DHLRS_VENVS", run.workspace.target());
    let result = run.command(&test.binary.name, &mut command);
    let tally = result.unwrap_or_else(|error| {
        report(&format!("error: {error}"));
        Tally::of(false)
    });
    let took = start.elapsed();
    if tally.failed > 0 || took > SLOW {
        report(&format!(
            "      {test} {} {}",
            tally.verdict(),
            seconds(took)
        ));
    }
    tally
}

/// Adds up the results. The progress names the oldest running test, so that a test that hangs shows.
fn collect(tests: &[Test<'_>], events: &Receiver<Event>) -> Tally {
    let mut all = Tally::default();
    let mut running = BTreeSet::new();
    let mut ended = 0;
    let mut printed_at = Instant::now();
    loop {
        match events.recv_timeout(PROGRESS_INTERVAL.saturating_sub(printed_at.elapsed())) {
            Ok(Event::Began(index)) => {
                running.insert(index);
            }
            Ok(Event::Ended(index, tally)) => {
                running.remove(&index);
                ended += 1;
                all += tally;
            }
            Err(RecvTimeoutError::Timeout) => {
                printed_at = Instant::now();
                if let Some(&oldest) = running.first() {
                    report(&format!(
                        "      {ended} of {} tests; running {}",
                        tests.len(),
                        tests[oldest]
                    ));
                }
            }
            Err(RecvTimeoutError::Disconnected) => return all,
        }
    }
}
