//! `cargo xtask smoke`: an ordinary day of a store with real processes: write, restart, crash, meet, carry on.

use std::path::{Path, PathBuf};

use super::{BINARY, TESTED_PROGRAM};
use crate::pipeline::{Run, runner, tally::Tally};
use crate::{Workspace, XtaskError, program, report};

/// The beginning of the names of its tests.
pub(in crate::pipeline) const TESTS: &str = "smoke::";

/// Options of `cargo xtask smoke`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Repeats the whole day N times, and stops after the first one with a failed test
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Tests this program; by default `dhlrs` is built for release
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// Runs the day and prints a line for each test. `true` if all passed.
///
/// # Errors
///
/// When the program or the tests cannot be built or found.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let program = program::given_or_built(workspace, options.program.as_deref(), &[])?;
    super::command(workspace, &program, |run, program| {
        let mut tally = Tally::default();
        for round in 1..=options.rounds {
            if options.rounds > 1 {
                report(&format!("== round {round} of {}", options.rounds));
            }
            tally += one_day(run, program)?;
            if tally.failed > 0 {
                break;
            }
        }
        Ok(tally)
    })
}

/// Runs the day once with this program.
pub(in crate::pipeline) fn one_day(run: &Run<'_>, program: &Path) -> Result<Tally, XtaskError> {
    let jobs = run.built()?.binary(BINARY)?.jobs(TESTS)?;
    let jobs = jobs
        .into_iter()
        .map(|job| job.slow().env(TESTED_PROGRAM, program));
    Ok(runner::run(run, jobs, 1))
}
