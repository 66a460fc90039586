//! The comparison with genro-bag: makes the Python that has it, then runs the test.

use std::path::PathBuf;

use super::{Run, runner, tally::Tally};
use crate::{Workspace, XtaskError, install};

/// The variable that tells tests and benchmarks which Python has genro-bag.
pub(crate) const PYTHON: &str = "DHLRS_GENRO_PYTHON";
/// The test binary that compares.
pub(super) const BINARY: &str = "dhlrs-bag-lines/genro";

/// Runs the comparison. `--verbose` shows its figures.
pub(super) fn compare(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let python = python(run.workspace)?;
    let jobs = run.built()?.binary(BINARY)?.jobs("")?.into_iter();
    Ok(runner::run(
        run,
        jobs.map(|job| job.env(PYTHON, &python)),
        1,
    ))
}

/// A Python that has genro-bag. The first call installs it.
pub(crate) fn python(workspace: &Workspace) -> Result<PathBuf, XtaskError> {
    install::python(workspace, "genro", &["genro-bag==0.28.0"])
}
