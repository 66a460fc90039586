//! `cargo xtask smoke`: an ordinary day of a store with real processes: write, restart, crash, meet, carry on.

mod checks;
pub mod compat;
mod day;
pub(crate) mod members;
pub(crate) mod node;
pub(crate) mod process;

use std::{
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

use tempfile::TempDir;

use self::checks::Checks;
use crate::{Workspace, XtaskError, pipeline::run::in_background, report, workspace::succeed};

pub(crate) const PACKAGE: &str = "dhlrs-cli";
pub(crate) const PROGRAM: &str = "dhlrs";

/// Options of `cargo xtask smoke`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Repeats the whole day N times, and stops after the first one with a failed check
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Tests this program; by default `dhlrs` is built for release
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// Runs the day and prints a line for each check. `true` if all checks passed.
///
/// All processes listen on the loopback interface, and have ended when this returns.
///
/// # Errors
///
/// When the program cannot be built or found, or there is no place for temporary files.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let program = match &options.program {
        Some(path) => path.clone(),
        None => build(workspace)?,
    };
    let program = found(&program)?;
    for round in 1..=options.rounds {
        if options.rounds > 1 {
            report(&format!("== round {round} of {}", options.rounds));
        }
        if !one_day(&program)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Runs `dhlrs demo`. `true` if its last line is `ok`.
pub(crate) fn demo(program: &Path) -> Result<bool, XtaskError> {
    let output = Command::new(program)
        .arg("demo")
        .current_dir(std::env::temp_dir())
        .output();
    let output = output.map_err(|error| XtaskError::io("cannot start", program, error))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let is_good = output.status.success() && text.lines().last() == Some("ok");
    if !is_good {
        let errors = String::from_utf8_lossy(&output.stderr);
        report(&format!("{text}{errors}expected `ok` as the last line"));
    }
    Ok(is_good)
}

/// Runs the day once. `true` if all checks passed.
pub(crate) fn one_day(program: &Path) -> Result<bool, XtaskError> {
    let start = Instant::now();
    let folder = new_folder("dhlrs-smoke-")?;
    let mut checks = Checks::default();
    day::run(program, folder.path(), &mut checks)?;
    let took = start.elapsed().as_secs_f64();
    if checks.all_passed() {
        report(&format!("{checks}, {took:.1} s"));
        return Ok(true);
    }
    let kept = folder.keep();
    report(&format!(
        "{checks}, {took:.1} s; the data is in {}",
        kept.display()
    ));
    Ok(false)
}

/// A temporary directory, which is deleted on drop.
pub(crate) fn new_folder(prefix: &str) -> Result<TempDir, XtaskError> {
    let folder = tempfile::Builder::new().prefix(prefix).tempdir();
    folder.map_err(|error| XtaskError::io("cannot make a folder in", &std::env::temp_dir(), error))
}

/// The whole path of a program. Processes run in directories of their own, where a relative one would lead nowhere.
pub(crate) fn found(program: &Path) -> Result<PathBuf, XtaskError> {
    fs::canonicalize(program)
        .map_err(|error| XtaskError::io("cannot find the program", program, error))
}

fn build(workspace: &Workspace) -> Result<PathBuf, XtaskError> {
    build_with(workspace, "release", &[])
}

/// Builds the program with a profile of Cargo, `release` or `dist`, and these features.
pub(crate) fn build_with(
    workspace: &Workspace,
    profile: &str,
    features: &[&str],
) -> Result<PathBuf, XtaskError> {
    let mut cargo = workspace.cargo();
    cargo.args(["build", "--locked", "--profile", profile]);
    cargo.args(["--package", PACKAGE, "--features", &features.join(",")]);
    succeed(&mut in_background(&cargo))?;
    let folder = workspace.metadata().target_directory.join(profile);
    Ok(folder.join(format!("{PROGRAM}{EXE_SUFFIX}")).into())
}
