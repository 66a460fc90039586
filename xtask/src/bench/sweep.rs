//! `bench sweep`: builds the selected interfaces, and runs the script that drives them.

use std::path::PathBuf;
use std::process::Stdio;

use cargo_metadata::Message;

use super::{PACKAGE, PROFILE, SWEEP, clients};
use crate::program::build_with;
use crate::web::{self, Module};
use crate::workspace::output;
use crate::{Workspace, XtaskError};

/// `true` if no job has failed.
pub(super) fn run(workspace: &Workspace, arguments: &[String]) -> Result<bool, XtaskError> {
    let has = |word: &str| arguments.iter().any(|own| own == word);
    let selects = |interface: &str| !has("--interfaces") || has(interface);
    let program = build_with(workspace, PROFILE, &[])?;
    let mut python = clients::python(workspace, "sweep.py")?;
    python.arg(&program).args(arguments);
    if ["rust-local", "rust-remote", "primitives"]
        .into_iter()
        .any(selects)
    {
        python.arg("--rust").arg(rust_driver(workspace)?);
    }
    if selects("browser") {
        web::build(workspace, Module::Shipped)?;
        python.env("DHLRS", &program);
        python.envs(web::browser_variables(workspace, Module::Shipped)?);
    }
    let status = python
        .status()
        .map_err(|error| XtaskError::new(format!("cannot run python: {error}")))?;
    Ok(status.success())
}

fn rust_driver(workspace: &Workspace) -> Result<PathBuf, XtaskError> {
    let mut cargo = workspace.cargo();
    cargo
        .args(["bench", "--no-run", "--locked", "--profile", PROFILE])
        .args(["--package", PACKAGE, "--bench", SWEEP])
        .arg("--message-format=json-render-diagnostics");
    let messages = output(cargo.stderr(Stdio::inherit()))?;
    Message::parse_stream(messages.as_bytes())
        .find_map(|message| match message {
            Ok(Message::CompilerArtifact(built)) if built.target.name == SWEEP => built.executable,
            _ => None,
        })
        .map(PathBuf::from)
        .ok_or_else(|| XtaskError::new("cannot find the Rust driver in the output of Cargo"))
}
