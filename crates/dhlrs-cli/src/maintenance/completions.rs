//! `completions`: generates shell completion scripts for commands, options and paths.

use clap::{Command, CommandFactory, ValueHint};
use clap_complete::Shell;

use crate::command::Cli;
use crate::error::{Exit, Failure};
use crate::output::Output;

pub(crate) fn completions(shell: Shell, out: &mut Output) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    let mut command = with_paths_as_files(Cli::command());
    clap_complete::generate(shell, &mut command, "dhlrs", &mut script);
    out.text(&String::from_utf8_lossy(&script))?;
    Ok(Exit::Done)
}

/// Replaces clap's `AnyPath` hint with `FilePath`, which also completes directories. With `AnyPath`, Bash splits names
/// at spaces and does not descend into directories.
fn with_paths_as_files(command: Command) -> Command {
    command
        .mut_args(|arg| match arg.get_value_hint() {
            ValueHint::AnyPath => arg.value_hint(ValueHint::FilePath),
            _ => arg,
        })
        .mut_subcommands(with_paths_as_files)
}
