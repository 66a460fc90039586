//! Reading a log back.

use std::path::{Path, PathBuf};

use crate::checkpoint::{self, CheckpointReader};
use crate::error::{StorageError, StorageErrorKind};
use crate::frame::Records;
use crate::position::LogPosition;
use crate::reader::{Found, SegmentReader};
use crate::segment::{Segment, list, read_segment_header, seed, segment_path};
use crate::vfs::Vfs;

/// Which checkpoint a recovery starts at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoverFrom {
    /// The newest valid checkpoint, which leaves the fewest batches to read.
    Newest,
    /// The oldest valid checkpoint, or none if the log still has its first batch. This yields the most batches, for callers
    /// that need the changes as well as the state.
    Oldest,
    /// The checkpoint at this position. If it is damaged, recovery starts as with [`Oldest`](Self::Oldest).
    Checkpoint(LogPosition),
}

/// Reads a log back in pieces of bounded size: the chunks of one checkpoint in order, then batch after batch. Reading
/// ends after an error.
pub struct Recovery<V: Vfs> {
    vfs: V,
    dir: PathBuf,
    seed: u32,
    covers: u64,
    checkpoint: Option<CheckpointReader<V>>,
    // The unread segments, in reverse order.
    segments: Vec<Segment>,
    reader: Option<SegmentReader<V>>,
    // The number that the next batch must have, whether the batch is returned or skipped.
    expected: u64,
    end: u64,
    skipped: Vec<StorageError>,
}

/// A checkpoint chunk or a batch, read from a log.
#[derive(Debug, Clone)]
pub enum Recovered<'a> {
    /// A chunk of the checkpoint.
    Chunk(&'a [u8]),
    /// A batch after the checkpoint.
    Batch {
        /// The batch's position.
        position: LogPosition,
        /// The batch's records.
        records: Records<'a>,
    },
}

impl<V: Vfs> Recovery<V> {
    pub(crate) fn new(
        vfs: &V,
        dir: &Path,
        id: &[u8; 16],
        segments: &[Segment],
        end: u64,
        from: RecoverFrom,
    ) -> Result<Self, StorageError> {
        let log_first = segments.first().map_or(1, |segment| segment.first);
        let mut candidates = list(vfs, dir)?.checkpoints;
        match from {
            RecoverFrom::Newest => candidates.reverse(),
            RecoverFrom::Oldest => {}
            RecoverFrom::Checkpoint(wanted) => candidates.sort_by_key(|covers| *covers != wanted.0),
        }
        let mut skipped = Vec::new();
        let mut base = None;
        for covers in candidates {
            // A checkpoint is unusable once the batches after it are pruned.
            if covers + 1 < log_first {
                continue;
            }
            match checkpoint::verify(vfs, dir, id, covers) {
                Ok(()) => {
                    base = Some((covers, CheckpointReader::open(vfs, dir, id, covers)?));
                    break;
                }
                Err(error) if error.is_damage() => {
                    skipped.push(error);
                }
                Err(error) => return Err(error),
            }
        }
        if base.is_none() && log_first > 1 {
            let missing = || {
                let detail =
                    "the start of the log is missing, and there is no checkpoint that covers it";
                StorageError::corrupt(dir, 0, detail)
            };
            return Err(skipped.into_iter().next().unwrap_or_else(missing));
        }
        let (covers, checkpoint) = match base {
            Some((covers, reader)) => (covers, Some(reader)),
            None => (0, None),
        };
        let mut recovery = Self {
            vfs: vfs.clone(),
            dir: dir.to_path_buf(),
            seed: seed(id),
            covers: 0,
            checkpoint: None,
            segments: Vec::new(),
            reader: None,
            expected: 1,
            end: covers,
            skipped,
        };
        // If the log still has all its batches, the empty state is the oldest starting point.
        let wants_oldest =
            from != RecoverFrom::Newest && from != RecoverFrom::Checkpoint(LogPosition(covers));
        if wants_oldest && log_first == 1 && covers > 0 {
            recovery.start_after(0, segments);
            match recovery.read_through() {
                Ok(()) => {
                    recovery.start_after(0, segments);
                    recovery.end = end;
                    return Ok(recovery);
                }
                Err(error) if matches!(error.kind(), StorageErrorKind::Corrupt { .. }) => {
                    recovery.skipped.push(error);
                }
                Err(error) => return Err(error),
            }
        }
        recovery.start_after(covers, segments);
        recovery.checkpoint = checkpoint;
        recovery.end = end;
        Ok(recovery)
    }

    /// Skips to the last segment that begins at or before the first batch after `covers`.
    fn start_after(&mut self, covers: u64, segments: &[Segment]) {
        let start = segments
            .iter()
            .rposition(|segment| segment.first <= covers + 1);
        let wanted = segments.get(start.unwrap_or(0)..).unwrap_or_default();
        self.covers = covers;
        self.segments = wanted.iter().rev().copied().collect();
        self.reader = None;
        self.expected = wanted.first().map_or(1, |segment| segment.first);
    }

    fn read_through(&mut self) -> Result<(), StorageError> {
        while self.next_piece()?.is_some() {}
        Ok(())
    }

    /// Returns the position that the checkpoint covers, or 0 if there is no checkpoint.
    pub fn covers(&self) -> LogPosition {
        LogPosition(self.covers)
    }

    /// Returns the position after the last batch that this recovery will return.
    pub fn end(&self) -> LogPosition {
        LogPosition(self.end)
    }

    /// Returns the damaged parts that were skipped: checkpoints, or the log before the oldest checkpoint.
    pub fn skipped(&self) -> &[StorageError] {
        &self.skipped
    }

    /// Returns the next chunk or batch, or `None` at the end of the log.
    ///
    /// # Errors
    /// `Corrupt` with file and offset for damaged data; `Missing` if the log was pruned meanwhile; any file system error.
    pub fn next_piece(&mut self) -> Result<Option<Recovered<'_>>, StorageError> {
        if let Some(checkpoint) = self.checkpoint.as_mut() {
            if checkpoint.advance()? {
                let chunk = self.checkpoint.as_ref().map(CheckpointReader::chunk);
                return Ok(chunk.map(Recovered::Chunk));
            }
            self.checkpoint = None;
        }
        loop {
            if self.expected > self.end {
                return Ok(None);
            }
            let Some(reader) = self.reader.as_mut() else {
                self.begin_segment()?;
                continue;
            };
            // A later segment supersedes the batches that have the same numbers.
            if self
                .segments
                .last()
                .is_some_and(|next| next.first <= self.expected)
            {
                self.reader = None;
                continue;
            }
            let Found::Frame(header) = reader.next()? else {
                return Err(
                    reader.corrupt(reader.offset(), "batches that were on disk are missing")
                );
            };
            self.expected += 1;
            if header.number > self.covers {
                let position = LogPosition(header.number);
                let records = self.reader.as_ref().map(|reader| reader.records(&header));
                return Ok(records.map(|records| Recovered::Batch { position, records }));
            }
        }
    }

    fn begin_segment(&mut self) -> Result<(), StorageError> {
        let Some(segment) = self.segments.pop() else {
            let detail = "batches that were on disk are missing";
            return Err(StorageError::corrupt(&self.dir, 0, detail));
        };
        let path = segment_path(&self.dir, segment.sequence);
        if segment.first != self.expected {
            return Err(StorageError::corrupt(
                &path,
                0,
                "the batches before it are missing",
            ));
        }
        self.reader = Some(SegmentReader::open(
            &self.vfs,
            path,
            self.seed,
            segment.first,
        )?);
        Ok(())
    }
}

/// Returns an error for each damaged file of a log.
pub(crate) fn verify<V: Vfs>(
    vfs: &V,
    dir: &Path,
    id: &[u8; 16],
    segments: &[Segment],
    end: u64,
) -> Result<Vec<StorageError>, StorageError> {
    let mut damaged = Vec::new();
    let mut note = |checked: Result<(), StorageError>| match checked {
        Err(error) if error.is_damage() => {
            damaged.push(error);
            Ok(())
        }
        checked => checked,
    };
    for covers in list(vfs, dir)?.checkpoints {
        note(checkpoint::verify(vfs, dir, id, covers))?;
    }
    let ends = segments
        .iter()
        .skip(1)
        .map(|next| next.first - 1)
        .chain([end]);
    for (segment, end) in segments.iter().zip(ends) {
        note(verify_segment(vfs, dir, id, segment, end))?;
    }
    Ok(damaged)
}

/// Verifies a segment up to batch `end`, after which the next segment begins.
pub(crate) fn verify_segment<V: Vfs>(
    vfs: &V,
    dir: &Path,
    id: &[u8; 16],
    segment: &Segment,
    end: u64,
) -> Result<(), StorageError> {
    let (found_id, found) = read_segment_header(vfs, dir, segment.sequence)?;
    let path = segment_path(dir, segment.sequence);
    if (found_id, found) != (*id, *segment) {
        return Err(StorageError::corrupt(
            &path,
            16,
            "it does not belong to this log",
        ));
    }
    let mut reader = SegmentReader::open(vfs, path, seed(id), segment.first)?;
    while reader.expected() <= end {
        let Found::Frame(_) = reader.next()? else {
            return Err(reader.corrupt(reader.offset(), "batches that were on disk are missing"));
        };
    }
    Ok(())
}

impl<V: Vfs> std::fmt::Debug for Recovery<V> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Recovery")
            .field("dir", &self.dir)
            .field("covers", &self.covers)
            .field("end", &self.end)
            .finish_non_exhaustive()
    }
}
