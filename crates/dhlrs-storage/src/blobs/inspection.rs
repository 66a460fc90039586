//! Reading all blobs of a store without changing anything.

use std::io;
use std::path::{Path, PathBuf};

use dhlrs_blob::BlobHash;

use super::{len_bytes, open_file, read_outline};
use crate::error::StorageError;
use crate::vfs::Vfs;

/// What the blobs of one store are, every byte of them read.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct BlobInspection {
    /// Whole blobs.
    pub blobs: usize,
    /// Blobs that have come in part.
    pub partial: usize,
    /// Bytes of both.
    pub bytes: u64,
    /// Blobs that are not what their names say.
    pub damaged: Vec<StorageError>,
}

/// Reads every blob in `dir`. `read` is told the bytes of each file once it is done.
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
            // Its pieces are checked when it goes on.
            Err(_) => found.partial += 1,
        }
        found.bytes += bytes;
        read(bytes);
    }
    Ok(found)
}

/// The bytes of all files in `dir`.
pub(crate) fn blob_bytes<V: Vfs>(vfs: &V, dir: &Path) -> Result<u64, StorageError> {
    all_bytes(vfs, files(vfs, dir)?)
}

/// The bytes of these files, as far as they are still there.
pub(super) fn all_bytes<V: Vfs>(vfs: &V, paths: Vec<PathBuf>) -> Result<u64, StorageError> {
    let mut bytes = 0;
    for path in paths {
        if let Some(mut file) = open_file(vfs, &path)? {
            bytes += len_bytes(&mut file, &path)?;
        }
    }
    Ok(bytes)
}

/// The files in `dir`; none if it is not there.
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
