//! Finds child programs, and prepares their input.

use std::fs::File;
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};

/// Returns the path of a program. A bare name is looked up in `PATH`.
pub(crate) fn find_program(name: &Path) -> Option<PathBuf> {
    if name.components().count() != 1 {
        return name.is_file().then(|| name.to_owned());
    }
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let mut programs = std::env::split_paths(&folders).map(|folder| folder.join(name));
    programs.find(|program| program.is_file())
}

/// Stores a child's standard input in a temporary file. A pipe would deliver truncated input if this process were killed.
pub(crate) fn input_file(text: &str) -> std::io::Result<File> {
    let mut input = tempfile::tempfile()?;
    input.write_all(text.as_bytes())?;
    input.rewind().map(|()| input)
}
