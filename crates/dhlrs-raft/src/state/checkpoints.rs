//! Decides when a member's next checkpoint is due, and how much disk space it needs.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_store::Image;
use tokio::time::Instant;

use crate::disk::files::{Chunks, blocking};
use crate::disk::journal::Mark;
use crate::disk::log::Checkpoint;
use crate::error::{RaftError, RaftErrorKind};
use crate::mutex::lock;
use crate::protocol::format::encode;
use crate::protocol::raft_config::SnapshotMeta;
use crate::state::Shared;

/// The pause after a checkpoint that could not be written.
pub(crate) const RETRY_TIME: Duration = Duration::from_secs(10);
/// The disk space reserved in addition to the next checkpoint, for logging removals and writes in
/// flight.
const RESERVE_BYTES: u64 = 8 << 20;
/// The minimum pause between checkpoints on a nearly full disk. Only a checkpoint reclaims the
/// space of removed data.
const REST_TIME_MIN: Duration = Duration::from_secs(5);
/// On a nearly full disk, the pause between checkpoints is at least the last checkpoint's duration times this factor.
const REST_FACTOR: u32 = 20;

#[derive(Debug, Default)]
pub(crate) struct Checkpoints {
    pub(crate) state: Mutex<State>,
    /// Held while a checkpoint is written.
    writing: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
pub(crate) struct State {
    pub(crate) newest: Option<Checkpoint>,
    /// Bytes of the applied commit groups that `newest` does not cover.
    pub(crate) bytes_since: u64,
    /// Why the last checkpoint attempt failed. `None`: there was no failure.
    pub(crate) failure: Option<String>,
    /// The end of the pause after the last attempt. `None`: there has been no attempt.
    rests_until: Option<Instant>,
}

impl State {
    fn newest_bytes(&self) -> u64 {
        self.newest.as_ref().map_or(0, |newest| newest.bytes)
    }
}

/// Whether the disk has no more free space than the next checkpoints of all shards may need.
pub(crate) fn lacks_room(shared: &Shared) -> bool {
    spare_bytes(shared) == 0
}

fn spare_bytes(shared: &Shared) -> u64 {
    let free_bytes = shared.journal.files.free_bytes();
    free_bytes.map_or(u64::MAX, |free| free.saturating_sub(needed_bytes(shared)))
}

/// The free space that the next checkpoints of all shards may need.
pub(crate) fn needed_bytes(shared: &Shared) -> u64 {
    let shards = shared.journal.member().shards;
    let state = lock(&shared.checkpoints.state);
    (state.newest_bytes() + state.bytes_since) * u64::from(shards) + RESERVE_BYTES
}

/// Returns the log's share of the memory limit, if the log exceeds it.
pub(crate) fn exceeded_log_bytes(shared: &Shared) -> Option<u64> {
    let bytes_max = lock(&shared.memory).log_bytes_max;
    bytes_max.filter(|bytes_max| shared.journal.memory_bytes() > *bytes_max)
}

pub(crate) fn is_due(shared: &Shared) -> bool {
    let log_bytes_max = exceeded_log_bytes(shared).unwrap_or(u64::MAX);
    let spare_bytes = spare_bytes(shared);
    let state = lock(&shared.checkpoints.state);
    let has_rested = state
        .rests_until
        .is_none_or(|until| until <= Instant::now());
    if state.failure.is_some() {
        return has_rested;
    }
    let bytes_min = match (spare_bytes, has_rested) {
        (0, true) => 1,
        (0, false) => RESERVE_BYTES / 4,
        // On a small disk, checkpoint early. Otherwise overwritten values in the log would fill the disk, and writes
        // would be refused.
        _ => shared
            .options
            .checkpoint_bytes_min
            .max(state.newest_bytes())
            .min(spare_bytes.max(RESERVE_BYTES / 8)),
    };
    // Only a checkpoint lets Raft drop entries from memory.
    state.bytes_since >= bytes_min.min(log_bytes_max)
}

/// An image that can be encoded more than once.
pub(crate) trait ImageSource: Send + Sync + 'static {
    fn encoded(&self) -> Chunks<'_>;
}

impl ImageSource for Image {
    fn encoded(&self) -> Chunks<'_> {
        let failed = |error| RaftError::new(RaftErrorKind::Storage, format!("{error}"));
        Box::new(self.chunks().map(move |chunk| chunk.map_err(failed)))
    }
}

impl ImageSource for Vec<Vec<u8>> {
    fn encoded(&self) -> Chunks<'_> {
        Box::new(self.iter().cloned().map(Ok))
    }
}

/// Tries to write a checkpoint. Returns whether this checkpoint or a later checkpoint is on disk.
pub(crate) async fn write(
    shared: &Shared,
    meta: SnapshotMeta,
    mark: Mark,
    image: Arc<dyn ImageSource>,
) -> Result<bool, RaftError> {
    let covers = shared.unless_stopped(mark.covers).await?;
    let covers = covers.map_err(|_| RaftError::closed())?;
    let _writing = shared.checkpoints.writing.lock().await;
    if lock(&shared.checkpoints.state)
        .newest
        .as_ref()
        .is_some_and(|newest| newest.covers > covers)
    {
        return Ok(true);
    }
    let (files, records, began) = (shared.journal.files.clone(), mark.records, Instant::now());
    let scarce_bytes = files.free_bytes().filter(|_| lacks_room(shared));
    let written = blocking(move || {
        let chunks = || {
            records
                .iter()
                .map(|record| Ok(encode(record)))
                .chain(image.encoded())
        };
        // An attempt that cannot succeed would fill the disk, and stop the log.
        if scarce_bytes.is_some_and(|free| {
            chunks()
                .flatten()
                .map(|chunk| chunk.len() as u64)
                .sum::<u64>()
                > free
        }) {
            return Err(RaftError::new(
                RaftErrorKind::Storage,
                "disk full: no space for a copy of the data",
            ));
        }
        files.write_checkpoint(covers, Box::new(chunks()))
    });
    let written = written.await;
    let mut state = lock(&shared.checkpoints.state);
    state.failure = written.as_ref().err().map(ToString::to_string);
    let Ok(bytes) = written else {
        state.rests_until = Some(Instant::now() + RETRY_TIME);
        return Ok(false);
    };
    state.newest = Some(Checkpoint {
        covers,
        meta,
        bytes,
    });
    state.rests_until = Some(Instant::now() + REST_TIME_MIN.max(began.elapsed() * REST_FACTOR));
    Ok(true)
}
