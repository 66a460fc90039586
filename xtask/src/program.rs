//! Builds of the program `dhlrs`.

use std::{
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{Workspace, XtaskError, pipeline::run::in_background, report, workspace::succeed};

pub(crate) const PACKAGE: &str = "dhlrs-cli";
pub(crate) const PROGRAM: &str = "dhlrs";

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

/// The whole path of the given program, or else of a build for release with these features.
pub(crate) fn given_or_built(
    workspace: &Workspace,
    given: Option<&Path>,
    features: &[&str],
) -> Result<PathBuf, XtaskError> {
    match given {
        Some(path) => found(path),
        None => build_with(workspace, "release", features),
    }
}

/// The whole path of a program. Processes run in directories of their own, where a relative one would lead nowhere.
pub(crate) fn found(program: &Path) -> Result<PathBuf, XtaskError> {
    fs::canonicalize(program)
        .map_err(|error| XtaskError::io("cannot find the program", program, error))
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
