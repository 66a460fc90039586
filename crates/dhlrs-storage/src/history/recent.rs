//! The folder `recent` of a store: the history that is kept by default. The node decides how much of it stays.
//!
//! Old history is deleted from one checkpoint to the next, because building a checkpoint in between would need a second
//! copy of the store in memory. The folder is separate from `history`, whose files the default must never delete.

use std::path::PathBuf;

use super::{LogHistory, RECENT, unless_missing};
use crate::blobs::files;
use crate::error::{StorageError, StorageErrorKind};
use crate::position::LogPosition;
use crate::reader::Found;
use crate::segment::{Segment, checkpoint_path, list, remove, segment_path, times_path};
use crate::vfs::Vfs;

/// The disk space that the recent history leaves free for logs and spools, beyond the space for checkpoints.
const RESERVE_BYTES: u64 = 256 << 20;
/// The number of further checkpoints for which the recent history leaves room.
const RESERVED_CHECKPOINTS: u64 = 3;
/// A checkpoint between two periods stays if the earlier period has N times its bytes of log.
const LOG_PER_CHECKPOINT: u64 = 4;
/// A checkpoint also stays after this many bytes of log, because a period is deleted whole.
const PERIOD_BYTES: u64 = 64 << 20;

/// Returns the free bytes below which a disk keeps no recent history, if its stores' checkpoints have this size.
#[must_use]
pub const fn recent_reserve_bytes(checkpoint_bytes: u64) -> u64 {
    RESERVE_BYTES.saturating_add(checkpoint_bytes.saturating_mul(RESERVED_CHECKPOINTS))
}

/// The files in `recent` from one beginning of a replay to the next.
#[derive(Clone, Debug, Default)]
pub struct Period {
    /// 0: the period begins with the log, or its checkpoint is in another folder.
    pub checkpoint_bytes: u64,
    pub log_bytes: u64,
    /// When the checkpoint after the period was written, in ms since 1970. `None`: it is unknown.
    pub end_ms: Option<u64>,
    checkpoint: Option<PathBuf>,
    log: Vec<PathBuf>,
    from: u64,
    /// The directory of a span that was copied from another member. `None`: the period is part of this log.
    copied: Option<PathBuf>,
}

impl<V: Vfs> LogHistory<V> {
    /// Returns the periods of the recent history, the oldest first, and deletes its files that no replay can use.
    pub fn recent_periods(&self) -> Result<Vec<Period>, StorageError> {
        let (mut periods, mut next) = (self.own_periods()?, 0);
        for span in self.copies().list()? {
            if span.is_retained() {
                continue;
            }
            let is_checkpoint =
                |file: &PathBuf| file.extension().is_some_and(|own| own == "checkpoint");
            let files = files(&self.vfs, &span.dir)?.into_iter();
            let (checkpoint, log): (Vec<_>, Vec<_>) = files.partition(is_checkpoint);
            let is_earlier = |own: &&Period| own.end_ms.is_some_and(|ms| ms < span.written_ms);
            next += periods[next..].iter().take_while(is_earlier).count();
            let period = Period {
                checkpoint_bytes: self.bytes_of(&checkpoint),
                log_bytes: self.bytes_of(&log),
                end_ms: Some(span.written_ms),
                copied: Some(span.dir),
                ..Period::default()
            };
            periods.insert(next, period);
            next += 1;
        }
        Ok(periods)
    }

    fn own_periods(&self) -> Result<Vec<Period>, StorageError> {
        let dir = self.dir.join(RECENT);
        let recent = unless_missing(list(&self.vfs, &dir))?;
        // Without a current log, the id is unknown.
        if recent == Default::default() || self.id == [0; 16] {
            return Ok(Vec::new());
        }
        let segments = self.segments()?;
        let mut beginnings = Vec::from_iter(self.has_start()?.then_some(0));
        let mut unusable = Vec::new();
        for covers in &self.listing.checkpoints {
            match self.checkpoint(*covers) {
                Ok(_) => beginnings.push(*covers),
                Err(error) if error.kind() == StorageErrorKind::Missing => {}
                Err(error) if error.is_damage() => unusable.push(checkpoint_path(&dir, *covers)),
                Err(error) => return Err(error),
            }
        }
        let mut periods = Vec::from_iter(beginnings.iter().enumerate().map(|(at, from)| Period {
            checkpoint: (recent.checkpoints.contains(from)).then(|| checkpoint_path(&dir, *from)),
            end_ms: (beginnings.get(at + 1)).and_then(|end| self.checkpoint_ms(*end)),
            from: *from,
            ..Period::default()
        }));
        // A file belongs to the period of its last batch. A segment of another log has none.
        let last_batch = |sequence: &u64| {
            let at = segments.iter().position(|own| own.sequence == *sequence);
            at.map_or(0, |at| {
                segments.get(at + 1).map_or(u64::MAX, |next| next.first - 1)
            })
        };
        let logs = (recent.segments.iter()).map(|own| (segment_path(&dir, *own), last_batch(own)));
        let times = recent
            .times
            .iter()
            .map(|first| (times_path(&dir, *first), *first));
        for (path, batch) in logs.chain(times).filter(|(path, _)| self.was_listed(path)) {
            match periods.iter_mut().rfind(|period| period.from < batch) {
                Some(period) => period.log.push(path),
                None => unusable.push(path),
            }
        }
        self.remove_files(&unusable)?;
        periods.retain(|period| period.checkpoint.is_some() || !period.log.is_empty());
        for period in &mut periods {
            period.checkpoint_bytes = self.bytes_of(&period.checkpoint);
            period.log_bytes = self.bytes_of(&period.log);
        }
        Ok(periods)
    }

    /// Joins short periods, and deletes the checkpoints between them. Each checkpoint must follow from the log before it,
    /// which a snapshot from another member does not.
    pub fn join_periods(&self, periods: Vec<Period>) -> Result<Vec<Period>, StorageError> {
        if periods.len() < 2 {
            return Ok(periods);
        }
        let segments = self.segments()?;
        let mut joined: Vec<Period> = Vec::new();
        for period in periods {
            let bytes_min = PERIOD_BYTES.min(period.checkpoint_bytes * LOG_PER_CHECKPOINT);
            match joined.last_mut() {
                Some(last)
                    if last.log_bytes < bytes_min
                        && matches!(self.has_gap(&segments, last.from, period.from), Ok(false)) =>
                {
                    self.remove_files(&period.checkpoint)?;
                    last.log.extend(period.log);
                    last.log_bytes += period.log_bytes;
                    last.end_ms = period.end_ms;
                }
                _ => joined.push(period),
            }
        }
        Ok(joined)
    }

    pub fn remove_period(&self, period: &Period) -> Result<(), StorageError> {
        if let Some(dir) = &period.copied {
            return self.copies().remove(dir);
        }
        self.remove_files(period.checkpoint.iter().chain(&period.log))
    }

    /// Returns the last beginning after which a log file is missing. `None`: the log is complete from its first beginning.
    pub fn last_beginning_before_gap(&self) -> Result<Option<LogPosition>, StorageError> {
        let segments = self.segments()?;
        let mut until = u64::MAX;
        for from in self.beginnings()?.into_iter().rev() {
            if self.has_gap(&segments, from.get(), until)? {
                return Ok(Some(from));
            }
            until = from.get();
        }
        Ok(None)
    }

    /// Whether batches after `from` are missing, up to `until`.
    fn has_gap(&self, segments: &[Segment], from: u64, until: u64) -> Result<bool, StorageError> {
        let mut previous: Option<&Segment> = None;
        for segment in segments {
            let needed = until.min(segment.first - 1);
            let reaches = match previous.replace(segment) {
                _ if needed <= from => true,
                None => false,
                Some(previous) if previous.first > until => break,
                // A start may skip a number, so only the content shows whether a file is missing.
                Some(previous) => {
                    previous.sequence + 1 == segment.sequence
                        || self.last_batch(previous)? >= needed
                }
            };
            if !reaches {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the last batch of a segment that can be read.
    fn last_batch(&self, segment: &Segment) -> Result<u64, StorageError> {
        let mut reader = self.segment_reader(segment)?;
        while let Found::Frame(_) = reader.next()? {}
        Ok(reader.expected() - 1)
    }

    /// Returns the positions of the checkpoints and copied spans, and the number of the first log file. If these stay the same,
    /// so does the oldest state.
    #[must_use]
    pub fn outline(&self) -> (Vec<u64>, Option<u64>) {
        let copied = self.copies().list().unwrap_or_default();
        let starts = copied.iter().map(|span| span.entries.start);
        (
            starts.chain(self.listing.checkpoints.clone()).collect(),
            self.listing.segments.first().copied(),
        )
    }

    /// Returns the size of the newest checkpoint, and the time of its last write. `None`: there is no checkpoint.
    pub fn newest_checkpoint(&self) -> Option<(u64, Option<u64>)> {
        let path = checkpoint_path(&self.dir, *self.listing.checkpoints.last()?);
        Some((self.bytes_of([&path]), self.vfs.written_ms(&path)))
    }

    fn remove_files<'a>(
        &self,
        paths: impl IntoIterator<Item = &'a PathBuf>,
    ) -> Result<(), StorageError> {
        paths
            .into_iter()
            .try_for_each(|path| match remove(&self.vfs, path) {
                Err(error) if error.kind() == StorageErrorKind::Missing => Ok(()),
                removed => removed,
            })
    }
}
