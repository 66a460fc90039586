//! The workers that run jobs side by side.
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

use super::job::{Job, Outcome};
use crate::{
    pipeline::{Run, run::PROGRESS_INTERVAL, seconds, tally::Tally},
    report,
};

/// The variable that names the directory with the Python environments of the steps.
const VENVS: &str = "DHLRS_VENVS";
/// A test that takes longer is printed with its time.
const SLOW: Duration = Duration::from_secs(10);

/// A worker's message about the test with this index.
enum Event {
    Began(usize),
    Ended(usize, Tally),
}

/// The number of processor cores.
pub(in crate::pipeline) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Runs the jobs in their order, with so many at a time.
pub(in crate::pipeline) fn run(
    run: &Run<'_>,
    jobs: impl IntoIterator<Item = Job>,
    workers: usize,
) -> Tally {
    let tests = &Vec::from_iter(
        jobs.into_iter()
            .map(|job| job.env(VENVS, run.workspace.target())),
    );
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

fn execute(run: &Run<'_>, job: &Job) -> Tally {
    let Outcome { tally, took, text } = job.execute(run.time_limit);
    run.durations.record(&job.name, took);
    let is_shown = tally.failed > 0 || run.is_verbose;
    if is_shown || took > SLOW {
        let verdict = format!("      {} {} {}", job.name, tally.verdict(), seconds(took));
        let output = text.lines().filter(|line| is_shown && !is_of_harness(line));
        report(&Vec::from_iter(output.chain([verdict.as_str()])).join("\n"));
    }
    tally
}

/// Whether libtest prints this line for every test.
fn is_of_harness(line: &str) -> bool {
    let is_verdict =
        line.starts_with("test result: ") || line.starts_with("test ") && line.ends_with(" ... ok");
    is_verdict || line.is_empty() || line == "running 1 test"
}

/// Adds up the results. The progress names the oldest running test.
fn collect(tests: &[Job], events: &Receiver<Event>) -> Tally {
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
                        tests[oldest].name
                    ));
                }
            }
            Err(RecvTimeoutError::Disconnected) => return all,
        }
    }
}
