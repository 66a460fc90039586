//! Small files that both a node and its operator edit.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use dhlrs_bag::formats::read_lines;

const TEXT_BYTES_MAX: usize = 16 << 20;

/// `None`: there is no such file.
pub fn read(path: &Path) -> io::Result<Option<String>> {
    let file = match File::open(path) {
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
            ) =>
        {
            return Ok(None);
        }
        file => file?,
    };
    let text = read_lines(file, None, TEXT_BYTES_MAX);
    text.map(Some).map_err(io::Error::other)
}

/// Parses each line of the file `name` that is not blank. Logs a warning for each line for which `parse` returns `None`.
pub(crate) fn parse_lines<T>(name: &str, text: &str, parse: impl Fn(&str) -> Option<T>) -> Vec<T> {
    let mut parsed = Vec::new();
    for (number, line) in (1_u64..).zip(text.lines()) {
        match parse(line) {
            Some(item) => parsed.push(item),
            None if line.trim().is_empty() => {}
            None => tracing::warn!("line {number} of the file {name} is invalid, and is ignored"),
        }
    }
    parsed
}

/// Replaces a file atomically, preserving its mode, its owner and any symbolic link to it.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    check_size(text)?;
    let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
    let (draft, mut file) = create_draft(&path)?;
    if let Ok(old) = fs::metadata(&path) {
        // Some file systems have no permission bits.
        let _ = file.set_permissions(old.permissions());
        // If root edits the file, the node's user must still be able to read it.
        #[cfg(unix)]
        {
            use std::os::unix::fs::{MetadataExt, fchown};
            let _ = fchown(&file, Some(old.uid()), Some(old.gid()));
        }
    }
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&draft, &path)?;
    // Not every system can sync a directory.
    let _ = directory_of(&path).map(|directory| directory.sync_all());
    Ok(())
}

/// Checks that [`replace`] can create the file, without creating it.
pub fn check_creatable(path: &Path) -> io::Result<()> {
    let _lock = lock(path);
    fs::remove_file(create_draft(path)?.0)
}

fn create_draft(path: &Path) -> io::Result<(PathBuf, File)> {
    let draft = path.with_added_extension("dhlrs-draft");
    // Remove a temporary file left by a crash. If this fails, the next call reports the cause.
    let _ = fs::remove_file(&draft);
    let file = File::create_new(&draft)?;
    Ok((draft, file))
}

/// Runs [`replace`] on another thread.
pub async fn save(path: PathBuf, text: String) -> io::Result<()> {
    tokio::task::spawn_blocking(move || replace(&path, &text)).await?
}

/// Keeps other nodes from editing the file until the result is dropped. `None`: the system cannot lock a directory.
pub fn lock(path: &Path) -> Option<File> {
    directory_of(path).filter(|directory| directory.lock().is_ok())
}

fn directory_of(path: &Path) -> Option<File> {
    let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path));
    File::open(path.ok()?.parent()?).ok()
}

fn check_size(text: &str) -> io::Result<()> {
    match text.len() > TEXT_BYTES_MAX {
        true => Err(io::Error::other(format!(
            "it exceeds the limit of {TEXT_BYTES_MAX} bytes"
        ))),
        false => Ok(()),
    }
}
