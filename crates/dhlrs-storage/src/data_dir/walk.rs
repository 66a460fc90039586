//! Finds all stores of a data directory, for backups and checks.

use std::path::{Path, PathBuf};

use super::{DataDir, has_format, lock};
use crate::error::StorageError;
use crate::file_names::{NODE_FOLDER, OLD, STORES};
use crate::vfs::Vfs;

impl<V: Vfs> DataDir<V> {
    /// This directory, and the data directories nested in it, which belong to a cluster member's node or to old
    /// replicas. Each directory is paired with the sorted names of its stores, including stores without a log. If this
    /// directory is locked, the nested directories are locked too.
    pub fn walk(&self) -> Result<Vec<(Self, Vec<String>)>, StorageError> {
        let mut dirs = vec![Self {
            vfs: self.vfs.clone(),
            dir: self.dir.clone(),
            syncs_names: self.syncs_names,
            lock: self.lock.clone(),
        }];
        for path in self.inner_dirs()? {
            let mut inner = Self::beside(self.vfs.clone(), path)?;
            if self.lock.is_some() {
                inner.lock = Some(lock(&inner.vfs, &inner.dir)?);
            }
            dirs.push(inner);
        }
        let with_stores = |dir: Self| {
            let mut stores = [dir.stores()?, dir.stores_without_log()?].concat();
            stores.sort_unstable();
            Ok((dir, stores))
        };
        dirs.into_iter().map(with_stores).collect()
    }

    fn inner_dirs(&self) -> Result<Vec<PathBuf>, StorageError> {
        let mut paths = Vec::new();
        let node = self.dir.join(NODE_FOLDER);
        // A directory with stores but no format file is damaged, and fails to open.
        if self.has_folder(&self.dir, NODE_FOLDER)? && self.has_folder(&node, STORES)? {
            paths.push(node);
        }
        if self.has_folder(&self.dir, OLD)? {
            for entry in self.list(&self.dir.join(OLD))? {
                let path = self.dir.join(OLD).join(entry.name);
                if entry.is_dir
                    && has_format(&self.vfs, &path)?
                    && self.has_folder(&path, STORES)?
                {
                    paths.push(path);
                }
            }
        }
        paths.sort_unstable();
        Ok(paths)
    }

    fn has_folder(&self, dir: &Path, name: &str) -> Result<bool, StorageError> {
        Ok(self
            .list(dir)?
            .iter()
            .any(|entry| entry.is_dir && entry.name == name))
    }
}
