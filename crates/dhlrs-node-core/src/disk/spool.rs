//! A store's spool, which shares a disk with the store's log, and the disk space that the spool may use.

use std::path::Path;
use std::sync::Arc;

use dhlrs_path::StoreName;
use dhlrs_storage::{DataDir, OsVfs, SpoolFiles, StorageError, StorageErrorKind, Vfs};
use dhlrs_store::{OutletOptions, Spool};

use crate::config::store_options::StoreOptions;
use crate::disk::Cause;

/// The disk space that a spool leaves free for the log, in addition to the space for two
/// checkpoints.
const SPOOL_RESERVE_BYTES: u64 = 128 << 20;

/// A spool, and its state before the start of its store.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct OpenSpool {
    spool: Arc<dyn Spool>,
    names: Vec<String>,
    /// `None`: the file system does not report free space.
    room_bytes: Option<i64>,
}

#[doc(hidden)]
impl OpenSpool {
    /// Opens the spool of a store. The spool leaves disk space for the checkpoints of `shards`
    /// stores of this size. Blocks.
    pub fn new<V: Vfs>(
        dir: &DataDir<V>,
        store: &StoreName,
        shards: u64,
    ) -> Result<Self, StorageError> {
        let files = dir.spool(store.as_str())?;
        files.remove_unfinished()?;
        let names = files.names()?;
        let spool = DiskSpool { files, shards };
        Ok(Self {
            names,
            room_bytes: spool.room_bytes(),
            spool: Arc::new(spool),
        })
    }

    pub(crate) fn add_to(self, outlets: &mut OutletOptions) {
        outlets.spool = Some(self.spool);
        outlets.spooled = self.names;
        outlets.room_bytes = self.room_bytes;
    }
}

impl StoreOptions {
    /// Gives a strong store the spool in the directory of its member.
    #[doc(hidden)]
    #[must_use]
    pub fn spool(mut self, spool: OpenSpool) -> Self {
        spool.add_to(&mut self.outlets);
        self
    }
}

#[derive(Debug)]
struct DiskSpool<V: Vfs> {
    files: SpoolFiles<V>,
    shards: u64,
}

impl<V: Vfs> Spool for DiskSpool<V> {
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), String> {
        self.files
            .write(name, bytes)
            .map_err(|error| Cause(&error).to_string())
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        self.files
            .read(name)
            .map(Some)
            .or_else(|error| match error.kind() {
                StorageErrorKind::Missing | StorageErrorKind::Corrupt { .. } => {
                    tracing::warn!(error = %Cause(&error), "a spool file is lost");
                    Ok(None)
                }
                _ => Err(Cause(&error).to_string()),
            })
    }

    fn remove(&self, names: &[String]) -> Result<(), String> {
        self.files
            .remove(names)
            .map_err(|error| Cause(&error).to_string())
    }

    fn room_bytes(&self) -> Option<i64> {
        let free_bytes = i64::try_from(self.files.free_bytes()?).ok()?;
        let checkpoints_bytes = 2 * self.shards * self.files.checkpoint_bytes().unwrap_or(0);
        Some(free_bytes.saturating_sub_unsigned(SPOOL_RESERVE_BYTES + checkpoints_bytes))
    }
}

/// The file system of logs and spools. On Unix, it reports the free bytes of a disk.
#[doc(hidden)]
#[must_use]
pub fn vfs_for_logs(keeps_history: bool) -> OsVfs {
    OsVfs::with_free_bytes(free_bytes).for_logs(keeps_history)
}

#[cfg(unix)]
pub(super) fn free_bytes(dir: &Path) -> Option<u64> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    // A file system that has no size limit, or does not know its size, reports zero blocks.
    (disk.f_blocks > 0).then(|| disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(not(unix))]
pub(super) fn free_bytes(_: &Path) -> Option<u64> {
    None
}
