//! Deletes the files of a store.

use super::DataDir;
use crate::error::{StorageError, StorageErrorKind};
use crate::segment::{remove, sync_dir};
use crate::vfs::Vfs;

impl<V: Vfs> DataDir<V> {
    /// Deletes the directory of a store, if it exists. The log must be closed. After a crash, call it again.
    ///
    /// # Errors
    /// `BadName`; any file system error.
    pub fn remove_store(&self, name: &str) -> Result<(), StorageError> {
        let top = self.store_dir(name)?;
        let mut dirs = vec![top.clone()];
        let mut emptied = 0;
        while let Some(dir) = dirs.get(emptied).cloned() {
            let entries = match self.list(&dir) {
                Err(error) if error.kind() == StorageErrorKind::Missing && dir == top => {
                    return Ok(());
                }
                entries => entries?,
            };
            for entry in entries {
                if entry.is_dir {
                    dirs.push(dir.join(entry.name));
                } else {
                    remove(&self.vfs, &dir.join(entry.name))?;
                }
            }
            sync_dir(&self.vfs, &dir)?;
            emptied += 1;
        }
        dirs.iter().rev().for_each(|dir| self.vfs.discard_dir(dir));
        sync_dir(&self.vfs, top.parent().unwrap_or(&top)).map(drop)
    }
}
