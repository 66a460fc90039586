//! Opening a log: separates durable data, possibly unsynced data and torn writes.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use super::{Deferred, Log, LogOptions, cut_file, make_dir};
#[cfg(doc)]
use crate::LooseTail;
use crate::checkpoint;
use crate::deferral::Deferral;
use crate::error::{StorageError, StorageErrorKind};
use crate::loose_tail;
use crate::newest::{self, Newest};
use crate::reader::{Found, SegmentReader};
use crate::salvage::{self, Salvaged, finish_healing};
use crate::segment::{
    Listing, Publisher, SEGMENT_HEADER_BYTES, Segment, list, publish, read_segment_header, remove,
    seed, segment_header, segment_path, sync_dir,
};
use crate::vfs::Vfs;

/// A last segment of at most this size is copied into the new file entirely. Otherwise each start
/// would leave one more small file.
const JOINED_BYTES_MAX: u64 = 256 << 10;

/// A repair that was made while opening a log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Repair {
    /// The last write did not finish, and had not been confirmed. The partial data was truncated.
    TornTail {
        /// The truncated file.
        path: PathBuf,
        /// The new length of the file.
        offset: u64,
        /// The number of bytes removed.
        bytes: u64,
    },
    /// An unfinished temporary file was removed.
    Leftover {
        /// The removed file.
        path: PathBuf,
    },
    /// A damaged file was replaced by a new log of its readable parts. The damaged file is kept.
    Replaced {
        /// The original path.
        path: PathBuf,
        /// The path under which the file is now kept.
        kept: PathBuf,
    },
}

impl<V: Vfs> Log<V> {
    /// Opens the log in `dir`, or creates a log if none exists. `id` identifies a new log, and is ignored for an
    /// existing log. The id should be random, because it prevents files of different logs from being mixed.
    ///
    /// Files and directory are synced before this returns. Data that may not have reached the disk is written again to
    /// a new file, so the whole log is durable afterwards. A torn write is truncated and listed in
    /// [`repairs`](Self::repairs).
    ///
    /// Cost: reads the header of each segment file and the entire last segment.
    ///
    /// # Errors
    /// `Corrupt` if the log is damaged ([`cut_tail`](Self::cut_tail) may help then), `VersionTooNew`, or any file system
    /// error. A second attempt begins afresh.
    pub fn open(
        vfs: V,
        dir: impl Into<PathBuf>,
        id: [u8; 16],
        options: LogOptions,
    ) -> Result<Self, StorageError> {
        let (log, full) = Self::open_even_if_full(vfs, dir.into(), id, options)?;
        full.map_or(Ok(log), Err)
    }

    /// Like [`open`](Self::open). If a full disk makes the log read-only, returns the poisoned log together with the
    /// error.
    pub(crate) fn open_even_if_full(
        vfs: V,
        dir: PathBuf,
        id: [u8; 16],
        options: LogOptions,
    ) -> Result<(Self, Option<StorageError>), StorageError> {
        make_dir(&vfs, &dir)?;
        let mut repairs = finish_healing(&vfs, &dir)?;
        let listing = list(&vfs, &dir)?;
        for name in &listing.temporary {
            let path = dir.join(name);
            remove(&vfs, &path)?;
            repairs.push(Repair::Leftover { path });
        }
        if listing.segments.is_empty() {
            return Ok((Self::begin(vfs, dir, id, options, &listing, repairs)?, None));
        }
        Self::resume(vfs, dir, options, &listing, repairs)
    }

    /// Passes the readable parts of a damaged log to the callback: the newest checkpoint that is at
    /// least partly readable, then the records of all segments. Changes nothing, and reads each
    /// file into memory.
    ///
    /// # Errors
    /// Any file system error. Corruption is not an error here.
    pub fn salvage(
        vfs: &V,
        dir: &Path,
        take: impl FnMut(Salvaged<'_>),
    ) -> Result<(), StorageError> {
        salvage::salvage(vfs, dir, take)
    }

    /// Removes the bytes after the last readable batch of a log that does not open, if nothing shows that they were
    /// confirmed; see [`LooseTail`]. Returns the path of the file in which the removed bytes are saved, or `None` if
    /// there is no such tail.
    ///
    /// # Errors
    /// Any file system error. The log is then unchanged.
    pub fn cut_tail(vfs: &V, dir: &Path) -> Result<Option<PathBuf>, StorageError> {
        loose_tail::cut(vfs, dir)
    }

    /// Writes these batches as a new log, which replaces the damaged log when it is next opened. The damaged files are kept
    /// under other names. The replacement is atomic: a failure leaves either the old log or the new one.
    ///
    /// # Errors
    /// Any file system error.
    pub fn begin_anew(
        vfs: &V,
        dir: &Path,
        id: &[u8; 16],
        batches: impl IntoIterator<Item = Vec<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        salvage::begin_anew(vfs, dir, id, batches)
    }

    fn begin(
        vfs: V,
        dir: PathBuf,
        id: [u8; 16],
        options: LogOptions,
        listing: &Listing,
        repairs: Vec<Repair>,
    ) -> Result<Self, StorageError> {
        if !listing.checkpoints.is_empty() {
            return Err(StorageError::corrupt(
                &dir,
                0,
                "it has checkpoints but no log",
            ));
        }
        let segment = Segment {
            sequence: 1,
            first: 1,
            durable: 0,
        };
        newest::forget(&vfs, &dir, listing)?;
        let file = publish(&vfs, &segment_path(&dir, 1), &segment_header(&id, &segment))?;
        let mut newest = Newest::default();
        newest.begun(&vfs, &dir, 1)?;
        let deferral = Deferral::found(&vfs, listing);
        Ok(Self {
            vfs,
            dir,
            id,
            seed: seed(&id),
            options,
            segments: vec![segment],
            newest,
            file: Some(file),
            keeps_recent: false,
            len_bytes: SEGMENT_HEADER_BYTES,
            durable_bytes: SEGMENT_HEADER_BYTES,
            end: 0,
            durable: 0,
            deferred: None,
            deferral,
            poisoned: false,
            is_segment_ended: false,
            buffer: Vec::new(),
            repairs,
        })
    }

    fn resume(
        vfs: V,
        dir: PathBuf,
        options: LogOptions,
        listing: &Listing,
        mut repairs: Vec<Repair>,
    ) -> Result<(Self, Option<StorageError>), StorageError> {
        let (id, segments) = read_headers(&vfs, &dir, &listing.segments)?;
        let last = segments.last().copied().unwrap_or(Segment {
            sequence: 0,
            first: 1,
            durable: 0,
        });
        let path = segment_path(&dir, last.sequence);
        let mut tail = Tail::read(&vfs, &path, &id, &last)?;
        if let Some(covers) = listing
            .checkpoints
            .last()
            .filter(|covers| **covers > tail.end)
        {
            let path = checkpoint::path(&dir, *covers);
            return Err(StorageError::corrupt(
                &path,
                0,
                "this checkpoint is ahead of the end of the log",
            ));
        }
        tail.reader.sync(&path)?;
        sync_dir(&vfs, &dir)?;
        let newest = Newest::open(&vfs, &dir, listing)?;
        let deferral = Deferral::found(&vfs, listing);
        let is_sure = tail.unsure.is_empty() && tail.end_bytes == tail.reader.len_bytes();
        let rewritten = (!is_sure).then(|| tail.rewrite(&vfs, &dir, &id, last));
        repairs.extend(tail.torn(&path));
        let mut log = Self {
            vfs,
            dir,
            id,
            seed: seed(&id),
            options,
            segments,
            newest,
            file: Some(tail.reader.into_file()),
            keeps_recent: false,
            len_bytes: tail.end_bytes,
            durable_bytes: tail.end_bytes,
            end: tail.end,
            durable: tail.end,
            deferred: None,
            deferral,
            poisoned: false,
            is_segment_ended: false,
            buffer: Vec::new(),
            repairs,
        };
        match rewritten {
            None => {}
            Some(Ok(rewritten)) => log.go_on_in(rewritten, &path)?,
            Some(Err(error)) if error.kind() == StorageErrorKind::Full => {
                log.leave_to_reopen(tail.unsure.front());
                return Ok((log, Some(error)));
            }
            Some(Err(error)) => return Err(error),
        }
        let sequence = log.last().sequence;
        log.newest.begun(&log.vfs, &log.dir, sequence)?;
        Ok((log, None))
    }

    fn go_on_in(&mut self, next: Rewritten<V::File>, old_path: &Path) -> Result<(), StorageError> {
        // The new segment's `first` already supersedes these batches. Truncating only frees space.
        let mut old = self.take_file()?;
        self.file = Some(next.file);
        if next.cut == SEGMENT_HEADER_BYTES {
            drop(old);
            remove(&self.vfs, old_path)?;
            self.segments.pop();
        } else {
            cut_file::<V>(&mut old, old_path, next.cut)?;
        }
        self.segments.push(next.segment);
        self.len_bytes -= next.cut - SEGMENT_HEADER_BYTES;
        self.durable_bytes = self.len_bytes;
        Ok(())
    }

    /// Poisons the log, so that [`reopen`](Self::reopen) rewrites the batches from `unsure` on.
    fn leave_to_reopen(&mut self, unsure: Option<&Unsure>) {
        self.poisoned = true;
        if let Some(unsure) = unsure {
            self.deferred = Some(Deferred {
                batch: self.end,
                end_bytes: self.len_bytes,
            });
            self.durable = unsure.number - 1;
            self.durable_bytes = unsure.offset;
        }
    }
}

/// A new segment that contains a copy of the end of the previous segment.
struct Rewritten<F> {
    segment: Segment,
    file: F,
    /// The offset in the old file at which the copy begins.
    cut: u64,
}

/// The last segment as it was found.
pub(crate) struct Tail<V: Vfs> {
    reader: SegmentReader<V>,
    /// The last complete batch.
    pub(crate) end: u64,
    end_bytes: u64,
    // The batches that are not known to be on disk.
    unsure: VecDeque<Unsure>,
}

struct Unsure {
    number: u64,
    offset: u64,
}

impl<V: Vfs> Tail<V> {
    /// Copies the batches that no later batch confirms into a new file. After a failed sync, a page can be readable without
    /// being on disk, and another sync does not write it.
    fn rewrite(
        &mut self,
        vfs: &V,
        dir: &Path,
        id: &[u8; 16],
        last: Segment,
    ) -> Result<Rewritten<V::File>, StorageError> {
        let (cut, first) = match self.unsure.front() {
            _ if self.end_bytes <= JOINED_BYTES_MAX => (SEGMENT_HEADER_BYTES, last.first),
            Some(unsure) => (unsure.offset, unsure.number),
            None => (self.end_bytes, self.end + 1),
        };
        let segment = Segment {
            sequence: last.sequence + 1,
            first,
            durable: self.end,
        };
        let mut publisher = Publisher::create(vfs, &segment_path(dir, segment.sequence))?;
        publisher.append(&segment_header(id, &segment))?;
        self.reader
            .copy(cut, self.end_bytes, |bytes| publisher.append(bytes))?;
        let file = publisher.finish()?;
        Ok(Rewritten { segment, file, cut })
    }

    /// Returns the repair for a torn write, if there is one.
    pub(crate) fn torn(&self, path: &Path) -> Option<Repair> {
        let bytes = self.reader.len_bytes() - self.end_bytes;
        (bytes > 0).then(|| Repair::TornTail {
            path: path.to_path_buf(),
            offset: self.end_bytes,
            bytes,
        })
    }

    pub(crate) fn read(
        vfs: &V,
        path: &Path,
        id: &[u8; 16],
        segment: &Segment,
    ) -> Result<Self, StorageError> {
        let mut reader = SegmentReader::open(vfs, path.to_path_buf(), seed(id), segment.first)?;
        let mut unsure = VecDeque::new();
        let mut durable = segment.durable;
        loop {
            let offset = reader.offset();
            let Found::Frame(header) = reader.next()? else {
                break;
            };
            durable = durable.max(header.durable);
            unsure.push_back(Unsure {
                number: header.number,
                offset,
            });
            while unsure
                .front()
                .is_some_and(|unsure| unsure.number <= durable)
            {
                unsure.pop_front();
            }
        }
        let (end, end_bytes) = (reader.expected() - 1, reader.offset());
        if end < durable {
            return Err(reader.corrupt(end_bytes, "batches that were on disk are missing"));
        }
        Ok(Self {
            reader,
            end,
            end_bytes,
            unsure,
        })
    }
}

fn read_headers<V: Vfs>(
    vfs: &V,
    dir: &Path,
    sequences: &[u64],
) -> Result<([u8; 16], Vec<Segment>), StorageError> {
    let mut log_id = None;
    let mut segments: Vec<Segment> = Vec::with_capacity(sequences.len());
    for sequence in sequences {
        let (id, segment) = read_segment_header(vfs, dir, *sequence)?;
        let mixed = *log_id.get_or_insert(id) != id;
        if mixed
            || segments
                .last()
                .is_some_and(|last| last.first > segment.first)
        {
            let path = segment_path(dir, *sequence);
            return Err(StorageError::corrupt(
                &path,
                16,
                "it does not belong to this log",
            ));
        }
        segments.push(segment);
    }
    Ok((log_id.unwrap_or_default(), segments))
}
