//! The marker of a log whose batches are acknowledged before their sync.
//!
//! The empty file `BOOT.deferred` is on disk before the first such batch, and is deleted when the log is closed. If the
//! next process finds the file and the system has not rebooted, the page cache has kept all batches. Otherwise some
//! batches may be lost.

use std::path::Path;

use crate::error::StorageError;
use crate::segment::{DEFERRED_SUFFIX, Listing, list, remove, sync_dir, sync_name};
use crate::vfs::Vfs;

/// A placeholder that never equals a real boot id.
const UNKNOWN_BOOT: &str = "unknown";

#[derive(Debug)]
pub(crate) struct Deferral {
    /// Whether the directory may have a marker.
    has_marker: bool,
    /// Whether this process has put its marker on disk.
    is_marked: bool,
    /// Whether a marker indicates that acknowledged batches may be lost.
    pub(crate) is_in_doubt: bool,
}

impl Deferral {
    pub(crate) fn found(vfs: &impl Vfs, listing: &Listing) -> Self {
        let mut boots = listing.deferring_boots.iter();
        Self {
            has_marker: !listing.deferring_boots.is_empty(),
            is_marked: false,
            is_in_doubt: boots.any(|boot| vfs.boot_id().as_ref() != Some(boot)),
        }
    }

    /// Writes the marker to disk, unless it is already written.
    pub(crate) fn mark(&mut self, vfs: &impl Vfs, dir: &Path) -> Result<(), StorageError> {
        if !self.is_marked {
            self.create(vfs, dir, vfs.boot_id().as_deref().unwrap_or(UNKNOWN_BOOT))?;
            self.is_marked = true;
        }
        Ok(())
    }

    /// Records a failed sync, after which the page cache may drop batches even without a reboot.
    pub(crate) fn doubt(&mut self, vfs: &impl Vfs, dir: &Path) {
        self.is_in_doubt = true;
        // The caller reports the failure of the disk.
        let _ = self.create(vfs, dir, UNKNOWN_BOOT);
    }

    /// Removes all markers. Call it only while all batches are synced.
    pub(crate) fn clear(&mut self, vfs: &impl Vfs, dir: &Path) -> Result<(), StorageError> {
        if !self.has_marker {
            return Ok(());
        }
        self.is_marked = false;
        for boot in list(vfs, dir)?.deferring_boots {
            remove(vfs, &dir.join(boot + DEFERRED_SUFFIX))?;
        }
        self.has_marker = false;
        self.is_in_doubt = false;
        sync_dir(vfs, dir).map(drop)
    }

    fn create(&mut self, vfs: &impl Vfs, dir: &Path, boot: &str) -> Result<(), StorageError> {
        self.has_marker = true;
        let path = dir.join(format!("{boot}{DEFERRED_SUFFIX}"));
        let mut file = vfs
            .create(&path)
            .map_err(|error| StorageError::io("create", &path, error))?;
        sync_name(vfs, &path, &mut file)
    }
}
