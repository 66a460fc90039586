//! Reads every byte of a data directory.

use std::path::PathBuf;

use dhlrs_storage::file_names::FORMAT;
use dhlrs_storage::{
    BlobInspection, DataDir, Inspection, OsVfs, SpoolInspection, StorageErrorKind,
};

use crate::error::{FileError, FileErrorKind};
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
    /// Its stores, in the order of their names.
    pub stores: Vec<VerifiedStore>,
}

/// The state of the files of one store.
#[derive(Debug)]
#[non_exhaustive]
pub struct VerifiedStore {
    /// The name of the store.
    pub name: String,
    /// Its log and checkpoints, as they were found.
    pub found: Inspection,
    /// Its attached files.
    pub attachments: BlobInspection,
    /// The files with the backlogs of its forwards and publications.
    pub spool: SpoolInspection,
    /// The removal of the unreadable end of its log. `None`: nothing was cut.
    pub cut: Option<CutTail>,
}

/// The removal of the unreadable end of a log.
#[derive(Debug)]
#[non_exhaustive]
pub struct CutTail {
    /// The file that keeps the removed bytes.
    pub kept: PathBuf,
    /// The log and the checkpoints afterwards.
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

    /// Removes the unreadable end that a power cut has left in a log, and keeps its bytes in a file. Without a power cut, such
    /// an end is damage, and may hold the last acknowledged write.
    pub fn cut_tails(mut self) -> Self {
        self.cuts_tails = true;
        self
    }

    /// Sets a callback that gets the bytes that have been read, and their total.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Reads all stores. Damage is part of the report, and no error. It blocks: in async code, use `spawn_blocking`.
    ///
    /// # Errors
    ///
    /// `NoFormatFile`, or `Storage` if the directory is locked or cannot be read.
    pub fn run(self) -> Result<VerifyReport, FileError> {
        self.run_with(|_| Ok(()))
    }

    /// As [`run`](Self::run). `inspect` gets each store when it has been read, and again after its tail was cut.
    ///
    /// # Errors
    ///
    /// Those of `run`, and the first one of `inspect`.
    pub fn run_with<E: From<FileError>>(
        mut self,
        mut inspect: impl FnMut(&VerifiedStore) -> Result<(), E>,
    ) -> Result<VerifyReport, E> {
        let dir = self.open()?;
        let mut stores = Vec::new();
        for name in self.list(&dir)? {
            let mut store = self.read(&dir, name)?;
            inspect(&store)?;
            if self.cuts_tails
                && store.found.loose_tail.is_some()
                && let Some(cut) = cut_tail(&dir, &store.name)?
            {
                store.cut = Some(cut);
                inspect(&store)?;
            }
            stores.push(store);
        }
        Ok(VerifyReport { stores })
    }

    fn open(&self) -> Result<DataDir<OsVfs>, FileError> {
        let vfs = match self.cuts_tails {
            true => OsVfs::new(),
            false => OsVfs::read_only(),
        };
        DataDir::open_existing(vfs, &self.dir).map_err(|error| match error.kind() {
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

    /// Returns the names of the stores, and sets the total of the progress.
    fn list(&mut self, dir: &DataDir<OsVfs>) -> Result<Vec<String>, FileError> {
        let mut stores = dir.stores()?;
        stores.extend(dir.stores_without_log()?);
        stores.sort_unstable();
        let mut bytes = 0;
        for store in &stores {
            bytes += dir.bytes(store)? + dir.blob_bytes(store)? + dir.spool(store)?.bytes()?;
        }
        self.progress.total = Some(bytes);
        Ok(stores)
    }

    fn read(&mut self, dir: &DataDir<OsVfs>, name: String) -> Result<VerifiedStore, FileError> {
        Ok(VerifiedStore {
            found: dir.inspect(&name, |bytes| self.progress.advance(bytes))?,
            attachments: dir.inspect_blobs(&name, |bytes| self.progress.advance(bytes))?,
            spool: dir
                .spool(&name)?
                .inspect(|bytes| self.progress.advance(bytes))?,
            cut: None,
            name,
        })
    }
}

impl VerifyReport {
    /// Whether no log, checkpoint, spool file or attached file is damaged now.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        self.stores.iter().all(|store| {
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

fn cut_tail(dir: &DataDir<OsVfs>, store: &str) -> Result<Option<CutTail>, FileError> {
    let Some(kept) = dir.cut_tail(store)? else {
        return Ok(None);
    };
    let log = dir.inspect(store, |_| {})?;
    Ok(Some(CutTail { kept, log }))
}
