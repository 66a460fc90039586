//! The log of one store.

mod deferred_batches;
mod opening;
mod pruning;

use std::io;
use std::path::{Path, PathBuf};

pub use opening::Repair;
pub(crate) use opening::Tail;
pub use pruning::{Prunable, PruneCheck, Pruned};

use crate::checkpoint::{CheckpointReader, CheckpointWriter};
use crate::deferral::Deferral;
use crate::error::{StorageError, StorageErrorKind};
use crate::frame::{encode_frame, frame_bytes};
use crate::log::deferred_batches::Deferred;
use crate::newest::Newest;
use crate::position::LogPosition;
use crate::recovery::{RecoverFrom, Recovery, verify};
use crate::segment::{
    SEGMENT_HEADER_BYTES, Segment, list, publish, remove, segment_header, segment_path, sync_dir,
};
use crate::vfs::{Vfs, VfsFile};

/// The maximum size of a batch on disk: its records, plus 8 bytes per record, plus 37 bytes.
pub const BATCH_BYTES_MAX: u64 = 64 * 1024 * 1024;

// The maximum buffer size kept between batches. A larger buffer is freed after use.
const BUFFER_KEPT_BYTES: usize = 1024 * 1024;

/// The log of one store: batches of opaque records in the files of one directory, with checkpoints
/// that allow old batches to be pruned.
///
/// Batches are atomic, and every batch that [`sync`](Self::sync) has confirmed is recovered. Only
/// one process may use a directory at a time; [`DataDir`](crate::DataDir) enforces this.
///
/// A failed write or sync *poisons* the log. It then refuses writes until [`reopen`](Self::reopen)
/// has truncated it after the last durable batch.
///
/// Every method blocks on the file system. No work runs in the background.
#[derive(Debug)]
pub struct Log<V: Vfs> {
    vfs: V,
    dir: PathBuf,
    id: [u8; 16],
    // The checksum seed, derived from the id.
    seed: u32,
    options: LogOptions,
    // Invariant: sorted by sequence number, and `first` never decreases. Appends go to the last segment.
    segments: Vec<Segment>,
    newest: Newest,
    // `None`: see `close_file`.
    file: Option<V::File>,
    len_bytes: u64,
    // The offset at which batch `durable` ends in the last segment.
    durable_bytes: u64,
    end: u64,
    durable: u64,
    // `None`: all acknowledged batches are durable.
    deferred: Option<Deferred>,
    deferral: Deferral,
    poisoned: bool,
    // Whether the next batch begins a new segment, whatever its size.
    is_segment_ended: bool,
    // Whether pruned files move into the recent history.
    keeps_recent: bool,
    buffer: Vec<u8>,
    repairs: Vec<Repair>,
}

/// How a [`Log`] lays out its files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOptions {
    /// The maximum size of a segment file. A batch that does not fit starts a new segment, and an
    /// oversized batch gets a segment of its own.
    pub segment_bytes_max: u64,
}

impl Default for LogOptions {
    /// Uses segments of 16 MiB.
    fn default() -> Self {
        Self {
            segment_bytes_max: 16 * 1024 * 1024,
        }
    }
}

impl<V: Vfs> Log<V> {
    /// Appends one batch and returns its position. It is durable once [`sync`](Self::sync) confirms it. An empty batch writes
    /// nothing. Costs one write call and one copy into a buffer.
    ///
    /// # Errors
    /// `TooLarge` changes nothing. Any other error poisons the log. Another process that opens the
    /// directory may or may not find the batch; [`reopen`](Self::reopen) discards it.
    pub fn append<R: AsRef<[u8]>>(&mut self, records: &[R]) -> Result<LogPosition, StorageError> {
        self.check_poison()?;
        if records.is_empty() {
            return Ok(LogPosition(self.end));
        }
        let bytes = frame_bytes(records);
        if bytes > BATCH_BYTES_MAX {
            let kind = StorageErrorKind::TooLarge {
                bytes,
                limit: BATCH_BYTES_MAX,
            };
            return Err(StorageError::new(kind, &self.dir, "a batch of records is"));
        }
        let is_ended = std::mem::take(&mut self.is_segment_ended);
        if self.len_bytes > SEGMENT_HEADER_BYTES
            && (is_ended || self.len_bytes + bytes > self.options.segment_bytes_max)
        {
            self.rotate()?;
        }
        let mut file = self.take_file()?;
        let number = self.end + 1;
        encode_frame(
            &mut self.buffer,
            self.seed,
            number,
            self.durable,
            records,
            bytes,
        );
        let written = file.append(&self.buffer);
        self.file = Some(file);
        if self.buffer.capacity() > BUFFER_KEPT_BYTES {
            self.buffer = Vec::new();
        }
        if written.is_err() && self.deferred.is_some() {
            // Sync the deferred batches now: the disk may stay full beyond their deadline.
            self.sync()?;
        }
        written.map_err(|error| self.poison("append to", error))?;
        self.len_bytes += bytes;
        self.end = number;
        Ok(LogPosition(number))
    }

    /// Makes all batches durable, and returns the position of the last batch. Costs nothing if all batches are already
    /// durable.
    ///
    /// # Errors
    /// Any error poisons the log. Batches appended since the last successful sync may or may not be durable.
    pub fn sync(&mut self) -> Result<LogPosition, StorageError> {
        self.check_poison()?;
        if self.durable < self.end {
            self.sync_file()?;
            let sequence = self.last().sequence;
            let marked = self.newest.synced(&self.vfs, &self.dir, sequence);
            self.poisoned = marked.is_err();
            marked?;
            self.durable = self.end;
            self.durable_bytes = self.len_bytes;
            self.deferred = None;
            if self.deferral.is_in_doubt {
                // A leftover marker is harmless, and the next sync retries its removal.
                let _ = self.deferral.clear(&self.vfs, &self.dir);
            }
        }
        Ok(LogPosition(self.durable))
    }

    /// Closes the log's file until the next batch, if all batches are durable.
    pub fn close_file(&mut self) {
        if self.durable == self.end {
            self.file = None;
            self.buffer = Vec::new();
        }
    }

    /// Checks that the current log file still exists under its name, with all its durable data. Writes and syncs to a deleted
    /// file still succeed, but the data is lost. Costs one lookup by name.
    ///
    /// # Errors
    /// `Missing` if the file or its directory was deleted or moved away, `Corrupt` if a shorter file has replaced it.
    /// Any error poisons the log.
    pub fn check_file(&mut self) -> Result<(), StorageError> {
        self.check_poison()?;
        let found = self.find_file();
        self.poisoned = found.is_err();
        found
    }

    /// Checks that all files of the log still exist. Costs one lookup per file.
    ///
    /// # Errors
    /// Fails like [`check_file`](Self::check_file).
    pub fn check_files(&mut self) -> Result<(), StorageError> {
        self.check_poison()?;
        let found = self.find_files();
        self.poisoned = found.is_err();
        found
    }

    /// Makes a poisoned log writable again. Permanently truncates the log after its last durable batch, and continues
    /// in a new file, or in the last file if that file contains no batch. Returns the position of the last durable
    /// batch. A healthy log is only synced.
    ///
    /// Files that were being written when the log failed are removed. If such a file is a checkpoint, its writer fails,
    /// and the previous checkpoint remains.
    ///
    /// # Errors
    /// Any file system error. The log then stays poisoned, and the call may be retried.
    pub fn reopen(&mut self) -> Result<LogPosition, StorageError> {
        if !self.poisoned {
            return self.sync();
        }
        // The directory may now contain a backup that was just restored.
        self.find_files()?;
        let listing = list(&self.vfs, &self.dir)?;
        if !listing.temporary.is_empty() {
            // Delete temporary files first, because the failure may have been a lack of space.
            for name in &listing.temporary {
                remove(&self.vfs, &self.dir.join(name))?;
            }
            sync_dir(&self.vfs, &self.dir)?;
        }
        let last = self.last();
        let path = segment_path(&self.dir, last.sequence);
        let mut old = self
            .vfs
            .open(&path)
            .map_err(|error| StorageError::io("open", &path, error))?;
        let kept_bytes = self
            .deferred
            .map_or(self.durable_bytes, |last| last.end_bytes);
        cut_file::<V>(&mut old, &path, kept_bytes)?;
        let mut newest = last.sequence;
        for sequence in listing.segments {
            newest = newest.max(sequence);
            if sequence > last.sequence {
                // This segment was created but never used, because the directory could not be synced.
                remove(&self.vfs, &segment_path(&self.dir, sequence))?;
            }
        }
        if let Some(deferred) = self.deferred {
            self.rewrite_deferred(deferred, newest + 1)?;
        } else if self.durable_bytes == SEGMENT_HEADER_BYTES && newest == last.sequence {
            // On a full disk, a new file for each attempt would use up the remaining space.
            self.file = Some(old);
            self.len_bytes = SEGMENT_HEADER_BYTES;
            self.newest.begun(&self.vfs, &self.dir, newest)?;
        } else {
            self.begin_segment(newest + 1, self.durable)?;
        }
        self.end = self.durable;
        self.poisoned = false;
        Ok(LogPosition(self.durable))
    }

    /// Reads the log back: the chunks of a checkpoint, then every durable batch after it. Batches appended after this call
    /// are not included.
    ///
    /// Cost: the checkpoint is read twice, the first time to verify it.
    ///
    /// # Errors
    /// `Corrupt` if no valid checkpoint is left from which the log continues; any file system error.
    pub fn recover(&self, from: RecoverFrom) -> Result<Recovery<V>, StorageError> {
        Recovery::new(
            &self.vfs,
            &self.dir,
            &self.id,
            &self.segments,
            self.deferred.map_or(self.durable, |last| last.batch),
            from,
        )
    }

    /// Reads every file of the log completely, including parts that recovery does not need. Returns one error for each
    /// damaged file.
    ///
    /// # Errors
    /// Any file system error.
    pub fn verify(&self) -> Result<Vec<StorageError>, StorageError> {
        verify(&self.vfs, &self.dir, &self.id, &self.segments, self.durable)
    }

    /// Begins a checkpoint of the state after `covers`. The writer is independent of the log, which may be appended to
    /// meanwhile. Only one checkpoint may be written at a time.
    ///
    /// # Errors
    /// `NotDurable` if `covers` was not synced; any file system error. The log is not poisoned.
    pub fn checkpoint(&self, covers: LogPosition) -> Result<CheckpointWriter<V>, StorageError> {
        if covers.0 > self.durable {
            let kind = StorageErrorKind::NotDurable {
                asked: covers.0,
                durable: self.durable,
            };
            return Err(StorageError::new(kind, &self.dir, ""));
        }
        CheckpointWriter::new(&self.vfs, &self.dir, &self.id, covers)
    }

    /// Like [`checkpoint`](Self::checkpoint). Once the new checkpoint is on disk, the writer deletes the earlier ones
    /// whose first chunk passes the test, even if history is kept. The oldest checkpoint stays if the log begins there.
    ///
    /// # Errors
    /// Fails like `checkpoint`.
    pub fn checkpoint_replacing(
        &self,
        covers: LogPosition,
        test: impl Fn(&[u8]) -> bool,
    ) -> Result<CheckpointWriter<V>, StorageError> {
        let has_start = self
            .segments
            .first()
            .is_none_or(|segment| segment.first == 1);
        let base = self.checkpoints()?.first().copied().filter(|_| !has_start);
        let mut replaced = self.checkpoints_where(test)?;
        replaced.retain(|own| Some(*own) != base && *own < covers);
        Ok(self.checkpoint(covers)?.replacing(replaced))
    }

    /// Makes the next batch begin a new segment. Segments are pruned whole, and [`RecoverFrom::Oldest`] reads all
    /// batches while the first segment is kept. So call this when a checkpoint covers all batches so far.
    pub fn end_segment(&mut self) {
        self.is_segment_ended = true;
    }

    /// Returns the last batch that is known to be on disk.
    pub fn durable(&self) -> LogPosition {
        LogPosition(self.durable)
    }

    /// Returns the last batch that was appended.
    pub fn end(&self) -> LogPosition {
        LogPosition(self.end)
    }

    /// Returns whether a failed write or sync keeps the log from being written.
    pub fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    /// Returns the id that the log was created with.
    pub fn id(&self) -> [u8; 16] {
        self.id
    }

    /// Returns the path of the log's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the repairs that [`open`](Self::open) made.
    pub fn repairs(&self) -> &[Repair] {
        &self.repairs
    }

    /// Returns the positions that checkpoints cover, ascending. The checkpoints are not read or verified.
    ///
    /// # Errors
    /// Any file system error.
    pub fn checkpoints(&self) -> Result<Vec<LogPosition>, StorageError> {
        Ok(list(&self.vfs, &self.dir)?
            .checkpoints
            .into_iter()
            .map(LogPosition)
            .collect())
    }

    /// Returns the last of [`checkpoints`](Self::checkpoints) whose first chunk passes the test. The test gets an empty
    /// chunk for a checkpoint whose beginning is damaged.
    ///
    /// # Errors
    /// Any file system error.
    pub fn last_checkpoint(
        &self,
        test: impl Fn(&[u8]) -> bool,
    ) -> Result<Option<LogPosition>, StorageError> {
        Ok(self.checkpoints_where(test)?.pop())
    }

    /// Like [`last_checkpoint`](Self::last_checkpoint), but returns all positions, ascending.
    fn checkpoints_where(
        &self,
        test: impl Fn(&[u8]) -> bool,
    ) -> Result<Vec<LogPosition>, StorageError> {
        let mut found = Vec::new();
        for covers in self.checkpoints()? {
            let reader = CheckpointReader::open(&self.vfs, &self.dir, &self.id, covers.0);
            let passes = match reader
                .and_then(|mut reader| reader.advance().map(|_| test(reader.chunk())))
            {
                // A new checkpoint may have replaced this one since the listing.
                Err(error) if error.kind() == StorageErrorKind::Missing => false,
                Err(error) if error.is_damage() => test(&[]),
                passes => passes?,
            };
            found.extend(passes.then_some(covers));
        }
        Ok(found)
    }

    /// Opens the file again if it is closed. The caller puts it back.
    fn take_file(&mut self) -> Result<V::File, StorageError> {
        if let Some(file) = self.file.take() {
            return Ok(file);
        }
        let path = segment_path(&self.dir, self.last().sequence);
        let opened = self.vfs.open(&path).and_then(|mut file| {
            if file.len_bytes()? != self.len_bytes {
                return Err(io::Error::other("another program has changed it"));
            }
            Ok(file)
        });
        opened.map_err(|error| self.poison("continue in", error))
    }

    fn sync_file(&mut self) -> Result<(), StorageError> {
        let file = self.take_file()?;
        let synced = self.file.insert(file).sync();
        synced.map_err(|error| self.poison("sync", error))
    }

    fn rotate(&mut self) -> Result<(), StorageError> {
        // Sync first, because the new file's header declares that all earlier batches are on disk.
        self.sync()?;
        let next = self.last().sequence + 1;
        let begun = self.begin_segment(next, self.end);
        self.poisoned = begun.is_err();
        begun
    }

    fn begin_segment(&mut self, sequence: u64, durable: u64) -> Result<(), StorageError> {
        let segment = Segment {
            sequence,
            first: durable + 1,
            durable,
        };
        let path = segment_path(&self.dir, sequence);
        self.file = Some(publish(
            &self.vfs,
            &path,
            &segment_header(&self.id, &segment),
        )?);
        self.segments.push(segment);
        self.len_bytes = SEGMENT_HEADER_BYTES;
        self.durable_bytes = SEGMENT_HEADER_BYTES;
        self.newest.begun(&self.vfs, &self.dir, sequence)
    }

    fn last(&self) -> Segment {
        self.segments.last().copied().unwrap_or(Segment {
            sequence: 0,
            first: 1,
            durable: 0,
        })
    }

    fn find_files(&self) -> Result<(), StorageError> {
        let mut segments = self.segments.iter();
        segments.try_for_each(|segment| self.len_bytes_of(segment.sequence).map(drop))?;
        self.find_file()
    }

    fn len_bytes_of(&self, sequence: u64) -> Result<u64, StorageError> {
        let path = segment_path(&self.dir, sequence);
        let found = self.vfs.len_bytes_of(&path);
        found.map_err(|error| StorageError::io("continue in", &path, error))
    }

    fn find_file(&self) -> Result<(), StorageError> {
        let sequence = self.last().sequence;
        let (path, len_bytes) = (
            segment_path(&self.dir, sequence),
            self.len_bytes_of(sequence)?,
        );
        if len_bytes < self.durable_bytes {
            let detail = "it was truncated or replaced while it was being written";
            return Err(StorageError::corrupt(&path, len_bytes, detail));
        }
        Ok(())
    }

    fn check_poison(&self) -> Result<(), StorageError> {
        if self.poisoned {
            return Err(StorageError::new(StorageErrorKind::Poisoned, &self.dir, ""));
        }
        Ok(())
    }

    fn poison(&mut self, action: &'static str, error: io::Error) -> StorageError {
        self.poisoned = true;
        if self.deferred.is_some() {
            self.deferral.doubt(&self.vfs, &self.dir);
        }
        StorageError::io(
            action,
            &segment_path(&self.dir, self.last().sequence),
            error,
        )
    }
}

pub(crate) fn cut_file<V: Vfs>(
    file: &mut V::File,
    path: &Path,
    len_bytes: u64,
) -> Result<(), StorageError> {
    file.truncate(len_bytes)
        .map_err(|error| StorageError::io("truncate", path, error))?;
    file.sync()
        .map_err(|error| StorageError::io("sync", path, error))
}

/// Creates a directory if it is missing, and makes its entry durable. Returns `false` if the file system cannot sync
/// directories. An existing directory is synced too, because an earlier attempt may have failed before the sync.
pub(crate) fn make_dir<V: Vfs>(vfs: &V, dir: &Path) -> Result<bool, StorageError> {
    match vfs.create_dir(dir) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            Err(StorageError::io("create", dir, error))
        }
        _ => sync_dir(vfs, dir.parent().unwrap_or(Path::new(""))),
    }
}
