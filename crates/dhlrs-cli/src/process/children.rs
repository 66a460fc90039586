//! Programs that this one starts.

use std::fs::File;
use std::io::{Seek, Write};
use std::path::{Path, PathBuf};

/// The file of a program: a bare name is looked up in `PATH`.
pub(crate) fn find_program(name: &Path) -> Option<PathBuf> {
    if name.components().count() != 1 {
        return name.is_file().then(|| name.to_owned());
    }
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let mut programs = std::env::split_paths(&folders).map(|folder| folder.join(name));
    programs.find(|program| program.is_file())
}

/// A text as the standard input of a program. From a pipe, the program would get half of it if this process were killed.
pub(crate) fn input_file(text: &str) -> std::io::Result<File> {
    let mut input = tempfile::tempfile()?;
    input.write_all(text.as_bytes())?;
    input.rewind().map(|()| input)
}
