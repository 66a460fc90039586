//! The data directory of a node: format, lock, and a log for each store.

pub(crate) mod backup;
pub(crate) mod backup_writer;
mod removal;
mod walk;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::attributions::AttributionFiles;
use crate::blobs::{BlobInspection, BlobLimits, Blobs, blob_bytes, inspect_blobs};
use crate::deferral::Deferral;
use crate::error::{StorageError, StorageErrorKind};
use crate::file_names::{BLOBS, FORMAT, IDENTITY, LOCK, STORES};
use crate::frame::checksum;
use crate::history::{KeptHistory, LogHistory};
use crate::inspection::{Inspection, inspect, log_bytes};
use crate::log::{Log, LogOptions, make_dir};
use crate::newest;
use crate::salvage::Salvaged;
use crate::segment::{
    FORMAT_VERSION, TEMPORARY_SUFFIX, is_segment_name, list, publish, remove, sync_dir,
};
use crate::spool::SpoolFiles;
use crate::store_name::{GOES_ON, STORE_NAME_BYTES_MAX, escape, unescape};
use crate::vfs::{LockAttempt, Vfs, VfsEntry, VfsFile};

const FORMAT_BYTES_MAX: usize = 64;
const LIST_BYTES_MAX: u64 = 4 << 20;

/// The data directory of one node, locked exclusively by this process.
///
/// ```text
/// DIR/FORMAT                 the format version
/// DIR/LOCK                   locked while a process has the directory; holds its process id
/// DIR/identity               the node's key; this crate neither reads nor writes it
/// DIR/names                  the names of the node's neighbours; this crate does not look into it
/// DIR/stores/NAME/…          one log each; NAME is escaped, so that any store name will do
/// DIR/stores/NAME/blobs/…    the store's blobs
/// DIR/stores/NAME/spool/…    the backlogs of the store's forwards and publications
/// ```
#[derive(Debug)]
pub struct DataDir<V: Vfs> {
    vfs: V,
    dir: PathBuf,
    syncs_names: bool,
    /// `None`: the directory is opened read-only, and another process may hold the lock.
    lock: Option<Arc<V::Lock>>,
}

impl<V: Vfs> DataDir<V> {
    /// Opens and locks the directory. Creates it and its parents if they are missing.
    ///
    /// # Errors
    /// `Locked` if another process holds the lock, `VersionTooNew`, `Missing` if the directory contains stores but no
    /// format file, `Corrupt` if the format file cannot be read, or any file system error.
    pub fn open(vfs: V, dir: impl Into<PathBuf>) -> Result<Self, StorageError> {
        let dir = dir.into();
        make_dirs(&vfs, &dir)?;
        let lock = lock(&vfs, &dir)?;
        check_format(&vfs, &dir)?;
        let syncs_names = make_dir(&vfs, &dir.join(STORES))?;
        Ok(Self {
            vfs,
            dir,
            syncs_names,
            lock: Some(lock),
        })
    }

    /// Opens and locks an existing directory, without changing its content.
    ///
    /// # Errors
    /// `Missing` if `dir` is not a data directory, `Locked`, `VersionTooNew`, `Corrupt`, or any file system error.
    pub fn open_existing(vfs: V, dir: impl Into<PathBuf>) -> Result<Self, StorageError> {
        let opened = Self::beside(vfs, dir)?;
        Ok(Self {
            lock: Some(lock(&opened.vfs, &opened.dir)?),
            ..opened
        })
    }

    /// Like [`open_existing`](Self::open_existing), but does not take the lock. The caller must not open a log in the
    /// directory.
    pub fn beside(vfs: V, dir: impl Into<PathBuf>) -> Result<Self, StorageError> {
        let dir = dir.into();
        if !has_format(&vfs, &dir)? {
            let missing = io::Error::from(io::ErrorKind::NotFound);
            return Err(StorageError::io("open", &dir.join(FORMAT), missing));
        }
        Ok(Self {
            vfs,
            dir,
            syncs_names: true,
            lock: None,
        })
    }

    /// Returns the names of all stores that have a log, sorted.
    ///
    /// # Errors
    /// Any file system error.
    pub fn stores(&self) -> Result<Vec<String>, StorageError> {
        self.stores_with_log(true)
    }

    /// Returns the names of all stores that have a directory and no log, sorted. Either the log files were deleted, or
    /// a crash occurred just before the first file was created.
    ///
    /// # Errors
    /// Any file system error.
    pub fn stores_without_log(&self) -> Result<Vec<String>, StorageError> {
        self.stores_with_log(false)
    }

    fn stores_with_log(&self, has_log: bool) -> Result<Vec<String>, StorageError> {
        let mut names = Vec::new();
        let mut open: Vec<Vec<String>> = vec![Vec::new()];
        while let Some(parts) = open.pop() {
            let dir = self.parts_dir(&parts);
            for entry in self.list(&dir)?.into_iter().filter(|entry| entry.is_dir) {
                let goes_on = entry.name.ends_with(GOES_ON);
                let mut parts = parts.clone();
                parts.push(entry.name);
                if goes_on && parts.len() < STORE_NAME_BYTES_MAX {
                    open.push(parts);
                } else if let Some(name) = unescape(&parts)
                    && self.holds_log(&self.parts_dir(&parts))? == has_log
                {
                    names.push(name);
                }
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    /// Returns whether there is a log for this store.
    ///
    /// # Errors
    /// `BadName`; any file system error.
    pub fn has_store(&self, name: &str) -> Result<bool, StorageError> {
        let dir = self.store_dir(name)?;
        match self.holds_log(&dir) {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(false),
            holds => holds,
        }
    }

    /// Returns an error that identifies a store's newest log file, if that file was deleted. Such a log opens without
    /// its last batches. The result stays the same until the opened log has synced a batch, so that a crash cannot hide
    /// the loss.
    ///
    /// # Errors
    /// `BadName`; any file system error.
    pub fn missing_log_file(&self, name: &str) -> Result<Option<StorageError>, StorageError> {
        let dir = self.store_dir(name)?;
        match list(&self.vfs, &dir) {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(None),
            listing => Ok(newest::missing(&dir, &listing?)),
        }
    }

    /// Returns whether a store's log comes from a backup, and has not synced a batch since.
    pub fn is_backup(&self, name: &str) -> Result<bool, StorageError> {
        match list(&self.vfs, &self.store_dir(name)?) {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(false),
            listing => Ok(crate::migrate::is_unused_backup(&listing?.markers)),
        }
    }

    /// Returns the value that [`Log::may_lack_batches`] will return once the log of a store has opened.
    pub fn may_lack_batches(&self, name: &str) -> Result<bool, StorageError> {
        match list(&self.vfs, &self.store_dir(name)?) {
            Err(error) if error.kind() == StorageErrorKind::Missing => Ok(false),
            listing => Ok(Deferral::found(&self.vfs, &listing?).is_in_doubt),
        }
    }

    /// Returns the current log files of a store, together with the files kept in its history.
    pub fn history(&self, name: &str) -> Result<LogHistory<V>, StorageError> {
        LogHistory::open(self.vfs.clone(), self.store_dir(name)?)
    }

    /// Opens the log of a store, or creates a new log; see [`Log::open`].
    ///
    /// # Errors
    /// `BadName`; as [`Log::open`].
    pub fn open_log(
        &self,
        name: &str,
        id: [u8; 16],
        options: LogOptions,
    ) -> Result<Log<V>, StorageError> {
        let (log, full) = self.open_log_even_if_full(name, id, options)?;
        full.map_or(Ok(log), Err)
    }

    /// Like [`open_log`](Self::open_log). If a full disk makes the log read-only, returns the poisoned log together
    /// with the error.
    pub fn open_log_even_if_full(
        &self,
        name: &str,
        id: [u8; 16],
        options: LogOptions,
    ) -> Result<(Log<V>, Option<StorageError>), StorageError> {
        let dir = self.store_dir(name)?;
        make_dirs(&self.vfs, &dir)?;
        sync_names(&self.vfs, &dir, &self.dir.join(STORES))?;
        Log::open_even_if_full(self.vfs.clone(), dir, id, options)
    }

    /// Passes the readable parts of a damaged log to `take`; see [`Log::salvage`].
    ///
    /// # Errors
    /// `BadName`; as [`Log::salvage`].
    pub fn salvage(&self, name: &str, take: impl FnMut(Salvaged<'_>)) -> Result<(), StorageError> {
        Log::salvage(&self.vfs, &self.store_dir(name)?, take)
    }

    /// Removes the tail of a log if nothing proves that it was confirmed; see [`Log::cut_tail`].
    ///
    /// # Errors
    /// `BadName`; as [`Log::cut_tail`].
    pub fn cut_tail(&self, name: &str) -> Result<Option<PathBuf>, StorageError> {
        Log::cut_tail(&self.vfs, &self.store_dir(name)?)
    }

    /// Replaces a damaged log with a new one; see [`Log::begin_anew`].
    ///
    /// # Errors
    /// `BadName`; as [`Log::begin_anew`].
    pub fn begin_anew(
        &self,
        name: &str,
        id: [u8; 16],
        batches: impl IntoIterator<Item = Vec<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        Log::begin_anew(&self.vfs, &self.store_dir(name)?, &id, batches)
    }

    /// Reads every file of a store's log, without repairing or changing anything. `read` is called with the size of each
    /// finished file; [`bytes`](Self::bytes) returns the total.
    ///
    /// # Errors
    /// `BadName`, `VersionTooNew`; any file system error. Corruption is reported in the result.
    pub fn inspect(&self, name: &str, read: impl FnMut(u64)) -> Result<Inspection, StorageError> {
        inspect(&self.vfs, &self.store_dir(name)?, read)
    }

    /// Returns the total size of the segments and checkpoints of a store.
    ///
    /// # Errors
    /// `BadName`; any file system error.
    pub fn bytes(&self, name: &str) -> Result<u64, StorageError> {
        log_bytes(&self.vfs, &self.store_dir(name)?)
    }

    /// Opens the blobs of a store; see [`Blobs::open`]. Open the store's log first.
    ///
    /// # Errors
    /// `BadName`; as [`Blobs::open`].
    pub fn open_blobs(&self, name: &str, limits: BlobLimits) -> Result<Blobs<V>, StorageError> {
        Blobs::open(self.vfs.clone(), self.store_dir(name)?.join(BLOBS), limits)
    }

    /// Reads every blob of a store and changes nothing. `read` is called with the size of each finished file;
    /// [`blob_bytes`](Self::blob_bytes) returns the total.
    ///
    /// # Errors
    /// `BadName`; any file system error. Corruption is reported in the result.
    pub fn inspect_blobs(
        &self,
        name: &str,
        read: impl FnMut(u64),
    ) -> Result<BlobInspection, StorageError> {
        inspect_blobs(&self.vfs, &self.store_dir(name)?.join(BLOBS), read)
    }

    /// Returns the total size of a store's blobs, including partial blobs.
    ///
    /// # Errors
    /// `BadName`; any file system error.
    pub fn blob_bytes(&self, name: &str) -> Result<u64, StorageError> {
        blob_bytes(&self.vfs, &self.store_dir(name)?.join(BLOBS))
    }

    /// Returns the spool of a store. Its files can be changed only while this directory is locked.
    pub fn spool(&self, name: &str) -> Result<SpoolFiles<V>, StorageError> {
        let lock = self.lock.as_ref().map(Arc::downgrade).unwrap_or_default();
        Ok(SpoolFiles::new(
            self.vfs.clone(),
            self.store_dir(name)?,
            lock,
        ))
    }

    /// Returns the log of a store with its kept history, for reads beside the writer.
    pub fn kept_history(&self, name: &str) -> Result<KeptHistory<V>, StorageError> {
        Ok(KeptHistory::new(self.vfs.clone(), self.store_dir(name)?))
    }

    /// Returns the files with the principals and reasons of a store's writes.
    pub fn attributions(&self, name: &str) -> Result<AttributionFiles<V>, StorageError> {
        Ok(AttributionFiles::new(
            self.vfs.clone(),
            &self.store_dir(name)?,
        ))
    }

    /// Returns the path of a store's directory, which need not exist.
    ///
    /// # Errors
    /// `BadName` if the store name is empty or too long.
    pub fn store_dir(&self, name: &str) -> Result<PathBuf, StorageError> {
        let bad_name = || {
            let detail = if name.is_empty() {
                "it is empty"
            } else {
                "it is over 255 bytes"
            };
            StorageError::new(StorageErrorKind::BadName, &self.dir, detail)
        };
        Ok(self.parts_dir(&escape(name).ok_or_else(bad_name)?))
    }

    /// Returns whether the file system can sync a directory. If it cannot, a power loss may remove recently created
    /// files and their content.
    pub const fn syncs_names(&self) -> bool {
        self.syncs_names
    }

    /// Returns the first 4 MiB of a file that lists neighbours. Empty if the file does not exist.
    ///
    /// # Errors
    /// Any file system error.
    pub fn read_list(&self, file: &str) -> Result<Vec<u8>, StorageError> {
        let path = self.dir.join(file);
        let read = self.vfs.open(&path).and_then(|mut file| {
            let mut bytes = vec![0; file.len_bytes()?.min(LIST_BYTES_MAX) as usize];
            let read = file.read_at(0, &mut bytes)?;
            bytes.truncate(read);
            Ok(bytes)
        });
        match read {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            read => read.map_err(|error| StorageError::io("read", &path, error)),
        }
    }

    /// Atomically replaces a file that lists neighbours.
    ///
    /// # Errors
    /// Any file system error.
    pub fn write_list(&self, file: &str, bytes: &[u8]) -> Result<(), StorageError> {
        // If a crash's leftover file cannot be removed, the write below reports the cause.
        let _ = (self.vfs).remove(&self.dir.join(format!("{file}{TEMPORARY_SUFFIX}")));
        publish(&self.vfs, &self.dir.join(file), bytes).map(drop)
    }

    /// Returns the path of the node's key file.
    pub fn identity_path(&self) -> PathBuf {
        self.dir.join(IDENTITY)
    }

    /// Returns the path of the data directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    fn parts_dir(&self, parts: &[String]) -> PathBuf {
        parts
            .iter()
            .fold(self.dir.join(STORES), |dir, part| dir.join(part))
    }

    fn holds_log(&self, dir: &Path) -> Result<bool, StorageError> {
        Ok(self
            .list(dir)?
            .iter()
            .any(|entry| is_segment_name(&entry.name)))
    }

    fn list(&self, dir: &Path) -> Result<Vec<VfsEntry>, StorageError> {
        self.vfs
            .list(dir)
            .map_err(|error| StorageError::io("list", dir, error))
    }
}

fn lock<V: Vfs>(vfs: &V, dir: &Path) -> Result<Arc<V::Lock>, StorageError> {
    let path = dir.join(LOCK);
    let attempt = vfs.lock(&path);
    match attempt.map_err(|error| StorageError::io("lock", &path, error))? {
        LockAttempt::Held(lock) => Ok(Arc::new(lock)),
        LockAttempt::Busy { holder } => {
            let kind = StorageErrorKind::Locked { holder };
            Err(StorageError::new(kind, dir, ""))
        }
    }
}

fn check_format<V: Vfs>(vfs: &V, dir: &Path) -> Result<(), StorageError> {
    let path = dir.join(FORMAT);
    let names = vfs
        .list(dir)
        .map_err(|error| StorageError::io("list", dir, error))?;
    let leftover = format!("{FORMAT}{TEMPORARY_SUFFIX}");
    if names.iter().any(|entry| entry.name == leftover) {
        remove(vfs, &dir.join(leftover))?;
    }
    if has_format(vfs, dir)? {
        return Ok(());
    }
    // The format file is created before any store.
    if names.iter().any(|entry| entry.name == STORES) {
        let detail = "this file is missing; it records the format of the stores beside it";
        return Err(StorageError::new(StorageErrorKind::Missing, &path, detail));
    }
    // The directory's own entry must be durable before it gets its first file.
    sync_names(vfs, dir, Path::new(""))?;
    publish(vfs, &path, format_text(FORMAT_VERSION).as_bytes())?;
    Ok(())
}

/// Returns whether the format file exists. Fails if this version cannot read the format.
fn has_format<V: Vfs>(vfs: &V, dir: &Path) -> Result<bool, StorageError> {
    let path = dir.join(FORMAT);
    let mut file = match vfs.open_to_read(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(StorageError::io("open", &path, error)),
    };
    let mut buffer = [0; FORMAT_BYTES_MAX];
    let read = file
        .read_at(0, &mut buffer)
        .map_err(|error| StorageError::io("read", &path, error))?;
    let text = std::str::from_utf8(buffer.get(..read).unwrap_or_default()).unwrap_or_default();
    let version = text
        .split(' ')
        .nth(1)
        .and_then(|version| version.parse::<u32>().ok());
    match version {
        Some(found) if format_text(found) != text => Err(StorageError::corrupt(
            &path,
            0,
            "it does not match its checksum",
        )),
        Some(found) if found > FORMAT_VERSION => {
            let kind = StorageErrorKind::VersionTooNew {
                found,
                supported: FORMAT_VERSION,
            };
            Err(StorageError::new(kind, &path, ""))
        }
        Some(_) => Ok(true),
        None => Err(StorageError::corrupt(
            &path,
            0,
            "it contains no format version",
        )),
    }
}

fn format_text(version: u32) -> String {
    let text = format!("dhlrs-data {version}");
    format!("{text} {:08x}\n", checksum(0, &[text.as_bytes()]))
}

/// Creates a directory and any missing parents. The new directory entries are not synced.
fn make_dirs<V: Vfs>(vfs: &V, dir: &Path) -> Result<(), StorageError> {
    let mut missing = Vec::new();
    for dir in dir.ancestors().filter(|dir| !dir.as_os_str().is_empty()) {
        match vfs.create_dir(dir) {
            Ok(()) => break,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => break,
            Err(error) if error.kind() == io::ErrorKind::NotFound => missing.push(dir),
            Err(error) => return Err(StorageError::io("create", dir, error)),
        }
    }
    for dir in missing.iter().rev() {
        match vfs.create_dir(dir) {
            // A process that starts at the same time may have created the directory.
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                return Err(StorageError::io("create", dir, error));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Syncs the directory entries of `dir` and of its ancestors up to `top`.
fn sync_names<V: Vfs>(vfs: &V, dir: &Path, top: &Path) -> Result<(), StorageError> {
    let parents = dir
        .ancestors()
        .skip(1)
        .take_while(|parent| parent.starts_with(top));
    for parent in parents {
        match sync_dir(vfs, parent) {
            // If another user created the directory for us, its parents may be unreadable.
            Err(error) if error.kind() == StorageErrorKind::Denied => {}
            synced => drop(synced?),
        }
    }
    Ok(())
}

/// Returns the first path component that a shell should have expanded: a leading `~`, `$NAME`, `${NAME}` or `%NAME%`.
/// Returns `None` for a path that begins with `./`.
#[must_use]
pub fn unexpanded_step(path: &Path) -> Option<&str> {
    let is_variable = |step: &&str| {
        let mut names = step.split('$').skip(1);
        names.any(|name| name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '{'))
            || step.len() > 2 && step.starts_with('%') && step.ends_with('%')
    };
    let mut steps = path.iter().filter_map(|step| step.to_str()).peekable();
    match *steps.peek()? {
        "." => None,
        "~" => Some("~"),
        _ => steps.find(is_variable),
    }
}
