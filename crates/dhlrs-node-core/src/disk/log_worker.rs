//! Reads the log of one store for the driver: at the start, and again after each failure.

use std::cell::Cell;
use std::thread;
use std::time::Duration;

use dhlrs_clock::RetryDelay;
use dhlrs_engine::Input;
use dhlrs_feed::StoreId;
use dhlrs_path::StoreName;
use dhlrs_storage::{
    DataDir, Log, LogOptions, LogPosition, RecoverFrom, Recovered as Piece, Recovery, Salvaged,
    StorageError, StorageErrorKind, Vfs,
};
use dhlrs_store::{CheckpointRole, Recovered, Replication};
use tokio::sync::mpsc;
use tracing::{info, warn};

use crate::disk::{Cause, Job};

/// The size of one batch of recovered records.
const RECORDS_BYTES: usize = 1 << 20;
/// The first pause before a log that failed is opened again; it doubles up to
/// [`REOPEN_MS_MAX`].
const REOPEN_MS_MIN: u64 = 50;
const REOPEN_MS_MAX: u64 = 5_000;

pub(super) struct Worker {
    pub(super) store: StoreName,
    pub(super) jobs: mpsc::Receiver<Job>,
    // A weak sender for helper threads. Only the driver's sender keeps the log open.
    pub(super) to_jobs: mpsc::WeakSender<Job>,
    pub(super) inputs: mpsc::Sender<Input>,
    pub(super) skips_replay: bool,
    pub(super) keeps_files_open: bool,
    /// Set if the store may be a replica, which can recover the lost part of a damaged log from its peers.
    pub(super) replica: Option<(StoreId, Replication)>,
    /// The value that [`Disk::recoveries`] will have once the driver has processed this thread's messages.
    pub(super) recoveries: Cell<u64>,
}

/// The driver is gone.
pub(super) struct DriverGone;

pub(super) enum Failed {
    Storage(StorageError),
    DriverGone,
}

impl From<StorageError> for Failed {
    fn from(error: StorageError) -> Self {
        Self::Storage(error)
    }
}

impl From<DriverGone> for Failed {
    fn from(_: DriverGone) -> Self {
        Self::DriverGone
    }
}

impl Worker {
    /// Opens and reads the log, and heals a damaged replica. An error returned together with the log means that it is
    /// read-only because the disk is full.
    pub(super) fn start<V: Vfs>(
        &self,
        dir: &DataDir<V>,
        id: [u8; 16],
    ) -> Result<(Log<V>, Option<StorageError>), Failed> {
        let (log, full) = match self.open(dir, id) {
            #[cfg(feature = "replicated")]
            Err(Failed::Storage(error)) if error.is_damage() => {
                self.heal(dir, id, error)?;
                self.open(dir, id)?
            }
            opened => opened?,
        };
        for repair in log.repairs() {
            info!(store = %self.store, ?repair, "the log was repaired");
        }
        Ok((log, full))
    }

    fn open<V: Vfs>(
        &self,
        dir: &DataDir<V>,
        id: [u8; 16],
    ) -> Result<(Log<V>, Option<StorageError>), Failed> {
        let (log, full) =
            dir.open_log_even_if_full(self.store.as_str(), id, LogOptions::default())?;
        self.recover(&log)?;
        Ok((log, full))
    }

    /// Replaces a replica's damaged log with a new one built from its intact records. An owned store has no peer to supply
    /// the rest, so `error` is returned for an operator to decide.
    #[cfg(feature = "replicated")]
    fn heal<V: Vfs>(
        &self,
        dir: &DataDir<V>,
        id: [u8; 16],
        error: StorageError,
    ) -> Result<(), Failed> {
        let Some((store_id, replication)) = &self.replica else {
            return Err(error.into());
        };
        let mut salvage = dhlrs_store::Salvage::new(*store_id, replication.clone());
        dir.salvage(self.store.as_str(), |piece| match piece {
            Salvaged::Chunk(chunk) => salvage.chunk(chunk),
            Salvaged::Record { bytes, is_covered } => salvage.record(bytes, is_covered),
        })?;
        let [a, b, c, d, e, f, g, h, ..] = id;
        let Some((batches, events)) = salvage.finish(u64::from_le_bytes([a, b, c, d, e, f, g, h]))
        else {
            return Err(error.into());
        };
        let store = &self.store;
        for damaged in dir.inspect(store.as_str(), |_| {})?.damaged {
            warn!(%store, error = %Cause(&damaged), "damaged");
        }
        dir.begin_anew(store.as_str(), id, batches)?;
        warn!(
            %store,
            events,
            "the log was damaged. Its intact events are kept, and other replicas send the rest; sessions, revisions \
             and forwards start afresh. The damaged files are kept beside the log"
        );
        // The store must drop the parts of the damaged log that it has already received.
        let message = Cause(&error).to_string();
        self.report(Input::PersistFailed {
            store: store.clone(),
            message,
        })?;
        Ok(())
    }

    pub(super) fn report(&self, input: Input) -> Result<(), DriverGone> {
        self.inputs.blocking_send(input).map_err(|_| DriverGone)
    }

    /// Describes a failure. If files are gone, the data exists only in this process, so the message explains how to
    /// save the data.
    fn failed_text(&self, error: &StorageError) -> String {
        let store = &self.store;
        let text = Cause(error);
        match error.kind() {
            StorageErrorKind::Missing | StorageErrorKind::Corrupt { .. } => format!(
                "{text}; put the files back. If you put back an older copy, restart this node. Before you stop the \
                 node, save the data that is still in memory: dhlrs export '//{store}' --typed --output \
                 {store}.json"
            ),
            _ => text.to_string(),
        }
    }

    /// Retries opening a failed log until it succeeds. The batch in flight has an unknown outcome; the log continues from the
    /// last batch that is known to be durable.
    pub(super) fn reopen<V: Vfs>(
        &self,
        log: &mut Log<V>,
        mut error: StorageError,
    ) -> Result<(), DriverGone> {
        let mut delay = RetryDelay::new(REOPEN_MS_MIN, REOPEN_MS_MAX);
        loop {
            warn!(store = %self.store, error = %Cause(&error), "the log failed");
            self.report(Input::PersistFailed {
                store: self.store.clone(),
                message: self.failed_text(&error),
            })?;
            let again = log
                .reopen()
                .map_err(Failed::from)
                .and_then(|_| self.recover(log));
            error = match again {
                Ok(()) => {
                    info!(store = %self.store, "the log is open again");
                    return Ok(());
                }
                Err(Failed::Storage(error)) => error,
                Err(Failed::DriverGone) => return Err(DriverGone),
            };
            self.pause(delay.advance_ms())?;
        }
    }

    /// Sleeps, unless the driver has stopped.
    fn pause(&self, pause_ms: u64) -> Result<(), DriverGone> {
        let mut left_ms = pause_ms;
        while left_ms > 0 {
            if self.jobs.is_closed() || self.inputs.is_closed() {
                return Err(DriverGone);
            }
            let step_ms = left_ms.min(REOPEN_MS_MIN);
            thread::sleep(Duration::from_millis(step_ms));
            left_ms -= step_ms;
        }
        Ok(())
    }

    /// Replays the log from the newest self-contained checkpoint, or else from the oldest checkpoint.
    fn recover<V: Vfs>(&self, log: &Log<V>) -> Result<(), Failed> {
        let start = log.last_checkpoint(|chunk| CheckpointRole::of(chunk).is_self_contained())?;
        let mut recovery =
            log.recover(start.map_or(RecoverFrom::Oldest, RecoverFrom::Checkpoint))?;
        let newest = log.last_checkpoint(|chunk| !CheckpointRole::of(chunk).is_extra())?;
        let newest = newest.filter(|_| self.recoveries.get() == 0);
        let mut records = Vec::new();
        let mut bytes = 0;
        while let Some(piece) = recovery.next_piece()? {
            match piece {
                Piece::Chunk(chunk) => {
                    self.recovered(Recovered::Image(chunk.to_vec()), false)?;
                }
                Piece::Batch { .. } if self.skips_replay => {}
                Piece::Batch {
                    records: batch,
                    position,
                } => {
                    for record in batch {
                        bytes += record.len();
                        records.push(record.to_vec());
                        if bytes >= RECORDS_BYTES {
                            bytes = 0;
                            self.recovered(
                                Recovered::Records(std::mem::take(&mut records)),
                                false,
                            )?;
                        }
                    }
                    if newest == Some(position) {
                        self.recovered(Recovered::Records(std::mem::take(&mut records)), false)?;
                        let (store, is_written) = (self.store.clone(), true);
                        self.report(Input::Checkpointed { store, is_written })?;
                    }
                }
            }
        }
        self.warn_of_losses(&recovery, start);
        self.recovered(Recovered::Records(records), true)?;
        Ok(())
    }

    /// `start` is the checkpoint that the recovery has tried first. `None`: it has tried the oldest.
    fn warn_of_losses<V: Vfs>(&self, recovery: &Recovery<V>, start: Option<LogPosition>) {
        let (store, covers) = (&self.store, recovery.covers());
        let has_gone_back =
            start.is_some_and(|start| covers < start) && recovery.skipped().len() == 1;
        for damaged in recovery.skipped() {
            let error = Cause(damaged);
            if covers == LogPosition::START || has_gone_back {
                warn!(%store, %error, "a damaged checkpoint was skipped; the log has all of its changes");
                continue;
            }
            warn!(
                %store,
                %error,
                "a damaged part of the log was skipped. The tree is complete, but the changes in the log's first \
                 {covers} batches are lost: a watch that resumes in that range ends as compacted, and forwards skip \
                 the unsent changes in it, and report a gap"
            );
        }
    }

    fn recovered(&self, chunk: Recovered, last: bool) -> Result<(), DriverGone> {
        self.recoveries.update(|count| count + u64::from(last));
        self.report(Input::Recovered {
            store: self.store.clone(),
            chunk,
            last,
        })
    }
}
