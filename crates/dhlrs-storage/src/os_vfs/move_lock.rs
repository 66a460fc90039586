//! Keeps backups and moves between stores apart. A backup copies one store at a time, so it could miss a moving record.

use std::fs::File;
use std::io;
use std::path::Path;

use crate::error::StorageError;
use crate::file_names::MOVE_LOCK;

/// Runs `backup` while no record moves between the stores of the data directory `dir`. A move takes the
/// [`lock`](crate::Vfs::lock) of the file [`MOVE_LOCK`]. Blocks until a running move has ended.
pub fn without_moves<E: From<StorageError>>(
    dir: &Path,
    backup: impl FnOnce() -> Result<(), E>,
) -> Result<(), E> {
    let path = dir.join(MOVE_LOCK);
    let lock = File::open(&path).ok();
    // No node runs on a mount without locks.
    let _ = lock.as_ref().map(File::lock_shared);
    backup()?;
    // A backup changes nothing in the directory, so the node's first move creates the file.
    if lock.is_none() && path.exists() {
        let cause = io::Error::other("a record has moved between two stores: try again");
        return Err(StorageError::io("copy", dir, cause).into());
    }
    Ok(())
}
