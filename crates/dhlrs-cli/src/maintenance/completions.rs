//! `completions`: generates shell completion scripts for commands, options and paths, and man pages.

use std::fs;
use std::path::PathBuf;

use clap::{Command, CommandFactory, ValueHint};
use clap_complete::Shell;

use crate::command::Cli;
use crate::error::{Exit, Failure};
use crate::output::{Output, file_failure};

pub(crate) fn completions(
    shell: Option<Shell>,
    man: Option<PathBuf>,
    out: &mut Output,
) -> Result<Exit, Failure> {
    if let Some(dir) = man {
        let written =
            fs::create_dir_all(&dir).and_then(|()| clap_mangen::generate_to(Cli::command(), &dir));
        written.map_err(|cause| file_failure(&dir, cause))?;
    }
    if let Some(shell) = shell {
        let mut script = Vec::new();
        let mut command = with_paths_as_files(Cli::command());
        clap_complete::generate(shell, &mut command, "dhlrs", &mut script);
        out.text(&String::from_utf8_lossy(&script))?;
    }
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
