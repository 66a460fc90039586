//! The list of the files in a backup. Each line has a length in bytes, a space, and a relative path.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use dhlrs_storage::file_names::LOCK;
use dhlrs_storage::{DataDir, OsVfs};

use crate::error::FileError;
use crate::migrate;

pub(crate) const MANIFEST: &str = "backup-manifest";
/// The last line of the manifest. A manifest without this line is truncated.
const END: &str = "end\n";
/// The extension of the marker file that a node creates beside each log that the node writes to.
const NODE_MARKER: &str = "newest";

/// A file of a backup that is missing or truncated.
#[derive(Debug)]
#[non_exhaustive]
pub struct IncompleteFile {
    /// The file.
    pub path: PathBuf,
    /// The file's current length. `None`: the file is missing.
    pub bytes: Option<u64>,
}

/// Records the files of a new backup.
pub(crate) fn write_manifest(dir: &Path) -> Result<(), FileError> {
    let files = files_in(dir).map_err(|cause| FileError::unreadable(dir, cause))?;
    let lines = files
        .iter()
        .map(|(name, bytes)| format!("{bytes} {name}\n"));
    let text = String::from_iter(lines) + END;
    Ok(DataDir::beside(OsVfs::new(), dir)?.write_list(MANIFEST, text.as_bytes())?)
}

/// Compares a backup with its manifest. Reports no files if there is no manifest, or if a node has since opened the
/// directory.
pub(crate) fn incomplete_files(dir: &Path) -> Result<Vec<IncompleteFile>, FileError> {
    let manifest = dir.join(MANIFEST);
    if migrate::lacks_manifest(dir) || dir.join(LOCK).exists() {
        return Ok(Vec::new());
    }
    let present = files_in(dir).map_err(|cause| FileError::unreadable(dir, cause))?;
    // A copy of a used directory may lack the file `LOCK`.
    if present
        .keys()
        .any(|name| Path::new(name).extension() == Some(NODE_MARKER.as_ref()))
    {
        return Ok(Vec::new());
    }
    let text =
        fs::read_to_string(&manifest).map_err(|cause| FileError::unreadable(&manifest, cause))?;
    let listed = entries(&text).unwrap_or_else(|| vec![(MANIFEST, u64::MAX)]);
    let incomplete = listed.into_iter().filter_map(|(name, listed_bytes)| {
        let bytes = present.get(name).copied();
        (bytes < Some(listed_bytes)).then(|| IncompleteFile {
            path: dir.join(name),
            bytes,
        })
    });
    Ok(incomplete.collect())
}

/// Parses the manifest. Returns `None` if the manifest itself is damaged.
fn entries(text: &str) -> Option<Vec<(&str, u64)>> {
    let entries = text.strip_suffix(END)?.lines().map(|line| {
        let (bytes, name) = line.split_once(' ')?;
        Some((name, bytes.parse().ok()?))
    });
    entries.collect()
}

/// Returns the length of each file below `top`, keyed by its relative path.
fn files_in(top: &Path) -> io::Result<BTreeMap<String, u64>> {
    let mut files = BTreeMap::new();
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(top.join(&folder))? {
            let name = format!("{folder}{}", entry?.file_name().display());
            match fs::metadata(top.join(&name)) {
                _ if name == "lost+found" => {}
                Ok(found) if found.is_dir() => folders.push(name + "/"),
                Ok(found) => files.extend([(name, found.len())]),
                Err(cause) if cause.kind() == ErrorKind::NotFound => {}
                Err(cause) => return Err(cause),
            }
        }
    }
    Ok(files)
}
