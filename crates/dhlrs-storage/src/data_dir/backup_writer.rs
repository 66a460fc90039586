//! Writes the files of a backup into its target directory.

use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};

use super::{format_text, make_dirs, sync_names};
use crate::error::StorageError;
use crate::file_names::{FORMAT, STORES};
use crate::inspection::inspect;
use crate::newest::Marker;
use crate::segment::{FORMAT_VERSION, publish, sync_dir};
use crate::vfs::{Vfs, VfsFile};

/// Writes the pieces of [`read_backup`](super::DataDir::read_backup). The file `FORMAT` is written last, and no node opens
/// stores without it. Dropping an unfinished writer deletes its files, because the node may need the disk space.
#[derive(Debug)]
pub struct BackupWriter<V: Vfs> {
    vfs: V,
    target: PathBuf,
    /// The file of the last piece. `None`: it is closed.
    open: Option<(PathBuf, V::File)>,
    files: BTreeSet<PathBuf>,
    dirs: BTreeSet<PathBuf>,
    /// The directories that have a log.
    logs: Vec<PathBuf>,
    /// The data directories, the innermost first.
    data_dirs: Vec<PathBuf>,
}

impl<V: Vfs> BackupWriter<V> {
    /// Fails if the target has a store, or another backup is using it.
    pub fn create(vfs: V, target: &Path) -> Result<Self, StorageError> {
        make_dirs(&vfs, target)?;
        let stores = target.join(STORES);
        vfs.create_dir(&stores)
            .map_err(|error| StorageError::io("create", &stores, error))?;
        Ok(Self {
            vfs,
            target: target.to_owned(),
            open: None,
            files: BTreeSet::new(),
            dirs: BTreeSet::from([target.to_owned(), stores]),
            logs: Vec::new(),
            data_dirs: Vec::new(),
        })
    }

    /// Appends a piece to a file. The path may come from another machine, and is refused unless it leads into the target.
    pub fn write(&mut self, file: &Path, piece: &[u8]) -> Result<(), StorageError> {
        let is_inside = (file.components()).all(|step| matches!(step, Component::Normal(_)));
        let path = self.target.join(file);
        let (true, Some(name), Some(dir)) = (is_inside, file.file_name(), path.parent()) else {
            let cause = io::Error::other("the path must lead into the backup");
            return Err(StorageError::io("write", file, cause));
        };
        let not_written = |error| StorageError::io("write", &path, error);
        if let Some((_, open)) = self.open.as_mut().filter(|(open, _)| *open == path) {
            return open.append(piece).map_err(not_written);
        }
        self.close()?;
        if name == FORMAT {
            self.data_dirs.push(dir.to_owned());
            return self.make_dir(&dir.join(STORES));
        }
        self.make_dir(dir)?;
        if name.to_str().and_then(Marker::parse).is_some() {
            self.logs.push(dir.to_owned());
        }
        self.files.insert(path.clone());
        let created = self.vfs.create_private(&path).map_err(not_written)?;
        let (_, open) = self.open.insert((path.clone(), created));
        open.append(piece).map_err(not_written)
    }

    /// Checks the logs, and makes the backup durable.
    pub fn finish(mut self) -> Result<(), StorageError> {
        self.close()?;
        for dir in &self.logs {
            let damaged = inspect(&self.vfs, dir, |_| {})?.damaged;
            damaged.into_iter().next().map_or(Ok(()), Err)?;
        }
        for dir in self.dirs.iter().rev() {
            sync_dir(&self.vfs, dir)?;
        }
        sync_names(&self.vfs, &self.target, Path::new(""))?;
        for path in self.data_dirs.iter().map(|dir| dir.join(FORMAT)) {
            self.files.insert(path.clone());
            publish(&self.vfs, &path, format_text(FORMAT_VERSION).as_bytes())?;
        }
        self.files.clear();
        Ok(())
    }

    fn make_dir(&mut self, dir: &Path) -> Result<(), StorageError> {
        if !self.dirs.contains(dir) {
            make_dirs(&self.vfs, dir)?;
            let inside = dir.ancestors().take_while(|dir| *dir != self.target);
            self.dirs.extend(inside.map(Path::to_owned));
        }
        Ok(())
    }

    fn close(&mut self) -> Result<(), StorageError> {
        let Some((path, mut file)) = self.open.take() else {
            return Ok(());
        };
        file.sync()
            .map_err(|error| StorageError::io("write", &path, error))
    }
}

impl<V: Vfs> Drop for BackupWriter<V> {
    fn drop(&mut self) {
        self.open = None;
        // `FORMAT` sorts first, so it is deleted first.
        for path in &self.files {
            let _ = self.vfs.remove(path);
        }
    }
}
