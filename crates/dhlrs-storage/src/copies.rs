//! The history that a cluster member has copied from other members.
//!
//! The logs of two members have different ids and batch numbers, so each copied *span* is a log of its own: a checkpoint, and
//! the segments up to the next one. Members name a point of their common history by the number of Raft entries before it.
//!
//! ```text
//! AFTER-UNTIL.gap               the member lacks these entries, and has yet to copy them
//! KEPT/START-UNTIL/…            the files of a span, in one of the folders of kept files
//! KEPT/START-UNTIL/END-MS.span  the span is complete, has the entries before END, and was last written at MS
//! ```

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::blobs::files;
use crate::error::{StorageError, StorageErrorKind};
use crate::history::{HISTORY, KEPT_FOLDERS, KeptHistory, RECENT, unless_missing};
use crate::log::make_dir;
use crate::position::LogPosition;
use crate::segment::{
    checkpoint_path, is_log_file_name, list, publish, read_segment_header, remove, segment_path,
    sync_dir,
};
use crate::vfs::{Vfs, VfsFile};

const GAP_SUFFIX: &str = ".gap";
const SPAN_SUFFIX: &str = ".span";

/// The copied spans of one store. Every call blocks.
#[derive(Clone, Debug)]
pub struct Copies<V> {
    vfs: V,
    dir: PathBuf,
}

/// A complete span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedSpan {
    pub dir: PathBuf,
    /// The entries that follow the checkpoint.
    pub entries: Range<u64>,
    /// When the first member to have these files last wrote to them, in ms since 1970.
    pub written_ms: u64,
}

/// The files of a log between two checkpoints.
#[derive(Debug, Default)]
pub struct SpanFiles {
    /// The name and the length of each file.
    pub files: Vec<(String, u64)>,
    /// The last write to one of the files, in ms since 1970. 0: the file system has no times.
    pub written_ms: u64,
    /// Whether the files are exempt from the default retention.
    pub is_retained: bool,
}

impl CopiedSpan {
    /// Whether the span is exempt from the default retention.
    #[must_use]
    pub fn is_retained(&self) -> bool {
        self.dir.parent().is_some_and(|dir| dir.ends_with(HISTORY))
    }

    pub(crate) fn marker(&self) -> PathBuf {
        let name = pair_name(self.entries.end, self.written_ms, SPAN_SUFFIX);
        self.dir.join(name)
    }
}

impl<V: Vfs> Copies<V> {
    /// `dir` is the directory of the store.
    pub const fn new(vfs: V, dir: PathBuf) -> Self {
        Self { vfs, dir }
    }

    /// Whether the member keeps any history.
    pub fn are_kept(&self) -> bool {
        self.vfs.keeps_history() || self.vfs.keeps_recent_history()
    }

    /// Returns the complete spans, the oldest first.
    pub fn list(&self) -> Result<Vec<CopiedSpan>, StorageError> {
        let mut spans = Vec::new();
        for (start, dir) in self.dirs()? {
            if let Some(&(end, written_ms)) = self.pairs(&dir, SPAN_SUFFIX)?.first() {
                spans.push(CopiedSpan {
                    dir,
                    entries: start..end,
                    written_ms,
                });
            }
        }
        spans.sort_by_key(|span| (span.entries.start, span.entries.end));
        Ok(spans)
    }

    /// Returns a reader of the directory of a span, or of the store.
    pub fn log(&self, dir: &Path) -> KeptHistory<V> {
        KeptHistory::new(self.vfs.clone(), dir.to_owned())
    }

    /// Deletes the directory of a span, complete or not.
    pub fn remove(&self, dir: &Path) -> Result<(), StorageError> {
        let mut files = files(&self.vfs, dir)?;
        files.sort_by_key(|file| !file.to_string_lossy().ends_with(SPAN_SUFFIX));
        files.iter().try_for_each(|file| remove(&self.vfs, file))?;
        self.vfs.discard_dir(dir);
        Ok(())
    }

    /// Deletes the spans whose copy was interrupted.
    pub fn remove_incomplete(&self) -> Result<(), StorageError> {
        for (_, dir) in self.dirs()? {
            if self.pairs(&dir, SPAN_SUFFIX)?.is_empty() {
                self.remove(&dir)?;
            }
        }
        Ok(())
    }

    /// Returns the entries that are yet to be copied, the oldest first.
    pub fn gaps(&self) -> Result<Vec<Range<u64>>, StorageError> {
        let pairs = self.pairs(&self.dir, GAP_SUFFIX)?;
        Ok(pairs.iter().map(|(after, until)| *after..*until).collect())
    }

    /// Replaces the record of a gap durably. An empty range has no record.
    pub fn replace_gap(&self, old: &Range<u64>, new: &Range<u64>) -> Result<(), StorageError> {
        let path = |gap: &Range<u64>| self.dir.join(pair_name(gap.start, gap.end, GAP_SUFFIX));
        let changed = match (old.is_empty(), new.is_empty()) {
            (true, true) => Ok(()),
            (true, false) => self.vfs.create(&path(new)).map(drop),
            (false, true) => self.vfs.remove(&path(old)),
            (false, false) => self.vfs.rename(&path(old), &path(new)),
        };
        changed.map_err(|error| StorageError::io("record a gap in", &self.dir, error))?;
        sync_dir(&self.vfs, &self.dir).map(drop)
    }

    /// Lists the files of the log in `dir` that have the checkpoint at `from`, and the batches up to `until`.
    pub fn files_between(
        &self,
        dir: &Path,
        from: LogPosition,
        until: LogPosition,
    ) -> Result<SpanFiles, StorageError> {
        let mut segments = Vec::new();
        for folder in folders(dir) {
            for sequence in unless_missing(list(&self.vfs, &folder))?.segments {
                let (_, segment) = read_segment_header(&self.vfs, &folder, sequence)?;
                segments.push((sequence, segment.first, segment_path(&folder, sequence)));
            }
        }
        segments.sort_unstable();
        let last_upto = |batch| segments.iter().rposition(|(_, first, _)| *first <= batch);
        let first = last_upto(from.0 + 1).unwrap_or(0);
        let last = last_upto(until.0).unwrap_or(0).max(first);
        let segments = segments.into_iter().take(last + 1).skip(first);
        let checkpoint = (from != LogPosition::START).then(|| checkpoint_path(dir, from.0));
        let mut found = SpanFiles::default();
        for path in segments.map(|(.., path)| path).chain(checkpoint) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let (path, len_bytes) = self.at_any(dir, &name, |path| self.vfs.len_bytes_of(path))?;
            let written_ms = self.vfs.written_ms(&path).unwrap_or(0);
            found.written_ms = found.written_ms.max(written_ms);
            found.is_retained |= path.starts_with(dir.join(HISTORY));
            found.files.push((name.into_owned(), len_bytes));
        }
        Ok(found)
    }

    /// Reads a part of a segment or a checkpoint of the log in `dir`.
    pub fn read(&self, dir: &Path, name: &str, bytes: Range<u64>) -> Result<Vec<u8>, StorageError> {
        let mut piece = vec![0; bytes.end.saturating_sub(bytes.start) as usize];
        let (_, read) = self.at_any(dir, name, |path| {
            self.vfs
                .open_to_read(path)?
                .read_at(bytes.start, &mut piece)
        })?;
        piece.truncate(read);
        Ok(piece)
    }

    /// Creates the empty directory of a span, under a name that no other span has.
    pub fn begin(&self, entries: &Range<u64>, is_retained: bool) -> Result<PathBuf, StorageError> {
        let is_retained = is_retained || self.vfs.keeps_history();
        let folder = self.dir.join(if is_retained { HISTORY } else { RECENT });
        // Another member may have sent a longer span with this start.
        let taken = self.pairs(&folder, "")?.into_iter();
        let after_taken = taken
            .filter(|(start, _)| *start == entries.start)
            .map(|(_, until)| until + 1);
        let dir = folder.join(pair_name(
            entries.start,
            after_taken.fold(entries.end, u64::max),
            "",
        ));
        make_dir(&self.vfs, &folder)?;
        make_dir(&self.vfs, &dir)?;
        Ok(dir)
    }

    /// Appends a piece to a segment or a checkpoint of an incomplete span.
    pub fn append(&self, dir: &Path, name: &str, piece: &[u8]) -> Result<(), StorageError> {
        let path = log_file(dir, name)?;
        let file = match self.vfs.open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.vfs.create(&path),
            file => file,
        };
        file.and_then(|mut file| file.append(piece))
            .map_err(|error| StorageError::io("write", &path, error))
    }

    /// Makes a span durable, and visible to readers.
    pub fn complete(&self, span: &CopiedSpan) -> Result<(), StorageError> {
        for path in files(&self.vfs, &span.dir)? {
            let synced = self.vfs.open(&path).and_then(|mut file| file.sync());
            synced.map_err(|error| StorageError::io("sync", &path, error))?;
        }
        sync_dir(&self.vfs, &span.dir)?;
        publish(&self.vfs, &span.marker(), &[]).map(drop)
    }

    /// The free bytes of the disk. `None`: the file system does not report them.
    pub fn free_bytes(&self) -> Option<u64> {
        self.vfs.free_bytes(&self.dir)
    }

    /// Finds a file of a log, which pruning may have moved.
    fn at_any<T>(
        &self,
        dir: &Path,
        name: &str,
        mut open: impl FnMut(&Path) -> io::Result<T>,
    ) -> Result<(PathBuf, T), StorageError> {
        for folder in folders(dir) {
            let path = log_file(&folder, name)?;
            match open(&path) {
                Ok(opened) => return Ok((path, opened)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(StorageError::io("read", &path, error)),
            }
        }
        let cause = io::ErrorKind::NotFound.into();
        Err(StorageError::io("read", &dir.join(name), cause))
    }

    /// Returns the directory of each span, with its first entry.
    fn dirs(&self) -> Result<Vec<(u64, PathBuf)>, StorageError> {
        let mut dirs = Vec::new();
        for folder in KEPT_FOLDERS.map(|name| self.dir.join(name)) {
            for (start, until) in self.pairs(&folder, "")? {
                dirs.push((start, folder.join(pair_name(start, until, ""))));
            }
        }
        Ok(dirs)
    }

    /// Returns the two numbers in each name with this suffix.
    fn pairs(&self, dir: &Path, suffix: &str) -> Result<Vec<(u64, u64)>, StorageError> {
        let entries = match self.vfs.list(dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(|error| StorageError::io("list", dir, error))?,
        };
        let pairs = entries.iter().filter_map(|entry| {
            let (first, second) = entry.name.strip_suffix(suffix)?.split_once('-')?;
            Some((first.parse().ok()?, second.parse().ok()?))
        });
        Ok(pairs.collect())
    }
}

/// The places of a log's files, in the order in which a file can pass through them.
fn folders(dir: &Path) -> impl Iterator<Item = PathBuf> {
    std::iter::once(dir.to_owned()).chain(KEPT_FOLDERS.map(|name| dir.join(name)))
}

/// Refuses the name of anything but a segment or a checkpoint. The name comes from another member.
fn log_file(dir: &Path, name: &str) -> Result<PathBuf, StorageError> {
    if is_log_file_name(name) {
        return Ok(dir.join(name));
    }
    let detail = "a log has no file of the requested name";
    Err(StorageError::new(StorageErrorKind::Missing, dir, detail))
}

fn pair_name(first: u64, second: u64, suffix: &str) -> String {
    format!("{first:020}-{second:020}{suffix}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory_vfs::MemoryVfs;

    #[test]
    fn a_second_offer_with_the_same_start_leaves_a_complete_span_alone() {
        let vfs = MemoryVfs::new();
        make_dir(&vfs, Path::new("store")).unwrap();
        let copies = Copies::new(vfs, "store".into());
        let span = CopiedSpan {
            dir: copies.begin(&(0..9), false).unwrap(),
            entries: 0..5,
            written_ms: 1,
        };
        copies.complete(&span).unwrap();
        copies
            .remove(&copies.begin(&(0..9), false).unwrap())
            .unwrap();
        assert_eq!(copies.list().unwrap(), [span]);
    }
}
