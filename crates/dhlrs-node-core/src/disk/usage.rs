//! The size of the data directory, and the free space on its disk.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::disk::spool::free_bytes;

/// A measured size is cached for one second per this many files. Each attachment is a file.
const FILES_PER_SECOND: u64 = 500;

#[derive(Debug)]
pub struct DiskUsage {
    dir: PathBuf,
    /// The last size in bytes, and the time until which it is used. `None`: it was never measured.
    measured: Mutex<Option<(u64, Instant)>>,
}

impl DiskUsage {
    pub(crate) fn of(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            measured: Mutex::default(),
        }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the free bytes on the disk, or `None` if the system does not report them. Blocks.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        free_bytes(&self.dir)
    }

    /// Returns the size of the data directory in bytes. Files that are removed during the scan are not counted. Blocks.
    pub(crate) fn used_bytes(&self) -> u64 {
        let mut measured = self.measured.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((bytes, _)) = measured.filter(|(_, until)| Instant::now() < *until) {
            return bytes;
        }
        let mut bytes = 0;
        let mut files = 0;
        let mut linked = BTreeSet::new();
        let mut dirs = vec![self.dir.clone()];
        while let Some(dir) = dirs.pop() {
            for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
                files += 1;
                match entry.metadata() {
                    Ok(file) if file.is_dir() => dirs.push(entry.path()),
                    Ok(file) if shared_inode(&file).is_none_or(|inode| linked.insert(inode)) => {
                        bytes += file.len()
                    }
                    _ => {}
                }
            }
        }
        *measured = Some((
            bytes,
            Instant::now() + Duration::from_secs(files / FILES_PER_SECOND),
        ));
        bytes
    }
}

/// Returns the inode of a file with several hard links, or `None` if the file has only one link.
#[cfg(unix)]
fn shared_inode(file: &Metadata) -> Option<u64> {
    use std::os::unix::fs::MetadataExt;
    (file.nlink() > 1).then(|| file.ino())
}

#[cfg(not(unix))]
fn shared_inode(_: &Metadata) -> Option<u64> {
    None
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_two_names_counts_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name| dir.path().join(name);
        fs::create_dir(path("inner")).unwrap();
        fs::write(path("a"), [0; 300]).unwrap();
        fs::write(path("inner/b"), [0; 21]).unwrap();
        fs::hard_link(path("a"), path("inner/a")).unwrap();
        assert_eq!(DiskUsage::of(dir.path()).used_bytes(), 321);
    }
}
