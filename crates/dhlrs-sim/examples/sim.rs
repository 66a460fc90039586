//! Runs storms: `cargo run --release -p dhlrs-sim --example sim -- [--mesh|--root|--topic] A..B`, or one seed with its trace.
#![expect(
    clippy::print_stdout,
    reason = "a program for people, with its findings on standard output"
)]

use std::num::NonZero;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use dhlrs_sim::{mesh, storm};

type MeshStorm = fn(u64, bool) -> Result<mesh::Report, Box<mesh::Failure>>;

#[derive(Default)]
struct Sums {
    failed: u64,
    simulated_ms: u64,
    acknowledged: u64,
    faults: u64,
    delivered: u64,
    healed_ms_max: u64,
    silent_frames_max: u64,
}

impl Sums {
    fn storm(&mut self, seed: u64, keep_trace: bool) {
        match storm::run(seed, keep_trace) {
            Ok(report) => {
                self.simulated_ms += report.simulated_ms;
                self.acknowledged += report.acknowledged;
                self.faults += report.faults;
                self.delivered += report.delivered;
            }
            Err(failure) => self.fail(&failure, &failure.trace),
        }
    }

    fn mesh_storm(&mut self, storm: MeshStorm, seed: u64, keep_trace: bool) {
        match storm(seed, keep_trace) {
            Ok(report) => {
                self.simulated_ms += report.simulated_ms;
                self.acknowledged += report.acknowledged;
                self.faults += report.faults;
                self.delivered += report.delivered;
                self.healed_ms_max = self.healed_ms_max.max(report.healed_ms);
                self.silent_frames_max = self.silent_frames_max.max(report.silent_frames);
            }
            Err(failure) => self.fail(&failure, &failure.trace),
        }
    }

    /// The result of a thread whose simulation panicked.
    fn panicked() -> Self {
        Self {
            failed: 1,
            ..Self::default()
        }
    }

    fn and(self, other: Self) -> Self {
        Self {
            failed: self.failed + other.failed,
            simulated_ms: self.simulated_ms + other.simulated_ms,
            acknowledged: self.acknowledged + other.acknowledged,
            faults: self.faults + other.faults,
            delivered: self.delivered + other.delivered,
            healed_ms_max: self.healed_ms_max.max(other.healed_ms_max),
            silent_frames_max: self.silent_frames_max.max(other.silent_frames_max),
        }
    }

    fn fail(&mut self, failure: &dyn std::error::Error, trace: &str) {
        self.failed += 1;
        println!("{trace}{failure}");
    }
}

fn main() -> ExitCode {
    let mut asked: Vec<String> = std::env::args().skip(1).collect();
    let mesh_storm: Option<MeshStorm> = match asked.first().map(String::as_str) {
        Some("--mesh") => Some(mesh::run),
        Some("--root") => Some(mesh::run_rooted),
        Some("--topic") => Some(mesh::run_in_topic),
        _ => None,
    };
    if mesh_storm.is_some() {
        asked.remove(0);
    }
    let asked = asked.first().map_or("0..1000", String::as_str);
    let range = match asked.split_once("..") {
        Some((from, to)) => from.parse::<u64>().ok().zip(to.parse::<u64>().ok()),
        None => asked.parse::<u64>().ok().map(|seed| (seed, seed + 1)),
    };
    let Some((from, to)) = range else {
        println!("expected a seed, or seeds as A..B, not {asked}");
        return ExitCode::FAILURE;
    };
    let next = AtomicU64::new(from);
    let storms = || {
        let mut sums = Sums::default();
        while let seed = next.fetch_add(1, Ordering::Relaxed)
            && seed < to
        {
            match mesh_storm {
                Some(storm) => sums.mesh_storm(storm, seed, to - from == 1),
                None => sums.storm(seed, to - from == 1),
            }
        }
        sums
    };
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    let sums = thread::scope(|scope| {
        let running: Vec<_> = (0..threads).map(|_| scope.spawn(storms)).collect();
        let done = running
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|_| Sums::panicked()));
        done.fold(Sums::default(), Sums::and)
    });
    println!(
        "{} storms, {} failed: {} s, {} writes acknowledged, {} faults, {} changes delivered",
        to - from,
        sums.failed,
        sums.simulated_ms / 1_000,
        sums.acknowledged,
        sums.faults,
        sums.delivered,
    );
    if mesh_storm.is_some() {
        println!(
            "equal after {} s at most, {} frames over a wire in a silent minute at most",
            sums.healed_ms_max / 1_000,
            sums.silent_frames_max,
        );
    }
    ExitCode::from(u8::from(sums.failed > 0))
}
