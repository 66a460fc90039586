//! Finds installed programs.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::BrokerError;

/// Returns the path of an installed program. Looks in `PATH` and in the directories of system programs, which `PATH`
/// lacks for ordinary users of Debian.
#[must_use]
pub fn find_program(name: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path)
        .chain(["/usr/sbin", "/usr/local/sbin"].map(PathBuf::from))
        .map(|folder| folder.join(name))
        .find(|program| is_program(program))
}

pub(crate) fn command(name: &str) -> Result<Command, BrokerError> {
    let program = find_program(name)
        .ok_or_else(|| BrokerError::new(format!("the program `{name}` is not installed")))?;
    Ok(Command::new(program))
}

#[cfg(unix)]
fn is_program(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata()
        .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
}

#[cfg(not(unix))]
fn is_program(path: &Path) -> bool {
    path.is_file()
}
