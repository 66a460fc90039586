//! Reads a log while it is being written, including the files that pruning has moved into the
//! directories `history` and `recent`.
//!
//! Moved log files keep their names. A moved blob is renamed to `HASH.MS`, where `MS` is the time of its removal.

#![expect(
    clippy::missing_errors_doc,
    reason = "the type says it for all methods"
)]

pub(crate) mod recent;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use dhlrs_blob::BlobHash;

use crate::blobs::files;
use crate::checkpoint::CheckpointReader;
use crate::copies::{CopiedSpan, Copies};
use crate::error::{StorageError, StorageErrorKind};
use crate::file_names::BLOBS;
use crate::log::make_dir;
use crate::position::LogPosition;
use crate::reader::{Found, SegmentReader};
use crate::recovery::Recovered;
use crate::segment::{
    Listing, Segment, checkpoint_path, list, read_segment_header, remove, seed, segment_path,
    sync_dir, times_path,
};
use crate::times;
use crate::vfs::Vfs;

/// The folder of the history that a user has asked for. The default retention deletes nothing in it.
pub(crate) const HISTORY: &str = "history";
/// The folder of the history that is kept by default.
pub(crate) const RECENT: &str = "recent";
pub(crate) const KEPT_FOLDERS: [&str; 2] = [RECENT, HISTORY];

/// Moves a file of the store in `dir` into a folder, with this suffix. Without a folder, deletes the file.
pub(crate) fn retire<V: Vfs>(
    vfs: &V,
    dir: &Path,
    file: &Path,
    folder: Option<&str>,
    suffix: &str,
) -> Result<(), StorageError> {
    let Some(folder) = folder else {
        return remove(vfs, file);
    };
    let (history, mut name) = (
        dir.join(folder),
        file.file_name().unwrap_or_default().to_owned(),
    );
    name.push(suffix);
    make_dir(vfs, &history)?;
    vfs.rename(file, &history.join(name))
        .map_err(|error| StorageError::io("keep", file, error))?;
    sync_dir(vfs, &history).map(drop)
}

/// The log of a store, with any kept history. This handle does not lock the data directory.
#[derive(Clone, Debug)]
pub struct KeptHistory<V> {
    vfs: V,
    dir: PathBuf,
}

impl<V: Vfs> KeptHistory<V> {
    /// `dir` is the directory of the store.
    pub const fn new(vfs: V, dir: PathBuf) -> Self {
        Self { vfs, dir }
    }

    /// Whether history is being kept, or an earlier process has left a history.
    pub fn is_kept(&self) -> bool {
        let has_files =
            |folder| files(&self.vfs, &self.dir.join(folder)).is_ok_and(|files| !files.is_empty());
        self.vfs.keeps_history() || KEPT_FOLDERS.into_iter().any(has_files)
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    pub const fn vfs(&self) -> &V {
        &self.vfs
    }

    /// Lists the files that currently exist.
    pub fn open(&self) -> Result<LogHistory<V>, StorageError> {
        LogHistory::open(self.vfs.clone(), self.dir.clone())
    }
}

/// A listing of a log's current and kept files. A method fails with `Missing` if the writer has deleted a file since
/// the listing.
#[derive(Debug)]
pub struct LogHistory<V> {
    vfs: V,
    dir: PathBuf,
    id: [u8; 16],
    /// The oldest segment of the current log. All earlier segments are in the history.
    oldest_present: u64,
    /// The files of the store's directory and of its history.
    listing: Listing,
}

impl<V: Vfs> LogHistory<V> {
    pub(crate) fn open(vfs: V, dir: PathBuf) -> Result<Self, StorageError> {
        let mut listing = unless_missing(list(&vfs, &dir))?;
        let id = listing
            .segments
            .last()
            .map(|last| read_segment_header(&vfs, &dir, *last))
            .transpose()?
            .map(|(id, _)| id)
            .unwrap_or_default();
        let oldest_present = listing.segments.first().copied().unwrap_or(0);
        // Files only move into the history, so listing the history last misses no file.
        for folder in KEPT_FOLDERS {
            let kept = unless_missing(list(&vfs, &dir.join(folder)))?;
            for (all, more) in [
                (&mut listing.segments, kept.segments),
                (&mut listing.checkpoints, kept.checkpoints),
                (&mut listing.times, kept.times),
            ] {
                all.extend(more);
                all.sort_unstable();
                all.dedup();
            }
        }
        Ok(Self {
            vfs,
            dir,
            id,
            oldest_present,
            listing,
        })
    }

    /// Returns the positions at which reading can begin, ascending: the checkpoints, and the start of the log unless it
    /// has been deleted.
    pub fn beginnings(&self) -> Result<Vec<LogPosition>, StorageError> {
        let has_start = self.has_start()?;
        let readable = self
            .listing
            .checkpoints
            .iter()
            .copied()
            .filter(|covers| self.checkpoint(*covers).is_ok());
        Ok(has_start
            .then_some(0)
            .into_iter()
            .chain(readable)
            .map(LogPosition)
            .collect())
    }

    /// Returns a position at or before the first of [`beginnings`](Self::beginnings), without reading a checkpoint.
    pub fn oldest(&self) -> Result<LogPosition, StorageError> {
        let has_start = self.has_start()?;
        let checkpoint = self.listing.checkpoints.first().filter(|_| !has_start);
        Ok(LogPosition(checkpoint.copied().unwrap_or(0)))
    }

    fn has_start(&self) -> Result<bool, StorageError> {
        let segments = self.segments()?;
        Ok(segments.first().is_some_and(|segment| segment.first == 1))
    }

    /// Passes the checkpoint at `from` and the batches up to `until` to `take`, stopping if `take` returns `false`.
    /// Returns the last position read, which is before `until` if the log ends or the history has a gap.
    pub fn read<E: From<StorageError>>(
        &self,
        from: LogPosition,
        until: LogPosition,
        take: impl FnMut(Recovered<'_>) -> Result<bool, E>,
    ) -> Result<LogPosition, E> {
        self.read_on(from, until, &mut None, take)
    }

    /// Like [`read`](Self::read), but begins after `last`, unless that is `None`. Sets `last` to the number and the end
    /// offset of each batch for which `take` returns `true`.
    pub fn read_on<E: From<StorageError>>(
        &self,
        from: LogPosition,
        until: LogPosition,
        last: &mut Option<(u64, u64)>,
        mut take: impl FnMut(Recovered<'_>) -> Result<bool, E>,
    ) -> Result<LogPosition, E> {
        if from != LogPosition::START && last.is_none() {
            let mut checkpoint = self.checkpoint(from.0)?;
            while checkpoint.advance()? {
                if !take(Recovered::Chunk(checkpoint.chunk()))? {
                    return Ok(from);
                }
            }
        }
        let segments = self.segments()?;
        let mut position = last.map_or(from, |(batch, _)| LogPosition(batch));
        let ends = segments
            .iter()
            .skip(1)
            .map(|next| next.first - 1)
            .chain([u64::MAX]);
        for (segment, end) in segments.iter().zip(ends.map(|end| end.min(until.0))) {
            if end <= position.0 {
                continue;
            }
            if segment.first > position.0 + 1 {
                match segment.sequence > self.oldest_present {
                    true => {
                        return Err(StorageError::corrupt(
                            &segment_path(&self.dir, segment.sequence),
                            0,
                            "the batches before it are missing",
                        )
                        .into());
                    }
                    false => break,
                }
            }
            let mut reader = self.segment_reader(segment)?;
            if let Some((batch, offset)) = last.filter(|(batch, _)| segment.first <= *batch) {
                reader.seek(offset, batch + 1);
            }
            while reader.expected() <= end
                && let Found::Frame(header) = reader.next()?
            {
                if header.number > position.0 {
                    position = LogPosition(header.number);
                    if !take(Recovered::Batch {
                        position,
                        records: reader.records(&header),
                    })? {
                        return Ok(position);
                    }
                    *last = Some((header.number, reader.offset()));
                }
            }
        }
        Ok(position)
    }

    /// Returns the times in ms since 1970 that 0.1 has stored for the batches from `from` up to `until`.
    pub fn times(
        &self,
        from: LogPosition,
        until: LogPosition,
    ) -> Result<BTreeMap<LogPosition, u64>, StorageError> {
        let mut found = BTreeMap::new();
        let firsts = &self.listing.times[times::before(&self.listing.times, from.0).len()..];
        for first in firsts.iter().take_while(|first| **first <= until.0) {
            self.at_either(|dir| {
                let path = times_path(dir, *first);
                let read = self.vfs.open_to_read(&path).and_then(|mut file| {
                    times::read(&mut file, seed(&self.id), |batch, wall_ms| {
                        if (from.0..=until.0).contains(&batch) {
                            found.insert(LogPosition(batch), wall_ms);
                        }
                    })
                });
                read.map_err(|error| StorageError::io("read", &path, error))
            })?;
        }
        Ok(found)
    }

    /// Returns the path of each complete blob.
    pub fn blobs(&self) -> Result<BTreeMap<BlobHash, PathBuf>, StorageError> {
        let present = files(&self.vfs, &self.dir.join(BLOBS))?.into_iter();
        let all = present
            .filter(|path| path.extension().is_none())
            .chain(self.kept_files()?);
        Ok(all
            .filter_map(|path| Some((path.file_stem()?.to_str()?.parse().ok()?, path)))
            .collect())
    }

    /// Returns the total size of the kept files.
    pub fn kept_bytes(&self) -> Result<u64, StorageError> {
        let mut all = self.kept_files()?;
        for span in self.copies().list()? {
            all.extend(files(&self.vfs, &span.dir)?);
        }
        Ok(self.bytes_of(&all))
    }

    /// Whether `history` has files, which only [`trim`](Self::trim) deletes.
    pub fn has_requested_history(&self) -> Result<bool, StorageError> {
        let has_span = self.copies().list()?.iter().any(CopiedSpan::is_retained);
        Ok(has_span || !files(&self.vfs, &self.dir.join(HISTORY))?.is_empty())
    }

    fn copies(&self) -> Copies<V> {
        Copies::new(self.vfs.clone(), self.dir.clone())
    }

    fn bytes_of<'a>(&self, paths: impl IntoIterator<Item = &'a PathBuf>) -> u64 {
        let sizes = paths.into_iter().map(|path| self.vfs.len_bytes_of(path));
        sizes.flatten().sum()
    }

    /// Deletes the kept files that are not needed to restore any state since the given time.
    pub fn trim(&self, since_ms: u64) -> Result<(), StorageError> {
        let mut copied = self.copies().list()?;
        copied.retain(|span| span.written_ms < since_ms);
        for span in copied {
            self.copies().remove(&span.dir)?;
        }
        let is_old = |path: &Path| self.vfs.written_ms(path).is_some_and(|ms| ms < since_ms);
        let is_base = |covers: &&u64| {
            self.checkpoint_ms(**covers).is_some_and(|ms| ms < since_ms)
                && self.checkpoint(**covers).is_ok()
        };
        let nowhere = Path::new("");
        let base = self
            .listing
            .checkpoints
            .iter()
            .rfind(is_base)
            .copied()
            .unwrap_or(0);
        let unneeded_times = times::before(&self.listing.times, base);
        let segments = self.segments()?;
        let first_needed = segments
            .iter()
            .rposition(|segment| segment.first <= base + 1)
            .unwrap_or(0);
        let needed: BTreeSet<PathBuf> = segments[first_needed..]
            .iter()
            .map(|segment| segment_path(nowhere, segment.sequence))
            .chain(
                self.listing.times[unneeded_times.len()..]
                    .iter()
                    .map(|first| times_path(nowhere, *first)),
            )
            .chain([checkpoint_path(nowhere, base)])
            .collect();
        for path in self.kept_files()? {
            let name = Path::new(path.file_name().unwrap_or_default());
            if removed_ms(&path).map_or_else(
                || !needed.contains(name) && is_old(&path) && self.was_listed(&path),
                |ms| ms < since_ms,
            ) {
                remove(&self.vfs, &path)?;
            }
        }
        Ok(())
    }

    /// Returns whether a file in the history belongs to the listing, rather than having been put there by hand.
    fn was_listed(&self, path: &Path) -> bool {
        let number = path
            .file_stem()
            .and_then(|stem| stem.to_str()?.parse().ok());
        let Listing {
            segments,
            checkpoints,
            times,
            ..
        } = &self.listing;
        number.is_some_and(|number| {
            [segments, checkpoints, times]
                .iter()
                .any(|all| all.binary_search(&number).is_ok())
        })
    }

    fn kept_files(&self) -> Result<Vec<PathBuf>, StorageError> {
        let [recent, requested] = KEPT_FOLDERS.map(|own| files(&self.vfs, &self.dir.join(own)));
        Ok([recent?, requested?].concat())
    }

    fn checkpoint_ms(&self, covers: u64) -> Option<u64> {
        let mut dirs = ["", RECENT, HISTORY].into_iter();
        dirs.find_map(|folder| {
            self.vfs
                .written_ms(&checkpoint_path(&self.dir.join(folder), covers))
        })
    }

    /// Returns the segments of this log. The history can also contain segments of a damaged log that this log replaced.
    fn segments(&self) -> Result<Vec<Segment>, StorageError> {
        let mut segments = Vec::new();
        for sequence in &self.listing.segments {
            match self.at_either(|dir| read_segment_header(&self.vfs, dir, *sequence)) {
                Ok((id, segment)) => segments.extend((id == self.id).then_some(segment)),
                Err(error) if error.is_damage() && *sequence < self.oldest_present => {}
                Err(error) => return Err(error),
            }
        }
        Ok(segments)
    }

    fn segment_reader(&self, segment: &Segment) -> Result<SegmentReader<V>, StorageError> {
        self.at_either(|dir| {
            let path = segment_path(dir, segment.sequence);
            SegmentReader::open(&self.vfs, path, seed(&self.id), segment.first)
        })
    }

    fn checkpoint(&self, covers: u64) -> Result<CheckpointReader<V>, StorageError> {
        self.at_either(|dir| CheckpointReader::open(&self.vfs, dir, &self.id, covers))
    }

    fn at_either<T>(
        &self,
        mut open: impl FnMut(&Path) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let first = open(&self.dir);
        KEPT_FOLDERS
            .iter()
            .fold(first, |found, folder| match found {
                Err(error) if error.kind() == StorageErrorKind::Missing => {
                    open(&self.dir.join(folder))
                }
                found => found,
            })
    }
}

/// Returns when a kept blob was removed. `None`: the file is not a blob.
pub(crate) fn removed_ms(file: &Path) -> Option<u64> {
    file.extension()?.to_str()?.parse().ok()
}

pub(crate) fn unless_missing(
    listing: Result<Listing, StorageError>,
) -> Result<Listing, StorageError> {
    match listing {
        Err(error) if error.kind() == StorageErrorKind::Missing => Ok(Listing::default()),
        listing => listing,
    }
}
