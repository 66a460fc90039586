//! Reading all blobs of a store without changing anything.

use std::io;
use std::path::{Path, PathBuf};

use dhlrs_blob::BlobHash;

use super::{len_bytes, open_file, read_outline};
use crate::error::StorageError;
use crate::vfs::Vfs;

/// The result of reading every byte of one store's blobs.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct BlobInspection {
    /// The number of complete blobs.
    pub blobs: usize,
    /// The number of partially received blobs.
    pub partial: usize,
    /// The total size of the complete and partial blobs.
    pub bytes: u64,
    /// Blobs whose content does not match their id.
    pub damaged: Vec<StorageError>,
}

/// Reads every blob in `dir`. `read` is called with the size of each finished file.
pub(crate) fn inspect_blobs<V: Vfs>(
    vfs: &V,
    dir: &Path,
    mut read: impl FnMut(u64),
) -> Result<BlobInspection, StorageError> {
    let mut found = BlobInspection::default();
    for path in files(vfs, dir)? {
        // Blobs may be deleted at any time.
        let Some(mut file) = open_file(vfs, &path)? else {
            continue;
        };
        let bytes = len_bytes(&mut file, &path)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        match name.parse::<BlobHash>() {
            Ok(hash) => {
                found.blobs += 1;
                let outline = read_outline(&mut file, &path)?;
                if outline.is_none_or(|outline| outline.hash() != hash) {
                    found.damaged.push(misnamed(&path));
                }
            }
            // The pieces of a partial blob are verified when the transfer resumes.
            Err(_) => found.partial += 1,
        }
        found.bytes += bytes;
        read(bytes);
    }
    Ok(found)
}

/// Returns the total size of all files in `dir`.
pub(crate) fn blob_bytes<V: Vfs>(vfs: &V, dir: &Path) -> Result<u64, StorageError> {
    all_bytes(vfs, files(vfs, dir)?)
}

/// Returns the total size of these files, ignoring files that no longer exist.
pub(super) fn all_bytes<V: Vfs>(vfs: &V, paths: Vec<PathBuf>) -> Result<u64, StorageError> {
    let mut bytes = 0;
    for path in paths {
        if let Some(mut file) = open_file(vfs, &path)? {
            bytes += len_bytes(&mut file, &path)?;
        }
    }
    Ok(bytes)
}

/// Lists the files in `dir`. The list is empty if `dir` does not exist.
pub(crate) fn files<V: Vfs>(vfs: &V, dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    match vfs.list(dir) {
        Ok(entries) => {
            let files = entries.into_iter().filter(|entry| !entry.is_dir);
            Ok(files.map(|entry| dir.join(entry.name)).collect())
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(StorageError::io("list", dir, error)),
    }
}

pub(super) fn misnamed(path: &Path) -> StorageError {
    StorageError::corrupt(path, 0, "its content does not match the hash in its name")
}
