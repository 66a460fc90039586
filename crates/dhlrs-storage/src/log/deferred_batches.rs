//! Batches that are acknowledged before their sync. The log never truncates them after a disk
//! failure.

use super::Log;
use crate::error::StorageError;
use crate::position::LogPosition;
use crate::reader::{Found, SegmentReader};
use crate::segment::{Publisher, SEGMENT_HEADER_BYTES, Segment, segment_header, segment_path};
use crate::vfs::Vfs;

/// The last batch that may have been acknowledged, and is not known to be on disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deferred {
    pub(super) batch: u64,
    /// The offset of the batch's end in the last segment.
    pub(super) end_bytes: u64,
}

impl<V: Vfs> Log<V> {
    /// Like [`append`](Self::append), for a batch that the caller acknowledges at once. [`reopen`](Self::reopen)
    /// preserves the batch.
    pub fn append_deferred<R: AsRef<[u8]>>(
        &mut self,
        records: &[R],
    ) -> Result<LogPosition, StorageError> {
        let position = self.append(records)?;
        let marked = self.deferral.mark(&self.vfs, &self.dir);
        self.poisoned = marked.is_err();
        marked?;
        if self.durable < self.end {
            self.deferred = Some(Deferred {
                batch: self.end,
                end_bytes: self.len_bytes,
            });
        }
        Ok(position)
    }

    /// Returns whether a power cut may have lost deferred batches. The result stays the same, also for later processes,
    /// until a new batch is synced.
    pub fn may_lack_batches(&self) -> bool {
        self.deferral.is_in_doubt
    }

    /// Syncs the deferred batches, and records that no batch was lost.
    pub fn close(mut self) -> Result<(), StorageError> {
        if self.deferred.is_some() {
            self.sync()?;
        }
        if self.deferral.is_in_doubt {
            return Ok(());
        }
        self.deferral.clear(&self.vfs, &self.dir)?;
        // Opening reads the newest segment, although a checkpoint covers all of it.
        if self.is_segment_ended && self.len_bytes > SEGMENT_HEADER_BYTES && !self.poisoned {
            self.rotate()?;
        }
        Ok(())
    }

    /// Continues in a new segment, which begins with a copy of the deferred batches. After a failed sync, another sync would
    /// not write their pages.
    pub(super) fn rewrite_deferred(
        &mut self,
        deferred: Deferred,
        sequence: u64,
    ) -> Result<(), StorageError> {
        let last = self.last();
        let path = segment_path(&self.dir, last.sequence);
        let mut reader = SegmentReader::open(&self.vfs, path, self.seed, last.first)?;
        let next = Segment {
            sequence,
            first: self.durable + 1,
            durable: deferred.batch,
        };
        let mut publisher = Publisher::create(&self.vfs, &segment_path(&self.dir, sequence))?;
        publisher.append(&segment_header(&self.id, &next))?;
        while reader.expected() <= deferred.batch {
            let Found::Frame(_) = reader.next()? else {
                return Err(reader.corrupt(reader.offset(), "acknowledged batches are missing"));
            };
        }
        reader.copy(self.durable_bytes, deferred.end_bytes, |bytes| {
            publisher.append(bytes)
        })?;
        self.file = Some(publisher.finish()?);
        self.segments.push(next);
        self.len_bytes = SEGMENT_HEADER_BYTES + deferred.end_bytes - self.durable_bytes;
        self.durable_bytes = self.len_bytes;
        self.durable = deferred.batch;
        self.deferred = None;
        self.newest.begun(&self.vfs, &self.dir, sequence)
    }
}
