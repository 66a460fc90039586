//! Copies the files of a data directory.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use dhlrs_node::NodeError;
use dhlrs_storage::file_names::{LOCK, NODE_FILES};
use dhlrs_storage::{DataDir, OsVfs, StorageError};
use dhlrs_wire::Revision;

use crate::error::{FileError, FileErrorKind};
use crate::past::{StoreFiles, check_features, data_dir, is_of_member};
use crate::progress::Progress;

/// Copies a data directory, also while its node runs. The copy is a data directory itself, and has the node's secret key.
#[derive(Debug)]
#[must_use = "nothing is copied without `run`"]
pub struct Backup {
    data: PathBuf,
    target: PathBuf,
    progress: Progress,
}

/// The content of a backup.
#[derive(Debug)]
#[non_exhaustive]
pub struct BackupReport {
    /// The names of the copied stores.
    pub stores: Vec<String>,
    /// The number of copied bytes.
    pub bytes: u64,
    /// The last revision of each strong store. A member may lag behind its cluster.
    pub revisions: BTreeMap<String, Revision>,
    /// The attached files that are damaged in the copy. The rest of the backup is whole.
    pub damaged_attachments: Vec<StorageError>,
    /// The spool files that are damaged in the copy. A forward or publication lacks their changes.
    pub damaged_spool_files: Vec<StorageError>,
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

    /// Sets a callback that gets the bytes that have been copied. Their total is unknown.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Copies the files, and checks the copy. It blocks: in async code, use `spawn_blocking`.
    ///
    /// # Errors
    ///
    /// If one of the two directories cannot be used, the kind says why. After `Copy`, delete the incomplete target.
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
                format!("{} lies in the data directory", target.display()),
            ));
        }
        if target.is_file() || names_in(target).next().is_some() {
            return Err(FileError::new(
                FileErrorKind::TargetNotEmpty,
                format!("{} is not an empty directory", target.display()),
            ));
        }
        let copied = data.back_up(target, &NODE_FILES, &mut |bytes| {
            self.progress.advance(bytes)
        });
        copied.map_err(|cause| {
            FileError::of(FileErrorKind::Copy(cause.kind()), NodeError::from(cause))
        })?;

        let copy = data_dir(target)?;
        let stores = copy.stores()?;
        let mut revisions = BTreeMap::new();
        let mut damaged_attachments = Vec::new();
        let mut damaged_spool_files = Vec::new();
        for store in &stores {
            damaged_attachments.extend(copy.inspect_blobs(store, |_| {})?.damaged);
            damaged_spool_files.extend(copy.spool(store)?.inspect(|_| {})?.damaged);
            if let (true, Ok(name)) = (is_of_member(target), store.parse()) {
                let state = StoreFiles::open(&copy, &name, &dhlrs_path::Path::ROOT)?.state(None)?;
                revisions.insert(store.clone(), state.revision());
            }
        }
        let is_left_out =
            |name: &String| name != LOCK && !name.ends_with(".tmp") && !target.join(name).exists();
        Ok(BackupReport {
            stores,
            bytes: self.progress.done,
            revisions,
            damaged_attachments,
            damaged_spool_files,
            left_out: names_in(data.dir()).filter(is_left_out).collect(),
        })
    }
}

fn names_in(dir: &Path) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .filter(|name| name != "lost+found")
}
