//! The files of one member's log, on any file system. Every call blocks.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use dhlrs_path::StoreName;
use dhlrs_storage::{CheckpointChunks, DataDir, KeptHistory, Log, LogPosition, StorageError, Vfs};
use dhlrs_store::RAFT_LOG_MARK;
use tokio::time::Instant;

use crate::disk::floor::Floor;
use crate::disk::spans::{MemberHistory, Spans};
use crate::error::{RaftError, RaftErrorKind};
use crate::mutex::lock;
use crate::protocol::format::{Record, decode};
use crate::protocol::raft_config::MemberId;

/// An append measures the free space again if the last measurement is this old.
const SPACE_AGE_MAX: Duration = Duration::from_millis(50);
/// The free space is also measured again after this many appended bytes.
const UNMEASURED_BYTES_MAX: usize = 64 << 10;

pub(crate) type Chunk = Result<Vec<u8>, RaftError>;
pub(crate) type Chunks<'a> = Box<dyn Iterator<Item = Chunk> + 'a>;
pub(crate) type StoredChunks = Box<dyn Iterator<Item = Chunk> + Send>;

pub(crate) trait Files: Send + Sync {
    /// Appends the records as one batch, and makes it durable. After a failure, retry with the same records.
    /// `ends_segment` is set if a checkpoint will cover the batch.
    fn append(&self, records: &[Vec<u8>], ends_segment: bool) -> Result<LogPosition, RaftError>;

    /// Makes the floor of this member durable.
    fn write_floor(&self, member: MemberId, floor: Floor) -> Result<(), RaftError>;

    /// Writes a checkpoint, then deletes the files that it covers. Returns the checkpoint's size in bytes.
    fn write_checkpoint(&self, covers: LogPosition, chunks: Chunks<'_>) -> Result<u64, RaftError>;

    /// Returns the free bytes of the disk after a recent write, plus the bytes used by an unfinished checkpoint. Does
    /// not block. `None`: the file system does not report free space.
    fn free_bytes(&self) -> Option<u64>;

    /// Reads the chunks of the image in a checkpoint.
    fn read_image(&self, covers: LogPosition) -> Result<StoredChunks, RaftError>;

    /// Returns the log with its kept and copied history.
    fn spans(&self, store: StoreName) -> Arc<dyn Spans>;

    /// Ends the writes in progress, and unlocks the directory. Later writes fail.
    fn release(&self);
}

pub(crate) struct OpenFiles<V: Vfs> {
    pub(crate) vfs: V,
    pub(crate) log: Mutex<Log<V>>,
    pub(crate) space: Mutex<Space>,
    /// The lock of the directory. Each write holds a read guard. `None`: the directory was released.
    pub(crate) dir: RwLock<Option<Arc<DataDir<V>>>>,
    pub(crate) is_released: AtomicBool,
}

#[derive(Default)]
pub(crate) struct Space {
    free_bytes: Option<u64>,
    /// The bytes of the checkpoint that is being written.
    unfinished_bytes: u64,
    /// When an append last measured the free space. `None`: it has never been measured.
    measured: Option<Instant>,
    /// The bytes that were appended since the last measurement.
    unmeasured_bytes: usize,
}

impl Space {
    /// Returns whether this append should measure the free space.
    fn note_append(&mut self, now: Instant, bytes: usize) -> bool {
        self.unmeasured_bytes += bytes;
        let is_due = self.unmeasured_bytes >= UNMEASURED_BYTES_MAX
            || self.measured.is_none_or(|at| now - at >= SPACE_AGE_MAX);
        if is_due {
            self.measured = Some(now);
            self.unmeasured_bytes = 0;
        }
        is_due
    }
}

impl<V: Vfs> Files for OpenFiles<V> {
    fn append(&self, records: &[Vec<u8>], ends_segment: bool) -> Result<LogPosition, RaftError> {
        let _dir = self.dir.read();
        self.check_held()?;
        let mut log = lock(&self.log);
        if log.is_poisoned() {
            log.reopen()?;
        }
        let bytes = records.iter().map(Vec::len).sum();
        let records = records.iter().map(Vec::as_slice);
        log.append(
            &std::iter::once(RAFT_LOG_MARK)
                .chain(records)
                .collect::<Vec<_>>(),
        )?;
        let position = log.sync()?;
        log.check_file()?;
        if ends_segment {
            log.end_segment();
        }
        if lock(&self.space).note_append(Instant::now(), bytes) {
            self.measure(&log);
        }
        Ok(position)
    }

    fn write_floor(&self, member: MemberId, floor: Floor) -> Result<(), RaftError> {
        let _dir = self.dir.read();
        self.check_held()?;
        floor.write(&self.vfs, lock(&self.log).dir(), member)
    }

    fn write_checkpoint(&self, covers: LogPosition, chunks: Chunks<'_>) -> Result<u64, RaftError> {
        let _dir = self.dir.read();
        self.check_held()?;
        let written = self.write_and_prune(covers, chunks);
        lock(&self.space).unfinished_bytes = 0;
        self.measure(&lock(&self.log));
        written
    }

    fn free_bytes(&self) -> Option<u64> {
        lock(&self.space).free_bytes
    }

    fn read_image(&self, covers: LogPosition) -> Result<StoredChunks, RaftError> {
        let (dir, id) = {
            let log = lock(&self.log);
            (log.dir().to_owned(), log.id())
        };
        let mut chunks = CheckpointChunks::open(&self.vfs, &dir, &id, covers)?;
        chunks.next().transpose()?;
        for chunk in &mut chunks {
            if matches!(decode_record(&dir, &chunk?)?, Record::Applied(_)) {
                break;
            }
        }
        Ok(Box::new(chunks.map(|chunk| Ok(chunk?))))
    }

    fn spans(&self, store: StoreName) -> Arc<dyn Spans> {
        let dir = lock(&self.log).dir().to_owned();
        Arc::new(MemberHistory::new(
            &KeptHistory::new(self.vfs.clone(), dir),
            store,
        ))
    }

    fn release(&self) {
        self.is_released.store(true, Ordering::Relaxed);
        *self.dir.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

impl<V: Vfs> OpenFiles<V> {
    fn check_held(&self) -> Result<(), RaftError> {
        match self.is_released.load(Ordering::Relaxed) {
            true => Err(RaftError::closed()),
            false => Ok(()),
        }
    }

    fn measure(&self, log: &Log<V>) {
        let free_bytes = self.vfs.free_bytes(log.dir());
        let mut space = lock(&self.space);
        space.free_bytes = free_bytes.map(|free| free.saturating_add(space.unfinished_bytes));
    }

    fn write_and_prune(&self, covers: LogPosition, chunks: Chunks<'_>) -> Result<u64, RaftError> {
        let mut writer = lock(&self.log).checkpoint(covers)?;
        writer.push(RAFT_LOG_MARK)?;
        let mut bytes = 0;
        for chunk in chunks {
            self.check_held()?;
            let chunk = chunk?;
            bytes += chunk.len() as u64;
            writer.push(&chunk)?;
            lock(&self.space).unfinished_bytes = bytes;
        }
        writer.finish()?;
        if let Err(error) = self.prune(covers) {
            tracing::warn!(%error, "old log files cannot be deleted now, and stay until the next checkpoint");
        }
        Ok(bytes)
    }

    fn prune(&self, covers: LogPosition) -> Result<(), StorageError> {
        let check = lock(&self.log).check_prune(covers)?;
        match check.run()? {
            Some(prunable) => lock(&self.log).remove_prunable(prunable).map(drop),
            None => Ok(()),
        }
    }
}

/// Runs a call of [`Files`] on a thread for blocking work. A paused clock of tokio waits for the call.
pub(crate) async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> Result<T, RaftError> + Send + 'static,
) -> Result<T, RaftError> {
    let done = tokio::task::spawn_blocking(call).await;
    done.unwrap_or_else(|_| Err(RaftError::closed()))
}

/// Decodes a record of the log or of a checkpoint in `dir`. Its checksum has been verified.
pub(crate) fn decode_record(dir: &Path, bytes: &[u8]) -> Result<Record, RaftError> {
    decode(bytes).map_err(|error| {
        let message = format!(
            "{} has a record written by a later version: upgrade dhlrs ({error})",
            dir.display()
        );
        RaftError::new(RaftErrorKind::Unreadable, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_free_space_is_measured_again_after_some_time_or_some_bytes() {
        let mut space = Space::default();
        let now = Instant::now();
        assert!(space.note_append(now, 1));
        assert!(!space.note_append(now, UNMEASURED_BYTES_MAX - 1));
        assert!(space.note_append(now, 1));
        assert!(!space.note_append(now, 1));
        assert!(space.note_append(now + SPACE_AGE_MAX, 1));
    }
}
