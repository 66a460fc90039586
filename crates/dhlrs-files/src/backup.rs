//! Copies the files of a data directory.

pub(crate) mod remote;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use dhlrs_node_core::NodeError;
use dhlrs_storage::file_names::{
    ACCESS_BACKUP, ACCESS_COPY, LISTED_KEYS, LOCK, MESH_PREFIX, MOVE_LOCK, NODE_FILES,
};
use dhlrs_storage::{DataDir, OsVfs, StorageError, without_moves};
use dhlrs_wire::Revision;

use crate::attached::attachments;
use crate::error::{FileError, FileErrorKind};
use crate::manifest::write_manifest;
use crate::past::{StoreFiles, check_features, data_dir};
use crate::progress::Progress;
use crate::verify::{reported_name, stores_of};

/// Copies a data directory with its history, even while its node runs. The copy is a data directory itself, and contains the
/// node's secret key. [`RemoteBackup`](crate::RemoteBackup) needs no access to the directory, and copies no key.
#[derive(Debug)]
#[must_use = "nothing is copied without `run`"]
pub struct Backup {
    data: PathBuf,
    target: PathBuf,
    progress: Progress,
}

/// The content of a backup.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct BackupReport {
    /// The names of the copied stores.
    pub stores: Vec<String>,
    /// The number of copied bytes.
    pub bytes: u64,
    /// The last revision of each strong store. A member may lag behind its cluster.
    pub revisions: BTreeMap<String, Revision>,
    /// The attached files that are damaged in the copy. The rest of the backup is intact.
    pub damaged_attachments: Vec<StorageError>,
    /// The spool files that are damaged in the copy. A forward or publication will lack the changes in these files.
    pub damaged_spool_files: Vec<StorageError>,
    /// For each store, the paths of attachments that are missing from the backup because the source directory lacks
    /// their files.
    pub missing_attachments: BTreeMap<String, Vec<dhlrs_path::Path<'static>>>,
    /// The error for each store that was copied, but could not be searched for missing attachments.
    pub unsearched: Vec<FileError>,
    /// Whether the backup has a copy of the node's access file.
    pub has_access_file: bool,
    /// The entries of the directory that do not belong to the node, and were not copied.
    pub left_out: Vec<String>,
}

impl Backup {
    /// Describes a backup of the directory of a node or of one member, into a new or empty directory.
    pub fn new(data: impl Into<PathBuf>, target: impl Into<PathBuf>) -> Self {
        Self {
            data: data.into(),
            target: target.into(),
            progress: Progress::default(),
        }
    }

    /// Changes nothing: a backup always has the history.
    pub const fn with_history(self) -> Self {
        self
    }

    /// Sets a callback that receives the number of bytes copied so far. The total is unknown.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Copies the files, and checks the copy. A store is read into memory only if it is a strong store, or may lack
    /// attachments. This method blocks: in async code, use `spawn_blocking`.
    ///
    /// # Errors
    ///
    /// If the source or the target directory cannot be used, the error kind gives the reason. After a `Copy` error,
    /// delete the incomplete target.
    pub fn run(mut self) -> Result<BackupReport, FileError> {
        let data = DataDir::beside(OsVfs::new(), data_dir(&self.data)?.dir())?;
        check_features(data.dir())?;
        let target = &self.target;
        let real = |path: &Path| {
            std::path::absolute(path)
                .ok()?
                .ancestors()
                .find_map(|dir| dir.canonicalize().ok())
        };
        if real(target)
            .zip(real(data.dir()))
            .is_some_and(|(target, data)| target.starts_with(data))
        {
            return Err(FileError::new(
                FileErrorKind::TargetInside,
                format!("{} is inside the data directory", target.display()),
            ));
        }
        check_empty(target)?;
        let mut copied = |bytes| self.progress.advance(bytes);
        let back_up = || data.back_up(target, &NODE_FILES, &mut copied);
        without_moves(data.dir(), back_up).map_err(not_copied)?;
        let is_left_out = |name: &String| {
            ![LOCK, MOVE_LOCK, ACCESS_COPY, LISTED_KEYS].contains(&name.as_str())
                && !name.starts_with(MESH_PREFIX)
                && !name.ends_with(".tmp")
                && !target.join(name).exists()
        };
        let mut report = BackupReport::of(target, self.progress.done)?;
        report.left_out = names_in(data.dir()).filter(is_left_out).collect();
        Ok(report)
    }
}

impl BackupReport {
    /// Writes the manifest of a new backup, and checks its stores.
    fn of(target: &Path, bytes: u64) -> Result<Self, FileError> {
        write_manifest(target)?;
        let dirs = data_dir(target)?.walk()?;
        let mut report = Self {
            bytes,
            has_access_file: dirs
                .iter()
                .any(|(dir, _)| dir.dir().join(ACCESS_BACKUP).exists()),
            ..Self::default()
        };
        for (dir, store) in stores_of(&dirs) {
            report.add_store(dir, store, reported_name(target, dir, store))?;
        }
        Ok(report)
    }

    fn add_store(
        &mut self,
        copy: &DataDir<OsVfs>,
        store: &str,
        reported: String,
    ) -> Result<(), FileError> {
        let is_in_use = reported == store;
        self.stores.push(reported);
        self.damaged_attachments
            .extend(copy.inspect_blobs(store, |_| {})?.damaged);
        self.damaged_spool_files
            .extend(copy.spool(store)?.inspect(|_| {})?.damaged);
        let (true, Ok(name)) = (is_in_use, store.parse()) else {
            return Ok(());
        };
        let files = StoreFiles::open(copy, &name, &dhlrs_path::Path::ROOT)?;
        if !files.is_strong && matches!(files.may_lack_blobs(), Ok(false)) {
            return Ok(());
        }
        let state = match files.state(None) {
            // A program may keep the key of a replica outside of the directory.
            Err(error) if !files.is_strong => {
                self.unsearched.push(error);
                return Ok(());
            }
            state => state?,
        };
        if files.is_strong {
            self.revisions.insert(store.to_owned(), state.revision());
        }
        let present = files.history.blobs()?;
        let shown = attachments(state.tree().root()).map(|(path, blob)| (path, blob.hash));
        let named = shown.chain(state.concurrent_files());
        let missing = named.filter(|(_, hash)| !present.contains_key(hash));
        let mut missing = Vec::from_iter(missing.map(|(path, _)| path));
        missing.sort_unstable();
        missing.dedup();
        if !missing.is_empty() {
            self.missing_attachments.insert(store.to_owned(), missing);
        }
        Ok(())
    }
}

fn check_empty(target: &Path) -> Result<(), FileError> {
    if target.is_file() || names_in(target).next().is_some() {
        return Err(FileError::new(
            FileErrorKind::TargetNotEmpty,
            format!("{} is not an empty directory", target.display()),
        ));
    }
    Ok(())
}

fn not_copied(cause: StorageError) -> FileError {
    FileError::of(FileErrorKind::Copy(cause.kind()), NodeError::from(cause))
}

fn names_in(dir: &Path) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .filter(|name| name != "lost+found")
}
