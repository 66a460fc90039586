//! The commands that select tests of `dhlrs-cli/proofs`, and give them a program and their sizes.

pub mod smoke;
pub mod topics;
pub mod upgrade;

use std::{fs, path::Path};

use super::{Run, build, tally::Tally};
use crate::{Workspace, XtaskError, program::found, report, workspace::new_folder};

/// The test binary.
pub(super) const BINARY: &str = "dhlrs-cli/proofs";
/// The variable that names a program to test instead of the one that Cargo has built.
pub(super) const TESTED_PROGRAM: &str = "DHLRS_TESTED_PROGRAM";

/// Compiles the tests, runs `tests` with the program and with their output shown, and prints the counts. `true` if none failed
/// or was skipped.
fn command(
    workspace: &Workspace,
    program: &Path,
    tests: impl FnOnce(&Run<'_>, &Path) -> Result<Tally, XtaskError>,
) -> Result<bool, XtaskError> {
    // The build of the tests replaces the program of the dev profile.
    let folder = new_folder("dhlrs-program-")?;
    let copy = folder.path().join(program.file_name().unwrap_or_default());
    let is_replaced =
        found(&workspace.target().join("debug")).is_ok_and(|debug| program.starts_with(debug));
    if is_replaced {
        fs::copy(program, &copy).map_err(|error| XtaskError::io("cannot copy", program, error))?;
    }
    let run = Run::new(workspace).verbose(true);
    build::program(&run)?;
    let tally = tests(&run, if is_replaced { &copy } else { program })?;
    conclude(&run, &tally)
}

/// Saves the durations, and prints the counts. `true` if no test failed or was skipped.
fn conclude(run: &Run<'_>, tally: &Tally) -> Result<bool, XtaskError> {
    run.durations.save(run.workspace)?;
    for skipped in &tally.skipped {
        report(&format!("skipped: {skipped}"));
    }
    report(&tally.to_string());
    Ok(tally.failed == 0 && tally.skipped.is_empty())
}
