//! The program from outside, beside etcd or beside the program of a commit. Only the programs are built.

use std::env::consts::EXE_SUFFIX;
use std::path::PathBuf;
use std::process::Command;

use super::{Options, PROFILE};
use crate::earlier::{Earlier, ready_program};
use crate::program::{PACKAGE, PROGRAM, build_with};
use crate::workspace::succeed;
use crate::{Workspace, XtaskError};

/// The benchmarks for which `--beside` compares programs.
pub(super) const NAMES: [&str; 3] = ["cluster", "http", SIZES];
/// The benchmark that has a script of its own.
const SIZES: &str = "sizes";
/// The argument of `cluster` that leaves out the rows from Rust.
pub(super) const ALONE: &str = "--http";
/// The option of `cluster` that concerns only the rows from Rust.
const KEYS: &str = "--keys";

/// `true` if it ran to its end, and no row is slower than at the commit.
pub(super) fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let program = build_with(workspace, PROFILE, &[])?;
    let scripts = workspace.root().join("bench/scripts");
    let mut python = Command::new("python3");
    python.arg("-B");
    if options.name == SIZES {
        python
            .arg(scripts.join("sizes.py"))
            .arg(program)
            .args(&options.arguments);
    } else {
        let arguments = Vec::from_iter(options.arguments.iter().filter(|own| *own != ALONE));
        python
            .arg(scripts.join("programs.py"))
            .arg(program)
            .arg(&options.name)
            .args(arguments.chunks(2).filter(|pair| pair[0] != KEYS).flatten());
    }
    if let Some(commit) = &options.beside {
        python.arg("--earlier").arg(program_of(workspace, commit)?);
    }
    let status = python
        .status()
        .map_err(|error| XtaskError::new(format!("cannot run python3: {error}")))?;
    Ok(status.success())
}

fn program_of(workspace: &Workspace, commit: &str) -> Result<PathBuf, XtaskError> {
    if let Some(program) = ready_program(commit) {
        return Ok(program);
    }
    let earlier = Earlier::extract(workspace, commit)?;
    let mut cargo = earlier.cargo(workspace);
    cargo.args(["build", "--locked", "--profile", PROFILE]);
    succeed(cargo.args(["--package", PACKAGE]))?;
    let folder = earlier.target.join(PROFILE);
    Ok(folder.join(format!("{PROGRAM}{EXE_SUFFIX}")))
}
