//! The directory `attributions` of a store: opaque notes for ranges of a replica's events. For other stores, 0.1 wrote
//! ranges of revisions, with the incarnation in place of the feed, and the number in place of the timestamp.
//!
//! `N.spans` contains the ranges that begin at timestamp N or later. An entry consists of a length (2 bytes), a body,
//! and a checksum (4 bytes) seeded with the previous checksum. The body contains the last timestamp of a range, its
//! first timestamp and its feed (8 bytes each), and the note. A body with only the last timestamp extends the previous
//! range. Numbers are little-endian. The ranges of another author's events are in `AUTHOR-N.spans`.
//!
//! If history is kept, the empty file `B-N.needs` records that the checkpoint of batch B contains no locally written
//! event before timestamp N.
//!
//! The log does not need these files, so they are never synced. Each range has an
//! explicit end, so a lost entry leaves events without a note, and never with the note of other events.

#![expect(
    clippy::missing_errors_doc,
    reason = "all errors are those of the file system"
)]

use std::collections::BTreeMap;
use std::io;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};

use crate::blobs::files;
use crate::error::StorageError;
use crate::file_names::ATTRIBUTIONS;
use crate::frame::{Fields, checksum};
use crate::segment::{number, numbered, remove};
use crate::vfs::{Vfs, VfsFile};

/// The size at which a file accepts no more entries. A lookup reads whole files.
const FILE_BYTES: usize = 128 << 10;
/// The maximum number of files for each author of a replica. At the limit, a new file replaces the oldest.
const FILES_MAX: usize = 2_048;
const SUFFIX: &str = ".spans";
const NEEDS_SUFFIX: &str = ".needs";
/// The checksum before the first entry. It is not 0, so that a run of zeros is not a valid entry.
const SEED: u32 = 1;

/// Consecutive events of one feed, and their note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotedSpan<N> {
    pub feed: u64,
    pub stamps: RangeInclusive<u64>,
    pub note: N,
}

/// The attribution files of one store. They can be read while the writer appends.
#[derive(Clone, Debug)]
pub struct AttributionFiles<V> {
    vfs: V,
    dir: PathBuf,
    /// The start of the file names. Empty for the writes of this node.
    prefix: String,
}

/// The spans of one file.
#[derive(Debug, Default)]
pub struct SpanFile {
    pub spans: Vec<NotedSpan<Vec<u8>>>,
    /// The first timestamp of the next file. `None`: this file is the last.
    pub next: Option<u64>,
}

/// The only writer of [`AttributionFiles`]. It touches no file before its first entry.
#[derive(Debug)]
pub struct AttributionWriter<V: Vfs> {
    files: AttributionFiles<V>,
    /// `None`: nothing was written yet, or the last write has failed.
    open: Option<OpenFile<V::File>>,
    /// The timestamps and the end of the file that [`close_file`](Self::close_file) has closed.
    closed: Option<(Range<u64>, End)>,
}

#[derive(Debug)]
struct OpenFile<F> {
    file: F,
    /// The timestamps for which a lookup reads this file.
    stamps: Range<u64>,
    end: End,
    /// Entries that are not written yet.
    buffer: Vec<u8>,
}

/// The end of the valid entries of a file.
#[derive(Debug)]
struct End {
    len_bytes: usize,
    checksum: u32,
}

impl<V: Vfs> AttributionFiles<V> {
    pub(crate) fn new(vfs: V, store_dir: &Path) -> Self {
        Self {
            vfs,
            dir: store_dir.join(ATTRIBUTIONS),
            prefix: String::new(),
        }
    }

    /// Returns the files for the events of another author. Its name must have no `-`.
    #[must_use]
    pub fn of_author(&self, author: &str) -> Self {
        Self {
            prefix: format!("{author}-"),
            ..self.clone()
        }
    }

    pub fn has_other_authors(&self) -> io::Result<bool> {
        Ok(self.all_firsts()?.keys().any(|prefix| !prefix.is_empty()))
    }

    /// Deletes all files of all authors.
    pub fn remove_all(&self) -> Result<(), StorageError> {
        let paths = files(&self.vfs, &self.dir)?;
        paths.iter().try_for_each(|path| remove(&self.vfs, path))
    }

    pub const fn into_writer(self) -> AttributionWriter<V> {
        AttributionWriter {
            files: self,
            open: None,
            closed: None,
        }
    }

    /// Reads the file that a lookup of this timestamp needs.
    pub fn read(&self, stamp: u64) -> io::Result<SpanFile> {
        let firsts = self.firsts()?;
        let (earlier, later) = split(&firsts, stamp);
        let opened = earlier
            .last()
            .map(|first| self.vfs.open_to_read(&self.path(*first)));
        let bytes = match opened {
            Some(Err(error)) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            Some(file) => read(&mut file?)?,
            None => Vec::new(),
        };
        let spans = parse(&bytes).0.into_iter().map(|span| NotedSpan {
            feed: span.feed,
            stamps: span.stamps,
            note: span.note.to_vec(),
        });
        Ok(SpanFile {
            spans: spans.collect(),
            next: later.first().copied(),
        })
    }

    /// Returns the first timestamp of each file, ascending.
    fn firsts(&self) -> io::Result<Vec<u64>> {
        Ok(self.all_firsts()?.remove(&self.prefix).unwrap_or_default())
    }

    /// Like [`firsts`](Self::firsts), for each prefix.
    fn all_firsts(&self) -> io::Result<BTreeMap<String, Vec<u64>>> {
        let entries = match self.vfs.list(&self.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            entries => entries?,
        };
        let mut all = BTreeMap::<String, Vec<u64>>::new();
        for entry in entries {
            let (prefix, rest) = entry
                .name
                .split_at(entry.name.find('-').map_or(0, |at| at + 1));
            if let Some(first) = number(rest, SUFFIX) {
                all.entry(prefix.to_owned()).or_default().push(first);
            }
        }
        all.values_mut().for_each(|firsts| firsts.sort_unstable());
        Ok(all)
    }

    fn path(&self, first: u64) -> PathBuf {
        self.dir
            .join(self.prefix.clone() + &numbered(first, SUFFIX))
    }

    /// Opens the file for a timestamp. This is the newest file, unless the clock of the replica has moved backwards.
    fn open(&self, stamp: u64) -> io::Result<OpenFile<V::File>> {
        let firsts = self.firsts()?;
        let (earlier, later) = split(&firsts, stamp);
        let next = later.first().copied().unwrap_or(u64::MAX);
        let opened = |file, first, end| OpenFile {
            file,
            stamps: first..next,
            end,
            buffer: Vec::new(),
        };
        if let Some(first) = earlier.last() {
            let mut file = self.vfs.open(&self.path(*first))?;
            let (_, end) = parse(&read(&mut file)?);
            if end.len_bytes < FILE_BYTES {
                file.truncate(end.len_bytes as u64)?;
                return Ok(opened(file, *first, end));
            }
        }
        match self.vfs.create_dir(&self.dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        self.remove(&firsts[..firsts.len().saturating_sub(FILES_MAX - 1)])?;
        let file = self.vfs.create_private(&self.path(stamp))?;
        Ok(opened(file, stamp, End::START))
    }

    fn remove(&self, firsts: &[u64]) -> io::Result<()> {
        firsts
            .iter()
            .try_for_each(|first| self.vfs.remove(&self.path(*first)))
    }
}

impl<V: Vfs> AttributionWriter<V> {
    /// Appends spans with one write to each file. If a span's flag is set, the span extends the previous span, with the
    /// same note.
    pub fn append<N: AsRef<[u8]>>(
        &mut self,
        spans: impl IntoIterator<Item = (NotedSpan<N>, bool)>,
    ) -> io::Result<()> {
        let mut open = self.open.take().or_else(|| self.reopen());
        for (span, continues) in spans {
            let (first, last) = span.stamps.into_inner();
            if let Some(mut done) = open.take_if(|file| !file.takes(first)) {
                done.flush()?;
            }
            let extends = continues && open.is_some();
            let file = match &mut open {
                Some(file) => file,
                none => none.insert(self.files.open(first)?),
            };
            let [last, first, feed] = [last, first, span.feed].map(u64::to_le_bytes);
            match extends {
                true => file.push(&[&last])?,
                false => file.push(&[&last, &first, &feed, span.note.as_ref()])?,
            }
        }
        open.as_mut().map(OpenFile::flush).transpose()?;
        self.open = open;
        Ok(())
    }

    /// Closes the file until the next entry.
    pub fn close_file(&mut self) {
        if let Some(open) = self.open.take() {
            self.closed = Some((open.stamps, open.end));
        }
    }

    /// Continues the closed file without reading it. `None`: there is none, or it has changed.
    fn reopen(&mut self) -> Option<OpenFile<V::File>> {
        let (stamps, end) = self.closed.take()?;
        let mut file = self.files.vfs.open(&self.files.path(stamps.start)).ok()?;
        (file.len_bytes().ok()? == end.len_bytes as u64).then(|| OpenFile {
            file,
            stamps,
            end,
            buffer: Vec::new(),
        })
    }

    /// Records that the checkpoint of `batch` contains no locally written event before `stamp`. Then deletes the files
    /// that are not needed for batch `oldest` or later batches.
    pub fn follow_history(&mut self, batch: u64, stamp: u64, oldest: u64) -> io::Result<()> {
        let AttributionFiles { vfs, dir, .. } = self.files.clone();
        match vfs.create_private(&dir.join(format!("{batch}-{stamp}{NEEDS_SUFFIX}"))) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        let parse = |name: &str| -> Option<(u64, u64)> {
            let (batch, stamp) = name.strip_suffix(NEEDS_SUFFIX)?.split_once('-')?;
            batch.parse().ok().zip(stamp.parse().ok())
        };
        for entry in vfs.list(&dir)? {
            if let Some((_, stamp)) = parse(&entry.name).filter(|(batch, _)| *batch <= oldest) {
                self.remove_before(stamp)?;
                vfs.remove(&dir.join(&entry.name))?;
            }
        }
        Ok(())
    }

    /// Deletes the files of all authors that end before a timestamp.
    pub fn remove_before(&mut self, stamp: u64) -> io::Result<()> {
        self.open = None;
        for (prefix, firsts) in self.files.all_firsts()? {
            let files = AttributionFiles {
                prefix,
                ..self.files.clone()
            };
            files.remove(crate::times::before(&firsts, stamp))?;
        }
        Ok(())
    }
}

impl<F: VfsFile> OpenFile<F> {
    fn takes(&self, stamp: u64) -> bool {
        self.end.len_bytes < FILE_BYTES && self.stamps.contains(&stamp)
    }

    fn push(&mut self, body: &[&[u8]]) -> io::Result<()> {
        let start = self.buffer.len();
        let len_bytes: usize = body.iter().map(|part| part.len()).sum();
        let len_bytes = u16::try_from(len_bytes).map_err(io::Error::other)?;
        self.buffer.extend(len_bytes.to_le_bytes());
        self.buffer.extend(body.iter().copied().flatten());
        self.end.checksum = checksum(self.end.checksum, &[&self.buffer[start..]]);
        self.buffer.extend(self.end.checksum.to_le_bytes());
        self.end.len_bytes += self.buffer.len() - start;
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.buffer.is_empty() {
            self.file.append(&self.buffer)?;
            self.buffer.clear();
        }
        Ok(())
    }
}

impl End {
    const START: Self = Self {
        len_bytes: 0,
        checksum: SEED,
    };

    /// Moves past the next entry of a file, and returns its body. `None`: no valid entry follows.
    fn advance<'a>(&mut self, file: &'a [u8]) -> Option<Fields<'a>> {
        let (length, rest) = file.get(self.len_bytes..)?.split_first_chunk()?;
        let (body, rest) = rest.split_at_checked(u16::from_le_bytes(*length).into())?;
        let sum = checksum(self.checksum, &[length, body]);
        let rest = rest.strip_prefix(&sum.to_le_bytes())?;
        *self = Self {
            len_bytes: file.len() - rest.len(),
            checksum: sum,
        };
        Some(Fields(body))
    }
}

/// Splits the files into two lists: files that begin at or before `stamp`, and later files.
fn split(firsts: &[u64], stamp: u64) -> (&[u64], &[u64]) {
    firsts.split_at(firsts.partition_point(|first| *first <= stamp))
}

fn read(file: &mut impl VfsFile) -> io::Result<Vec<u8>> {
    // The last entry can extend beyond `FILE_BYTES`.
    let mut bytes = vec![0; 2 * FILE_BYTES];
    let len_bytes = file.read_at(0, &mut bytes)?;
    bytes.truncate(len_bytes);
    Ok(bytes)
}

/// Returns the spans of a file, up to its first invalid entry.
fn parse(file: &[u8]) -> (Vec<NotedSpan<&[u8]>>, End) {
    let mut spans: Vec<NotedSpan<&[u8]>> = Vec::new();
    let mut end = End::START;
    while let Some(mut body) = end.advance(file) {
        let numbers = [(); 3].map(|()| body.take().map(u64::from_le_bytes));
        match (numbers, spans.last_mut()) {
            ([Some(last), Some(first), Some(feed)], _) => spans.push(NotedSpan {
                feed,
                stamps: first..=last,
                note: body.0,
            }),
            ([Some(last), ..], Some(span)) => span.stamps = *span.stamps.start()..=last,
            _ => {}
        }
    }
    (spans, end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory_vfs::MemoryVfs;

    const FEED: u64 = 7;

    fn files() -> AttributionFiles<MemoryVfs> {
        AttributionFiles::new(MemoryVfs::new(), Path::new(""))
    }

    fn span(stamps: RangeInclusive<u64>, note: &str) -> NotedSpan<&str> {
        NotedSpan {
            feed: FEED,
            stamps,
            note,
        }
    }

    /// Returns the first letter of each note, or `-`.
    fn letters(
        files: &AttributionFiles<MemoryVfs>,
        stamps: impl IntoIterator<Item = u64>,
    ) -> String {
        let letter = |stamp| {
            let mut spans = files.read(stamp).unwrap().spans.into_iter();
            let span = spans.rfind(|span| span.stamps.contains(&stamp));
            span.map_or('-', |span| span.note[0].into())
        };
        stamps.into_iter().map(letter).collect()
    }

    #[test]
    fn each_author_has_its_own_notes_and_all_are_removed_together() {
        let (own, long) = (files(), "a".repeat(FILE_BYTES / 3));
        let other = own.of_author("ab12");
        let spans = (1..=4).map(|stamp| (span(stamp..=stamp, &long), false));
        other.clone().into_writer().append(spans).unwrap();
        let mut writer = own.clone().into_writer();
        writer.append([(span(2..=3, "b"), false)]).unwrap();
        assert_eq!(
            [letters(&own, 1..=4), letters(&other, 1..=4)],
            ["-bb-", "aaaa"]
        );
        writer.remove_before(4).unwrap();
        assert_eq!(
            [letters(&own, 1..=4), letters(&other, 1..=4)],
            ["-bb-", "---a"]
        );
    }

    #[test]
    fn a_continued_span_takes_14_bytes_and_no_sync() {
        let files = files();
        let mut writer = files.clone().into_writer();
        writer.append([(span(2..=3, "a"), false)]).unwrap();
        let before = files.vfs.counts().appended_bytes;
        writer.append([(span(4..=6, "a"), true)]).unwrap();
        let counts = files.vfs.counts();
        assert_eq!(counts.appended_bytes - before, 14);
        assert_eq!(counts.syncs + counts.dir_syncs, 0);
        assert_eq!(letters(&files, 1..=7), "-aaaaa-");
    }

    #[test]
    fn a_cut_or_damaged_file_loses_notes_shows_no_wrong_one_and_takes_new_ones() {
        let files = files();
        let spans = [
            (1, "a", false),
            (2, "a", true),
            (3, "b", false),
            (4, "b", true),
        ];
        let spans = spans.map(|(stamp, note, continues)| (span(stamp..=stamp, note), continues));
        files.clone().into_writer().append(spans).unwrap();
        let whole = files.vfs.read(&files.path(1)).unwrap();
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 4;
            for bytes in [flipped, whole[..at].to_vec()] {
                files
                    .vfs
                    .create(&files.path(1))
                    .unwrap()
                    .append(&bytes)
                    .unwrap();
                files
                    .clone()
                    .into_writer()
                    .append([(span(5..=5, "b"), true)])
                    .unwrap();
                let found = letters(&files, 1..=5);
                assert!(
                    ["----b", "a---b", "aa--b", "aab-b"].contains(&found.as_str()),
                    "{found}"
                );
            }
        }
    }

    #[test]
    fn notes_are_found_across_files_and_after_the_clock_went_back() {
        let files = files();
        let mut writer = files.clone().into_writer();
        let long = "a".repeat(FILE_BYTES / 3);
        writer
            .append((3..=8).map(|stamp| (span(stamp..=stamp, &long), false)))
            .unwrap();
        writer
            .append([
                (span(9..=9, &long), true),
                (span(1..=1, "b"), false),
                (span(10..=10, "c"), false),
            ])
            .unwrap();
        assert_eq!(files.firsts().unwrap(), [1, 3, 6, 9]);
        assert_eq!(letters(&files, 1..=10), "b-aaaaaaac");
        writer.remove_before(7).unwrap();
        assert_eq!(letters(&files, 1..=10), "-----aaaac");
    }

    #[test]
    fn a_file_beyond_the_limit_replaces_the_oldest() {
        let files = files();
        files.vfs.create_dir(&files.dir).unwrap();
        for first in 0..FILES_MAX as u64 {
            files.vfs.create(&files.path(first)).unwrap();
        }
        let long = "a".repeat(FILE_BYTES / 3);
        let spans = (9_000..9_004).map(|stamp| (span(stamp..=stamp, &long), false));
        files.clone().into_writer().append(spans).unwrap();
        let firsts = files.firsts().unwrap();
        assert_eq!((firsts.len(), firsts[0]), (FILES_MAX, 1));
    }

    #[test]
    fn notes_last_as_long_as_the_history_has_their_events() {
        let files = files();
        let mut writer = files.clone().into_writer();
        // Three such notes fill a file.
        let note = vec![7; FILE_BYTES / 3];
        let spans = (1..=9).map(|stamp| {
            (
                NotedSpan {
                    feed: 1,
                    stamps: stamp..=stamp,
                    note: &note,
                },
                false,
            )
        });
        writer.append(spans).unwrap();
        for (batch, stamp, oldest, left) in [(10, 5, 0, 1), (20, 8, 10, 4), (30, 9, 20, 7)] {
            writer.follow_history(batch, stamp, oldest).unwrap();
            assert_eq!(files.firsts().unwrap()[0], left);
        }
    }
}
