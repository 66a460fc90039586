//! The thread that reads and writes the log of one store.

use std::cell::Cell;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use dhlrs_clock::RetryDelay;
use dhlrs_engine::port::Input;
use dhlrs_feed::StoreId;
use dhlrs_path::StoreName;
use dhlrs_storage::{
    CheckpointWriter, DataDir, Log, LogOptions, LogPosition, PruneCheck, RecoverFrom,
    Recovered as Piece, Recovery, Salvaged, StorageError, StorageErrorKind, Vfs,
};
use dhlrs_store::{Image, Recovered, Replication, Salvage};
use tokio::sync::{mpsc, oneshot};
use tracing::{info, warn};

use crate::disk::attributions::Recorder;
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
    // A weak sender for helper threads. Only the driver's sender keeps this thread alive.
    pub(super) to_jobs: mpsc::WeakSender<Job>,
    pub(super) inputs: mpsc::Sender<Input>,
    pub(super) skips_replay: bool,
    /// Set if the store may be a replica, which can recover the lost part of a damaged log from its peers.
    pub(super) replica: Option<(StoreId, Replication)>,
    /// The value that [`Disk::recoveries`] will have once the driver has processed this thread's messages.
    pub(super) recoveries: Cell<u64>,
}

/// The driver is gone.
struct DriverGone;

enum Failed {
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
    pub(super) fn run<V: Vfs>(
        mut self,
        dir: &DataDir<V>,
        id: [u8; 16],
        is_ready: oneshot::Sender<Result<(), StorageError>>,
    ) {
        let opened = match self.open(dir, id) {
            Err(Failed::Storage(error)) if error.is_damage() => {
                self.heal(dir, id, error).and_then(|()| self.open(dir, id))
            }
            opened => opened,
        };
        let opened = opened.and_then(|log| Ok((log, dir.attributions(self.store.as_str())?)));
        let ((mut log, full), attribution_files) = match opened {
            Ok(opened) => opened,
            Err(Failed::Storage(error)) => {
                let _ = is_ready.send(Err(error));
                return;
            }
            Err(Failed::DriverGone) => return,
        };
        for repair in log.repairs() {
            info!(store = %self.store, ?repair, "the log was repaired");
        }
        let _ = is_ready.send(Ok(()));
        if full.is_some_and(|error| self.reopen(&mut log, error).is_err()) {
            return;
        }
        let mut checkpoint: Option<JoinHandle<()>> = None;
        let mut check: Option<JoinHandle<()>> = None;
        let mut last_ticket = 0;
        let mut recorder = Recorder::new(attribution_files, dir.kept_history(self.store.as_str()));
        while let Some(job) = self.jobs.blocking_recv() {
            let went_on = match job {
                Job::Persist { recoveries, .. } if recoveries < self.recoveries.get() => Ok(()),
                Job::Persist {
                    ticket,
                    records,
                    syncs,
                    attributions,
                    ..
                } => match append(&mut log, &records, syncs) {
                    Ok(()) => {
                        // Record attributions before answering, so that every acknowledged write has its principal even
                        // if the process is killed.
                        recorder.record(&self.store, log.durable(), attributions);
                        last_ticket = ticket;
                        let store = self.store.clone();
                        self.report(Input::Durable { store, ticket })
                    }
                    Err(error) => self.reopen(&mut log, error),
                },
                Job::Checkpoint { ticket, image } => {
                    join(&mut checkpoint);
                    if ticket == last_ticket {
                        log.end_segment();
                        checkpoint = self.checkpoint(&log, image);
                        Ok(())
                    } else {
                        self.report(Input::Checkpointed {
                            store: self.store.clone(),
                            is_written: false,
                        })
                    }
                }
                Job::Prune => {
                    // Skip this if the previous checkpoint is still being verified. The next
                    // checkpoint catches up on pruning.
                    if check.as_ref().is_none_or(JoinHandle::is_finished) {
                        join(&mut check);
                        check = self.check(&log);
                    }
                    Ok(())
                }
                Job::Look => match log.check_files() {
                    Ok(()) => Ok(()),
                    Err(error) => self.reopen(&mut log, error),
                },
                Job::Remove { prunable } => {
                    if let Err(error) = log.remove_prunable(prunable) {
                        not_removed(&self.store, &error);
                    }
                    Ok(())
                }
            };
            if went_on.is_err() {
                break;
            }
        }
        // No thread may wait for room in a queue that is no longer read.
        self.jobs.close();
        join(&mut checkpoint);
        join(&mut check);
        if let Err(error) = log.close() {
            warn!(store = %self.store, error = %Cause(&error), "the log failed");
        }
    }

    /// Opens and reads the log. An error returned together with the log means that it is read-only
    /// because the disk is full.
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
    fn heal<V: Vfs>(
        &self,
        dir: &DataDir<V>,
        id: [u8; 16],
        error: StorageError,
    ) -> Result<(), Failed> {
        let Some((store_id, replication)) = &self.replica else {
            return Err(error.into());
        };
        let mut salvage = Salvage::new(*store_id, replication.clone());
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

    fn report(&self, input: Input) -> Result<(), DriverGone> {
        self.inputs.blocking_send(input).map_err(|_| DriverGone)
    }

    /// Describes a failure. If files are gone, the data exists only in this process, so the message explains how to
    /// save the data.
    fn failed_text(&self, error: &StorageError) -> String {
        let store = &self.store;
        let text = Cause(error);
        match error.kind() {
            StorageErrorKind::Missing | StorageErrorKind::Corrupt { .. } => format!(
                "{text}; put the files back, and restart this node if they are an older copy. Before it stops, save what is \
                 still in memory: dhlrs export '//{store}' --typed --output {store}.json"
            ),
            _ => text.to_string(),
        }
    }

    /// Retries opening a failed log until it succeeds. The batch in flight has an unknown outcome; the log continues from the
    /// last batch that is known to be durable.
    fn reopen<V: Vfs>(&self, log: &mut Log<V>, mut error: StorageError) -> Result<(), DriverGone> {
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

    /// Replays the log from the oldest retained checkpoint. The changes since then fill the replay
    /// window, from which watches resume.
    fn recover<V: Vfs>(&self, log: &Log<V>) -> Result<(), Failed> {
        let mut recovery = log.recover(RecoverFrom::Oldest)?;
        let is_first = self.recoveries.get() == 0;
        let newest = log.checkpoints()?.pop().filter(|_| is_first);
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
        self.warn_of_losses(&recovery);
        self.recovered(Recovered::Records(records), true)?;
        Ok(())
    }

    fn warn_of_losses<V: Vfs>(&self, recovery: &Recovery<V>) {
        let (store, covers) = (&self.store, recovery.covers());
        for damaged in recovery.skipped() {
            let error = Cause(damaged);
            if covers == LogPosition::START {
                warn!(%store, %error, "a damaged checkpoint was skipped; the log has all of its changes");
                continue;
            }
            warn!(
                %store,
                %error,
                "a damaged part of the log was skipped. The tree is complete, but the changes in the log's first \
                 {covers} batches are lost: a watch that resumes there ends as compacted, and a forward does not send \
                 its unsent changes from there. Compare the targets of forwards"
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

    /// Writes a checkpoint beside the log, on a thread of its own, so that no commit group waits for it.
    fn checkpoint<V: Vfs>(&self, log: &Log<V>, image: Box<Image>) -> Option<JoinHandle<()>> {
        let covers: LogPosition = log.durable();
        let (store, inputs) = (self.store.clone(), self.inputs.clone());
        let writer = log.checkpoint(covers);
        let write = move || {
            let written = writer
                .map_err(|error| Cause(&error).to_string())
                .and_then(|w| write(w, &image));
            let is_written = written.is_ok();
            match written {
                Ok(()) => info!(%store, %covers, "checkpoint written"),
                // The log is kept from the last good checkpoint on, so this failure loses no data.
                Err(error) => warn!(%store, %error, "a checkpoint could not be written"),
            }
            // Release the image, so that the store can free the data that only the image shares.
            drop(image);
            let _ = inputs.blocking_send(Input::Checkpointed { store, is_written });
        };
        let thread = thread::Builder::new().name(format!("dhlrs {} checkpoint", self.store));
        match thread.spawn(write) {
            Ok(thread) => Some(thread),
            Err(error) => {
                warn!(store = %self.store, %error, "a checkpoint could not be written");
                let _ = self.report(Input::Checkpointed {
                    store: self.store.clone(),
                    is_written: false,
                });
                None
            }
        }
    }

    /// Verifies the newest checkpoint on a separate thread, so that no commit group has to wait. Older files are
    /// deleted only if the checkpoint is intact.
    fn check<V: Vfs>(&self, log: &Log<V>) -> Option<JoinHandle<()>> {
        let check = log.checkpoints().and_then(|all| match all.last() {
            Some(newest) => log.check_prune(*newest).map(Some),
            None => Ok(None),
        });
        let (store, jobs) = (self.store.clone(), self.to_jobs.clone());
        let read = move |check: PruneCheck<V>| match check.run() {
            Ok(Some(prunable)) => {
                // If the store is closing, pruning is left for a later run.
                if let Some(jobs) = jobs.upgrade() {
                    let _ = jobs.blocking_send(Job::Remove { prunable });
                }
            }
            Ok(None) => {}
            Err(error) => not_removed(&store, &error),
        };
        let thread = thread::Builder::new().name(format!("dhlrs {} prune", self.store));
        match check {
            Ok(Some(check)) => match thread.spawn(move || read(check)) {
                Ok(thread) => return Some(thread),
                Err(error) => {
                    warn!(store = %self.store, %error, "old parts of the log could not be removed");
                }
            },
            Ok(None) => {}
            Err(error) => not_removed(&self.store, &error),
        }
        None
    }
}

fn append<V: Vfs>(log: &mut Log<V>, records: &[Vec<u8>], syncs: bool) -> Result<(), StorageError> {
    let written = match syncs {
        true => log.append(records).and_then(|_| log.sync()),
        false => log.append_deferred(records),
    };
    written.and_then(|_| log.check_file())
}

fn not_removed(store: &StoreName, error: &StorageError) {
    warn!(%store, error = %Cause(error), "old parts of the log could not be removed");
}

fn join(thread: &mut Option<JoinHandle<()>>) {
    if let Some(thread) = thread.take()
        && thread.join().is_err()
    {
        warn!("a thread that writes or reads checkpoints panicked");
    }
}

fn write<V: Vfs>(mut writer: CheckpointWriter<V>, image: &Image) -> Result<(), String> {
    for chunk in image.chunks() {
        let chunk = chunk.map_err(|error| error.to_string())?;
        writer
            .push(&chunk)
            .map_err(|error| Cause(&error).to_string())?;
    }
    writer
        .finish()
        .map(drop)
        .map_err(|error| Cause(&error).to_string())
}
