//! `cargo xtask upgrade`: nodes of the last release are upgraded to this version.

use std::{env::consts::EXE_SUFFIX, path::PathBuf};

use super::{BINARY, topics};
use crate::{
    Workspace, XtaskError,
    earlier::{Earlier, RELEASE, ready_program},
    pipeline::{Run, build, run::in_background, runner, tally::Tally},
    program::{self, PACKAGE, PROGRAM},
    workspace::succeed,
};

/// The beginning of the names of its tests.
pub(in crate::pipeline) const TESTS: &str = "upgrade::";

/// Runs the tests with the program of the test build, and prints a line for each. `true` if all passed.
///
/// # Errors
///
/// When a program or the tests cannot be built or found.
pub fn run(workspace: &Workspace) -> Result<bool, XtaskError> {
    let run = Run::new(workspace).verbose(true);
    build::program(&run)?;
    let tally = check(&run)?;
    super::conclude(&run, &tally)
}

/// Runs the tests, which are compiled already. They are skipped if neither the release's program nor its commit is there.
pub(in crate::pipeline) fn check(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let workspace = run.workspace;
    let earlier = match ready_program(RELEASE) {
        Some(path) => program::found(&path)?,
        None => match Earlier::extract(workspace, RELEASE) {
            Ok(source) => build_release(workspace, &source)?,
            Err(error) => return Ok(Tally::skip("upgrade", &error.to_string())),
        },
    };
    topics::install_clients(workspace)?;
    let jobs = run.built()?.binary(BINARY)?.jobs(TESTS)?.into_iter();
    let jobs = jobs.map(|job| job.env("DHLRS_EARLIER_PROGRAM", &earlier));
    Ok(runner::run(run, jobs, 1))
}

/// Builds the release's program with the dev profile, in a directory of its own.
fn build_release(workspace: &Workspace, earlier: &Earlier) -> Result<PathBuf, XtaskError> {
    let mut cargo = earlier.cargo(workspace);
    cargo.args(["build", "--locked", "--package", PACKAGE]);
    succeed(&mut in_background(cargo.args(["--features", "redis"])))?;
    Ok(earlier.target.join(format!("debug/{PROGRAM}{EXE_SUFFIX}")))
}
