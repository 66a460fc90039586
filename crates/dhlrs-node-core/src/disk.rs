//! The data directory, and the driver's handle to the log of each store.

pub(crate) mod attributions;
mod berth;
pub(crate) mod blobs;
mod feature;
pub(crate) mod kept_log;
pub(crate) mod ledger;
mod log_worker;
pub(crate) mod names;
mod open_log;
mod pool;
pub(crate) mod roster;
pub(crate) mod spool;
pub mod text_file;
pub(crate) mod usage;

use std::cell::Cell;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use dhlrs_engine::Input;
use dhlrs_feed::StoreId;
use dhlrs_path::StoreName;
use dhlrs_storage::{BlobLimits, DataDir, Prunable, StorageError, Vfs};
use dhlrs_store::{AttributionBatch, AttributionSource, Image, LogSource, Replication};
use tokio::sync::{mpsc, oneshot};
use tracing::warn;

use crate::disk::berth::Berth;
use crate::disk::blobs::BlobStore;
use crate::disk::log_worker::{Failed, Worker};
use crate::disk::open_log::OpenLog;
use crate::disk::pool::Pool;
use crate::disk::spool::OpenSpool;
use crate::supervisor::Supervisor;

/// The capacity of the job queue of a log. It cannot overflow: only one commit group and one checkpoint read are
/// in flight at a time.
const JOBS_MAX: usize = 8;
/// The capacity of the queue from all disk threads to the driver.
pub(crate) const DISK_INPUTS_MAX: usize = 8;
/// The number of logs that keep their files open. Later ones open them for each commit group, so that the limit on open
/// files is no limit on stores.
const LOGS_WITH_OPEN_FILES_MAX: usize = 32;

/// A type-erased file system for data directories.
pub trait Disks: Send + Sync {
    /// Opens and locks a data directory. Blocks.
    fn open(&self, dir: &Path) -> Result<Box<dyn DataDirectory>, StorageError>;
    /// Whether this is the operating system's file system, and so can hold an identity file.
    fn is_real(&self) -> bool;
}

/// A data directory that stays locked until its last log is closed.
pub trait DataDirectory: Send + Sync {
    /// The supervisor of the directory's threads, and so of its node.
    fn supervisor(&self) -> &Supervisor;
    /// Returns the names of the stores in the directory.
    fn stores(&self) -> Result<Vec<String>, StorageError>;
    /// Returns the feature that the kind of a stored store needs, and changes no file. `None`: each build has the kind.
    /// Blocks.
    fn feature_of(&self, store: &str) -> Result<Option<&'static str>, StorageError>;
    /// Deletes the files of a store whose log is closed. Blocks.
    fn remove_store(&self, store: &StoreName) -> Result<(), StorageError>;
    /// The path of the node's identity file.
    fn identity_path(&self) -> PathBuf;
    /// Returns an error with the name of the store's newest log file, if that file was deleted.
    fn missing_log_file(&self, store: &StoreName) -> Result<Option<StorageError>, StorageError>;
    /// Whether a store's log comes from a backup, and has not synced a batch since.
    fn is_backup(&self, store: &StoreName) -> Result<bool, StorageError>;
    /// Whether a power cut may have lost batches whose sync was deferred.
    fn may_lack_batches(&self, store: &StoreName) -> Result<bool, StorageError>;

    /// Reads a small file of the node, such as its roster.
    fn read_list(&self, file: &str) -> Result<Vec<u8>, StorageError>;
    /// Replaces a small file of the node.
    fn write_list(&self, file: &str, bytes: &[u8]) -> Result<(), StorageError>;
    /// Opens the spool of a store. Blocks.
    fn open_spool(&self, store: &StoreName) -> Result<OpenSpool, StorageError>;
    /// Returns a reader of the principals and reasons of a store's changes.
    fn attributions(&self, store: &StoreName) -> Result<Arc<dyn AttributionSource>, StorageError>;
    /// Whether a replica has collected the attributions of other authors.
    fn has_collected_attributions(&self, store: &StoreName) -> bool;
    /// Returns a reader of the store's log, and whether it has a kept history.
    fn log_files(&self, store: &StoreName) -> Result<(Arc<dyn LogSource>, bool), StorageError>;
    /// Opens the blobs of a store. Blocks.
    fn open_blobs(
        &self,
        store: &StoreName,
        limits: BlobLimits,
    ) -> Result<Box<dyn BlobStore>, StorageError>;
    /// Begins to read the log of a store. `inputs` receives its content, and the results of later jobs.
    fn open_store(
        &self,
        store: &StoreName,
        id: [u8; 16],
        inputs: mpsc::Sender<Input>,
        skips_replay: bool,
        replica: Option<(StoreId, Replication)>,
    ) -> std::io::Result<Opening>;
}

/// A store's log, and the signal that it has been read.
pub struct Opening {
    pub(crate) disk: Disk,
    pub(crate) ready: oneshot::Receiver<Result<(), StorageError>>,
}

/// The driver's handle to a store's log. When the handle is dropped, the log closes on its own.
pub(crate) struct Disk {
    jobs: mpsc::Sender<Job>,
    // Dropped after `jobs`, so that the log finds its queue closed.
    berth: WakeOnDrop,
    ended: oneshot::Receiver<()>,
    /// The number of completed replays of the log.
    recoveries: u64,
}

struct WakeOnDrop(Arc<Berth>);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        self.0.wake_in_turn();
    }
}

#[derive(Debug)]
pub(crate) enum Job {
    Persist {
        /// The value of [`Disk::recoveries`] when this job was sent. A commit group from before the last recovery is
        /// void, because its store was notified that the log failed.
        recoveries: u64,
        commit_group: u64,
        records: Vec<Vec<u8>>,
        syncs: bool,
        attributions: AttributionBatch,
    },
    Checkpoint {
        commit_group: u64,
        image: Box<Image>,
    },
    Prune {
        /// Whether the files move into the recent history.
        keeps_recent: bool,
    },
    /// A checkpoint was verified, so older files can be deleted.
    Remove { prunable: Prunable },
}

impl Disk {
    /// Queues a job. Hands the job back as an error if the log is closed or its queue is full.
    pub(crate) fn take(&self, job: Job) -> Result<(), Job> {
        self.jobs
            .try_send(job)
            .map_err(mpsc::error::TrySendError::into_inner)?;
        self.berth.0.wake();
        Ok(())
    }

    pub(crate) fn recoveries(&self) -> u64 {
        self.recoveries
    }

    /// Counts a completed replay, just before the store is notified of it.
    pub(crate) fn recovered(&mut self) {
        self.recoveries += 1;
    }

    /// Checks in the background that the files of these logs still exist.
    pub(crate) fn check_files<'a>(disks: impl Iterator<Item = &'a Self>) {
        let berths = Vec::from_iter(disks.map(|disk| disk.berth.0.clone()));
        if let Some(pool) = berths.first().map(|berth| berth.pool.clone())
            && !pool.has_waiting_chores()
        {
            pool.run_chore(move || berths.iter().for_each(|berth| berth.check_files()));
        }
    }

    /// Waits until all jobs are done and the log is closed.
    pub(crate) async fn close(self) {
        drop(self.jobs);
        self.berth.0.wake();
        let _ = self.ended.await;
    }
}

/// Data directories on one [`Vfs`].
pub struct VfsDisks<V> {
    /// The file system.
    pub vfs: V,
    /// Whether `vfs` is the operating system's file system.
    pub is_real: bool,
}

impl<V: Vfs> Disks for VfsDisks<V> {
    fn open(&self, dir: &Path) -> Result<Box<dyn DataDirectory>, StorageError> {
        let dir = DataDir::open(self.vfs.clone(), dir)?;
        if let Some(step) = dhlrs_storage::unexpanded_step(dir.dir()) {
            tracing::warn!(
                "the data is in a directory that is called `{step}`, because no shell has expanded {}: move the \
                 data, and specify its full path",
                dir.dir().display()
            );
        }
        if !dir.syncs_names() {
            warn!(
                dir = %dir.dir().display(),
                "this file system cannot sync directories: a power cut can lose recently created files"
            );
        }
        for store in dir.stores_without_log()? {
            warn!(
                dir = %dir.store_dir(&store)?.display(),
                %store,
                "this store has a directory but no log files. If they were deleted, stop this node and put the directory back \
                 from a backup"
            );
        }
        Ok(Box::new(VfsDataDirectory {
            dir: Arc::new(dir),
            pool: Arc::default(),
            opened_logs: AtomicUsize::new(0),
        }))
    }

    fn is_real(&self) -> bool {
        self.is_real
    }
}

struct VfsDataDirectory<V: Vfs> {
    dir: Arc<DataDir<V>>,
    pool: Arc<Pool>,
    opened_logs: AtomicUsize,
}

impl<V: Vfs> Drop for VfsDataDirectory<V> {
    fn drop(&mut self) {
        self.pool.close();
    }
}

impl<V: Vfs> DataDirectory for VfsDataDirectory<V> {
    fn supervisor(&self) -> &Supervisor {
        &self.pool.supervisor
    }

    fn stores(&self) -> Result<Vec<String>, StorageError> {
        self.dir.stores()
    }

    fn feature_of(&self, store: &str) -> Result<Option<&'static str>, StorageError> {
        feature::of_store(&self.dir, store)
    }

    fn remove_store(&self, store: &StoreName) -> Result<(), StorageError> {
        self.dir.remove_store(store.as_str())
    }

    fn identity_path(&self) -> PathBuf {
        self.dir.identity_path()
    }

    fn missing_log_file(&self, store: &StoreName) -> Result<Option<StorageError>, StorageError> {
        self.dir.missing_log_file(store.as_str())
    }

    fn is_backup(&self, store: &StoreName) -> Result<bool, StorageError> {
        self.dir.is_backup(store.as_str())
    }

    fn may_lack_batches(&self, store: &StoreName) -> Result<bool, StorageError> {
        self.dir.may_lack_batches(store.as_str())
    }

    fn read_list(&self, file: &str) -> Result<Vec<u8>, StorageError> {
        self.dir.read_list(file)
    }

    fn write_list(&self, file: &str, bytes: &[u8]) -> Result<(), StorageError> {
        self.dir.write_list(file, bytes)
    }

    fn open_spool(&self, store: &StoreName) -> Result<OpenSpool, StorageError> {
        OpenSpool::new(&self.dir, store, 1)
    }

    fn attributions(&self, store: &StoreName) -> Result<Arc<dyn AttributionSource>, StorageError> {
        let files = self.dir.attributions(store.as_str())?;
        Ok(attributions::attribution_source(files))
    }

    fn has_collected_attributions(&self, store: &StoreName) -> bool {
        let files = self.dir.attributions(store.as_str());
        files.is_ok_and(|files| files.has_other_authors().unwrap_or(false))
    }

    fn log_files(&self, store: &StoreName) -> Result<(Arc<dyn LogSource>, bool), StorageError> {
        let files = self.dir.kept_history(store.as_str())?;
        let is_kept = files.is_kept();
        Ok((kept_log::log_source(files), is_kept))
    }

    fn open_blobs(
        &self,
        store: &StoreName,
        limits: BlobLimits,
    ) -> Result<Box<dyn BlobStore>, StorageError> {
        Ok(Box::new(self.dir.open_blobs(store.as_str(), limits)?))
    }

    fn open_store(
        &self,
        store: &StoreName,
        id: [u8; 16],
        inputs: mpsc::Sender<Input>,
        skips_replay: bool,
        replica: Option<(StoreId, Replication)>,
    ) -> std::io::Result<Opening> {
        let (jobs, todo) = mpsc::channel(JOBS_MAX);
        let (is_ready, ready) = oneshot::channel();
        let (has_ended, ended) = oneshot::channel();
        let worker = Worker {
            store: store.clone(),
            jobs: todo,
            to_jobs: jobs.downgrade(),
            inputs,
            skips_replay,
            keeps_files_open: self.opened_logs.fetch_add(1, Ordering::Relaxed)
                < LOGS_WITH_OPEN_FILES_MAX,
            replica,
            recoveries: Cell::new(0),
        };
        let dir = self.dir.clone();
        let berth = Berth::new(self.pool.clone());
        let disk = Disk {
            jobs,
            berth: WakeOnDrop(berth.clone()),
            ended,
            recoveries: 0,
        };
        self.pool.start()?;
        self.pool.run_chore(
            move || match OpenLog::start(worker, &berth, has_ended, dir, id) {
                Ok(()) => drop(is_ready.send(Ok(()))),
                Err(Failed::Storage(error)) => drop(is_ready.send(Err(error))),
                Err(Failed::DriverGone) => {}
            },
        );
        Ok(Opening { disk, ready })
    }
}

/// Displays a storage error with the operating system's message.
pub struct Cause<'a>(pub &'a StorageError);

impl fmt::Display for Cause<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)?;
        match std::error::Error::source(self.0) {
            Some(source) => write!(f, ": {source}"),
            None => Ok(()),
        }
    }
}
