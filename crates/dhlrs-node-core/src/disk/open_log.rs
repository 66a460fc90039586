//! Executes the jobs of one store's log: commit groups, checkpoints and pruning.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use dhlrs_engine::Input;
use dhlrs_path::StoreName;
use dhlrs_storage::{CheckpointWriter, DataDir, Log, LogPosition, PruneCheck, StorageError, Vfs};
use dhlrs_store::{CheckpointRole, Image};
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::oneshot;
use tracing::{info, warn};

use crate::disk::attributions::Recorder;
use crate::disk::berth::{Berth, Parked};
use crate::disk::log_worker::{DriverGone, Failed, Worker};
use crate::disk::{Cause, Job};

// Fields are dropped in order: the directory's lock is released before the end is reported.
pub(super) struct OpenLog<V: Vfs> {
    worker: Worker,
    berth: Arc<Berth>,
    log: Log<V>,
    recorder: Recorder<V>,
    /// The error after which the log has to be opened again.
    failure: Option<StorageError>,
    last_group: u64,
    checkpoint: Option<JoinHandle<()>>,
    check: Option<JoinHandle<()>>,
    written: Arc<Mutex<Written>>,
    _dir: Arc<DataDir<V>>,
    _has_ended: oneshot::Sender<()>,
}

/// The roles of the checkpoints that this process has written. They spare the log's thread from reading checkpoints, for
/// which commit groups would have to wait.
#[derive(Clone, Copy, Default)]
struct Written {
    /// The newest routine checkpoint. `None`: this process has written none.
    routine: Option<LogPosition>,
    /// Whether the last checkpoint was routine, so that it has replaced all extra ones.
    is_last_routine: bool,
}

impl<V: Vfs> Parked for OpenLog<V> {
    fn is_idle(&self) -> bool {
        self.failure.is_none() && self.worker.jobs.is_empty() && !self.worker.jobs.is_closed()
    }

    fn check_files(&mut self) {
        self.failure = self.log.check_files().err();
    }

    fn work(mut self: Box<Self>) {
        if self.execute_all().is_ok() {
            return self.park();
        }
        // No thread may wait for room in a queue that is no longer read.
        self.worker.jobs.close();
        join(&mut self.checkpoint);
        join(&mut self.check);
        if let Err(error) = self.log.close() {
            warn!(store = %self.worker.store, error = %Cause(&error), "the log failed");
        }
    }
}

impl<V: Vfs> OpenLog<V> {
    /// Reads the log, and parks it. Blocks. `has_ended` is dropped when the log is closed.
    pub(super) fn start(
        worker: Worker,
        berth: &Arc<Berth>,
        has_ended: oneshot::Sender<()>,
        dir: Arc<DataDir<V>>,
        id: [u8; 16],
    ) -> Result<(), Failed> {
        if worker.jobs.is_closed() {
            return Err(Failed::DriverGone);
        }
        let (log, failure) = worker.start(&dir, id)?;
        let store = worker.store.as_str();
        let open = Box::new(Self {
            recorder: Recorder::new(dir.attributions(store)?, dir.kept_history(store)?),
            worker,
            berth: berth.clone(),
            log,
            failure,
            last_group: 0,
            checkpoint: None,
            written: Arc::default(),
            check: None,
            _dir: dir,
            _has_ended: has_ended,
        });
        open.park();
        Ok(())
    }

    fn park(mut self: Box<Self>) {
        if !self.worker.keeps_files_open {
            self.log.close_file();
            self.recorder.close_file();
        }
        self.berth.clone().park(self);
    }

    fn execute_all(&mut self) -> Result<(), DriverGone> {
        loop {
            if let Some(error) = self.failure.take() {
                self.worker.reopen(&mut self.log, error)?;
            }
            match self.worker.jobs.try_recv() {
                Ok(job) => self.execute(job)?,
                Err(TryRecvError::Empty) => return Ok(()),
                Err(TryRecvError::Disconnected) => return Err(DriverGone),
            }
        }
    }

    fn execute(&mut self, job: Job) -> Result<(), DriverGone> {
        let store = self.worker.store.clone();
        match job {
            Job::Persist { recoveries, .. } if recoveries < self.worker.recoveries.get() => {}
            Job::Persist {
                commit_group,
                records,
                syncs,
                attributions,
                ..
            } => {
                self.failure = append(&mut self.log, &records, syncs).err();
                if self.failure.is_none() {
                    // Record attributions before answering, so that every acknowledged write has its principal even
                    // if the process is killed.
                    self.recorder
                        .record(&store, self.log.durable(), attributions);
                    self.last_group = commit_group;
                    self.worker.report(Input::Durable {
                        store,
                        commit_group,
                    })?;
                }
            }
            Job::Checkpoint {
                commit_group,
                image,
            } => {
                join(&mut self.checkpoint);
                if commit_group != self.last_group {
                    return self.worker.report(Input::Checkpointed {
                        store,
                        is_written: false,
                    });
                }
                self.log.end_segment();
                self.checkpoint = self.checkpoint(image);
            }
            // If the previous checkpoint is still being verified, the next one catches up on pruning.
            Job::Prune { .. }
                if self
                    .check
                    .as_ref()
                    .is_some_and(|check| !check.is_finished()) => {}
            Job::Prune { keeps_recent } => {
                self.log.keep_recent(keeps_recent);
                join(&mut self.check);
                self.check = self.check();
            }
            Job::Remove { prunable } => {
                if let Err(error) = self.log.remove_prunable(prunable) {
                    not_removed(&store, &error);
                }
            }
        }
        Ok(())
    }

    /// Writes a checkpoint beside the log, on a thread of its own, so that no commit group waits for it.
    fn checkpoint(&self, image: Box<Image>) -> Option<JoinHandle<()>> {
        let covers: LogPosition = self.log.durable();
        let (store, inputs) = (self.worker.store.clone(), self.worker.inputs.clone());
        let writer = if self.written().is_last_routine {
            self.log.checkpoint(covers)
        } else {
            (self.log).checkpoint_replacing(covers, |chunk| CheckpointRole::of(chunk).is_extra())
        };
        let roles = self.written.clone();
        let write = move || {
            let written = writer
                .map_err(|error| Cause(&error).to_string())
                .and_then(|w| write(w, &image));
            let is_written = written.is_ok();
            match written {
                Ok(role) => {
                    let mut roles = roles.lock().unwrap_or_else(PoisonError::into_inner);
                    roles.is_last_routine = !role.is_extra();
                    if roles.is_last_routine {
                        roles.routine = Some(covers);
                    }
                    drop(roles);
                    info!(%store, %covers, "checkpoint written");
                }
                // The log is kept from the last good checkpoint on, so this failure loses no data.
                Err(error) => warn!(%store, %error, "a checkpoint could not be written"),
            }
            // Release the image, so that the store can free the data that only the image shares.
            drop(image);
            let _ = inputs.blocking_send(Input::Checkpointed { store, is_written });
        };
        let thread = thread::Builder::new().name(format!("dhlrs {} checkpoint", self.worker.store));
        match self.spawn(thread, write) {
            Ok(thread) => Some(thread),
            Err(error) => {
                warn!(store = %self.worker.store, %error, "a checkpoint could not be written");
                let _ = self.worker.report(Input::Checkpointed {
                    store: self.worker.store.clone(),
                    is_written: false,
                });
                None
            }
        }
    }

    /// Verifies the newest routine checkpoint on a separate thread, so that no commit group has to wait. Older files are
    /// deleted only if the checkpoint is intact.
    fn check(&self) -> Option<JoinHandle<()>> {
        let newest = match self.written().routine {
            None => (self.log).last_checkpoint(|chunk| !CheckpointRole::of(chunk).is_extra()),
            known => Ok(known),
        };
        let check =
            newest.and_then(|newest| newest.map(|keep| self.log.check_prune(keep)).transpose());
        let (store, jobs) = (self.worker.store.clone(), self.worker.to_jobs.clone());
        let berth = self.berth.clone();
        let read = move |check: PruneCheck<V>| match check.run() {
            Ok(Some(prunable)) => {
                // If the store is closing, pruning is left for a later run.
                if let Some(jobs) = jobs.upgrade() {
                    let _ = jobs.blocking_send(Job::Remove { prunable });
                }
                berth.wake();
            }
            Ok(None) => {}
            Err(error) => not_removed(&store, &error),
        };
        let thread = thread::Builder::new().name(format!("dhlrs {} prune", self.worker.store));
        match check {
            Ok(Some(check)) => match self.spawn(thread, move || read(check)) {
                Ok(thread) => return Some(thread),
                Err(error) => {
                    warn!(store = %self.worker.store, %error, "old parts of the log could not be removed");
                }
            },
            Ok(None) => {}
            Err(error) => not_removed(&self.worker.store, &error),
        }
        None
    }

    fn written(&self) -> Written {
        *self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn spawn(
        &self,
        thread: thread::Builder,
        work: impl FnOnce() + Send + 'static,
    ) -> std::io::Result<JoinHandle<()>> {
        let supervisor = self.berth.pool.supervisor.clone();
        thread.spawn(move || _ = supervisor.call("the thread of a checkpoint", work))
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
    if let Some(thread) = thread.take() {
        // The supervisor has caught any panic.
        let _ = thread.join();
    }
}

fn write<V: Vfs>(mut writer: CheckpointWriter<V>, image: &Image) -> Result<CheckpointRole, String> {
    let mut role = None;
    for chunk in image.chunks() {
        let chunk = chunk.map_err(|error| error.to_string())?;
        role.get_or_insert_with(|| CheckpointRole::of(&chunk));
        writer
            .push(&chunk)
            .map_err(|error| Cause(&error).to_string())?;
    }
    writer
        .finish()
        .map(|_| role.unwrap_or_default())
        .map_err(|error| Cause(&error).to_string())
}
