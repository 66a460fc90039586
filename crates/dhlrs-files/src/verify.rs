//! Verifies a data directory by reading every byte.

use std::path::{Path, PathBuf};

use dhlrs_storage::file_names::{FORMAT, OLD};
use dhlrs_storage::{
    BlobInspection, DataDir, Inspection, OsVfs, SpoolInspection, StorageErrorKind,
};

use crate::error::{FileError, FileErrorKind};
use crate::manifest::{IncompleteFile, incomplete_files};
use crate::past::data_dir;
use crate::progress::Progress;

/// Checks a backup, or the data directory of a stopped node. Only [`cut_tails`](Self::cut_tails) changes files.
#[derive(Debug)]
#[must_use = "nothing is read without `run`"]
pub struct Verify {
    dir: PathBuf,
    cuts_tails: bool,
    progress: Progress,
}

/// The state of a data directory.
#[derive(Debug)]
#[non_exhaustive]
pub struct VerifyReport {
    /// The stores, sorted by name. A member's strong stores come before its other stores.
    pub stores: Vec<VerifiedStore>,
    /// The missing or truncated files of a backup. If there are any, no log tail is cut.
    pub incomplete: Vec<IncompleteFile>,
}

/// The state of the files of one store.
#[derive(Debug)]
#[non_exhaustive]
pub struct VerifiedStore {
    /// The name of the store. A replica that a new invitation has replaced is named `old/N/NAME`.
    pub name: String,
    /// The store's log and checkpoints, as they were found.
    pub found: Inspection,
    /// The store's attached files.
    pub attachments: BlobInspection,
    /// The files with the backlogs of the store's forwards and publications.
    pub spool: SpoolInspection,
    /// The removal of the unreadable end of the store's log. `None`: nothing was cut.
    pub cut: Option<CutTail>,
    /// Whether one of the store's files is in [`VerifyReport::incomplete`].
    pub is_incomplete: bool,
}

/// The removal of the unreadable end of a log.
#[derive(Debug)]
#[non_exhaustive]
pub struct CutTail {
    /// The file that keeps the removed bytes.
    pub kept: PathBuf,
    /// The log and the checkpoints after the removal.
    pub log: Inspection,
}

impl Verify {
    /// Describes a check of this directory.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            cuts_tails: false,
            progress: Progress::default(),
        }
    }

    /// Removes the unreadable end that a power cut has left in a log, and saves the removed bytes in a file. If there
    /// was no power cut, an unreadable end indicates damage, and may hold the last acknowledged write.
    pub fn cut_tails(mut self) -> Self {
        self.cuts_tails = true;
        self
    }

    /// Sets a callback that receives the number of bytes read so far, and the total size.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Reads all stores. Damage is part of the report, not an error. This method blocks: in async code, use
    /// `spawn_blocking`.
    ///
    /// # Errors
    ///
    /// `NoFormatFile`, or `Storage` if the directory is locked or cannot be read.
    pub fn run(self) -> Result<VerifyReport, FileError> {
        self.run_with(|_| Ok(()))
    }

    /// As [`run`](Self::run). `inspect` is called for each store once it has been read, and again after its tail was
    /// cut.
    ///
    /// # Errors
    ///
    /// The errors of `run`, and the first error from `inspect`.
    pub fn run_with<E: From<FileError>>(
        mut self,
        mut inspect: impl FnMut(&VerifiedStore) -> Result<(), E>,
    ) -> Result<VerifyReport, E> {
        let top = match data_dir(&self.dir) {
            Ok(found) => found.dir().to_owned(),
            Err(error) if error.kind() == FileErrorKind::SeveralMembers => return Err(error.into()),
            Err(_) => self.dir.clone(),
        };
        let incomplete = incomplete_files(&top)?;
        self.cuts_tails &= incomplete.is_empty();
        let dirs = self.open(top)?.walk().map_err(FileError::from)?;
        self.progress.total = Some(bytes_of(&dirs)?);
        let mut stores = Vec::new();
        for (dir, name) in stores_of(&dirs) {
            let mut store = self.read(dir, name, &incomplete)?;
            inspect(&store)?;
            if self.cuts_tails
                && store.found.loose_tail.is_some()
                && let Some(cut) = cut_tail(dir, name)?
            {
                store.cut = Some(cut);
                inspect(&store)?;
            }
            stores.push(store);
        }
        Ok(VerifyReport { stores, incomplete })
    }

    fn open(&self, dir: PathBuf) -> Result<DataDir<OsVfs>, FileError> {
        let vfs = match self.cuts_tails {
            true => OsVfs::new(),
            false => OsVfs::read_only(),
        };
        DataDir::open_existing(vfs, dir).map_err(|error| match error.kind() {
            StorageErrorKind::Missing => FileError::new(
                FileErrorKind::NoFormatFile,
                format!(
                    "{} is not a data directory: it has no file {FORMAT}",
                    self.dir.display()
                ),
            ),
            _ => error.into(),
        })
    }

    fn read(
        &mut self,
        dir: &DataDir<OsVfs>,
        name: &str,
        incomplete: &[IncompleteFile],
    ) -> Result<VerifiedStore, FileError> {
        let folder = dir.store_dir(name)?;
        Ok(VerifiedStore {
            found: dir.inspect(name, |bytes| self.progress.advance(bytes))?,
            attachments: dir.inspect_blobs(name, |bytes| self.progress.advance(bytes))?,
            spool: dir
                .spool(name)?
                .inspect(|bytes| self.progress.advance(bytes))?,
            cut: None,
            is_incomplete: incomplete.iter().any(|file| file.path.starts_with(&folder)),
            name: reported_name(&self.dir, dir, name),
        })
    }
}

impl VerifyReport {
    /// Whether no log, checkpoint, spool file or attached file is damaged now, and a backup has all its files.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        self.incomplete.is_empty()
            && self.stores.iter().all(|store| {
                store.log().damaged.is_empty()
                    && store.attachments.damaged.is_empty()
                    && store.spool.damaged.is_empty()
            })
    }
}

impl VerifiedStore {
    /// The log and the checkpoints as they are now, after any cut.
    #[must_use]
    pub fn log(&self) -> &Inspection {
        self.cut.as_ref().map_or(&self.found, |cut| &cut.log)
    }
}

/// Each store of a [walk](DataDir::walk), with its directory.
pub(crate) fn stores_of(
    dirs: &[(DataDir<OsVfs>, Vec<String>)],
) -> impl Iterator<Item = (&DataDir<OsVfs>, &str)> {
    dirs.iter()
        .flat_map(|(dir, stores)| stores.iter().map(move |store| (dir, store.as_str())))
}

/// Returns the name under which a store is reported. An old, replaced replica gets its directory below `top` as a
/// prefix, to distinguish it from the current replica.
pub(crate) fn reported_name(top: &Path, dir: &DataDir<OsVfs>, store: &str) -> String {
    match dir.dir().strip_prefix(top.join(OLD)) {
        Ok(number) => format!("{OLD}/{}/{store}", number.display()),
        Err(_) => store.to_owned(),
    }
}

fn bytes_of(dirs: &[(DataDir<OsVfs>, Vec<String>)]) -> Result<u64, FileError> {
    stores_of(dirs)
        .map(|(dir, store)| {
            Ok(dir.bytes(store)? + dir.blob_bytes(store)? + dir.spool(store)?.bytes()?)
        })
        .sum()
}

fn cut_tail(dir: &DataDir<OsVfs>, store: &str) -> Result<Option<CutTail>, FileError> {
    let Some(kept) = dir.cut_tail(store)? else {
        return Ok(None);
    };
    let log = dir.inspect(store, |_| {})?;
    Ok(Some(CutTail { kept, log }))
}
