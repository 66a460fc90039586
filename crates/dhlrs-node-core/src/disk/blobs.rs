//! Stores the blobs of all stores of a node on a dedicated thread, so that commit groups never wait for blob IO. The
//! thread also saves the names of neighbours.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use dhlrs_blob::BlobHash;
use dhlrs_engine::BLOB_JOBS_MAX;
use dhlrs_engine::Input;
use dhlrs_path::StoreName;
use dhlrs_storage::{BlobLimits, Blobs, MemoryVfs, StorageError, StorageErrorKind, Vfs};
use dhlrs_wire::{
    BlobReply, BlobRequest, KnownName, PRUNED_LISTED_MAX, PrunedBlobs, Refusal, RefusalKind,
};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::warn;

use crate::disk::{Cause, DataDirectory};
use crate::disk::{names, roster};

/// The default limit for all blobs of an in-memory store: 256 MiB.
const MEMORY_BYTES_MAX: u64 = 256 << 20;

/// Queue capacity in addition to [`BLOB_JOBS_MAX`], for jobs that prune blobs or save names.
const OTHER_JOBS_MAX: usize = 16;

/// The number of stores whose blobs stay open while they are idle. An interrupted upload keeps its file open.
const IDLE_STORES_MAX: usize = 32;
const IDLE_TIME: std::time::Duration = std::time::Duration::from_secs(60);

/// The driver's handle to the blob thread. When the handle is dropped, the thread exits on its own.
#[derive(Debug)]
pub(crate) struct BlobDisk {
    jobs: mpsc::Sender<BlobJob>,
    ended: oneshot::Receiver<()>,
    by_store: watch::Sender<BTreeMap<StoreName, BlobSettings>>,
}

#[derive(Debug)]
pub(crate) enum BlobJob {
    Request {
        store: StoreName,
        job: u64,
        request: BlobRequest,
    },
    Prune {
        store: StoreName,
        job: u64,
        named: BTreeSet<BlobHash>,
        dry_run: bool,
    },
    /// Closes the blobs of a store, and then drops the sender.
    Close(StoreName, oneshot::Sender<()>),
    SaveNames(Vec<KnownName>),
    SaveRoster(Vec<dhlrs_wire::KnownReplica>),
}

/// The location and the size limits of a store's blobs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlobSettings {
    pub(crate) is_durable: bool,
    pub(crate) limits: BlobLimits,
}

impl BlobSettings {
    /// A limit of `None` selects the default.
    pub(crate) fn new(is_durable: bool, one: Option<u64>, all: Option<u64>) -> Self {
        let usual = BlobLimits::default();
        let usual_in_all = match is_durable {
            true => usual.all_bytes_max,
            false => MEMORY_BYTES_MAX,
        };
        let limits = BlobLimits {
            blob_bytes_max: one
                .unwrap_or(usual.blob_bytes_max)
                .min(usual.blob_bytes_max),
            all_bytes_max: all.unwrap_or(usual_in_all),
        };
        Self { is_durable, limits }
    }
}

/// The blobs of one store, on a type-erased file system.
pub trait BlobStore: Send {
    /// `None` if the blob, or the requested part of it, is missing.
    fn answer(
        &mut self,
        now_ms: u64,
        request: BlobRequest,
    ) -> Result<Option<BlobReply>, StorageError>;

    /// Deletes the complete blobs that are unreferenced.
    fn prune(
        &mut self,
        named: &BTreeSet<BlobHash>,
        dry_run: bool,
    ) -> Result<PrunedBlobs, StorageError>;
}

impl<V: Vfs> BlobStore for Blobs<V> {
    fn answer(
        &mut self,
        now_ms: u64,
        request: BlobRequest,
    ) -> Result<Option<BlobReply>, StorageError> {
        let held = |pieces| Some(BlobReply::Held { pieces });
        Ok(match request {
            BlobRequest::Find(id) => self.has(id)?.then_some(BlobReply::Found),
            BlobRequest::Revive(id) => self.revive(now_ms, id)?.then_some(BlobReply::Found),
            BlobRequest::Outline { id, .. } => self.outline(id)?.map(BlobReply::Outline),
            BlobRequest::Piece { id, index, .. } => self.piece(id, index)?.map(BlobReply::Piece),
            BlobRequest::Offer(outline) => held(self.begin(now_ms, &outline)?),
            BlobRequest::Put { id, index, bytes } => held(self.put(now_ms, id, index, &bytes)?),
        })
    }

    fn prune(
        &mut self,
        named: &BTreeSet<BlobHash>,
        dry_run: bool,
    ) -> Result<PrunedBlobs, StorageError> {
        let mut pruned = PrunedBlobs::default();
        for id in self.list()? {
            if named.contains(&id.hash) {
                continue;
            }
            if !dry_run {
                self.remove(id)?;
            }
            pruned.blobs += 1;
            pruned.bytes += id.size_bytes;
            if pruned.listed.len() < PRUNED_LISTED_MAX {
                pruned.listed.push(id);
            }
        }
        Ok(pruned)
    }
}

impl BlobDisk {
    /// Starts the thread, which reports the result of each job to `inputs`.
    pub(crate) fn start(
        data: Option<Arc<dyn DataDirectory>>,
        has_stores: bool,
        inputs: mpsc::Sender<Input>,
        supervisor: &crate::supervisor::Supervisor,
    ) -> std::io::Result<Self> {
        let (jobs, mut todo) = mpsc::channel::<BlobJob>(BLOB_JOBS_MAX + OTHER_JOBS_MAX);
        let (has_ended, ended) = oneshot::channel();
        let by_store = watch::Sender::default();
        // Start no thread for a client: it has no stores, and may live for only a millisecond.
        if data.is_none() && !has_stores {
            return Ok(Self {
                jobs,
                ended,
                by_store,
            });
        }
        let mut worker = Worker {
            data,
            by_store: by_store.subscribe(),
            open: BTreeMap::new(),
            started: Instant::now(),
        };
        let has_files = worker.data.is_some();
        let work = async move {
            while let Some(job) = todo.recv().await {
                if let Some(input) = worker.execute(job)
                    && inputs.send(input).await.is_err()
                {
                    break;
                }
            }
            // The directory's lock is released before the thread reports its end.
            drop(worker);
            let _ = has_ended.send(());
        };
        let work = supervisor.task("the thread of blobs", work);
        if has_files {
            let runtime = tokio::runtime::Handle::current();
            thread::Builder::new()
                .name("dhlrs blobs".to_owned())
                .spawn(move || runtime.block_on(work))?;
        } else {
            // Use a task instead of a thread: no job blocks, and tokio's paused clock would not wait for a thread.
            tokio::spawn(work);
        }
        Ok(Self {
            jobs,
            ended,
            by_store,
        })
    }

    pub(crate) fn add(&self, store: StoreName, settings: BlobSettings) {
        self.by_store
            .send_modify(|by_store| _ = by_store.insert(store, settings));
    }

    /// Returns a future that ends when the earlier jobs of a store are done, and its files are closed.
    pub(crate) fn remove(&self, store: StoreName) -> impl Future<Output = ()> + use<> {
        let jobs = self.jobs.clone();
        async move {
            let (is_closed, closed) = oneshot::channel();
            if jobs.send(BlobJob::Close(store, is_closed)).await.is_ok() {
                let _ = closed.await;
            }
        }
    }

    /// Queues a job. Returns `false` if the thread has ended or its queue is full.
    pub(crate) fn take(&self, job: BlobJob) -> bool {
        self.jobs.try_send(job).is_ok()
    }

    /// Waits until all jobs are done, because a job may still have to write the last piece of a fetched blob.
    pub(crate) async fn close(self) {
        let Self { jobs, ended, .. } = self;
        drop(jobs);
        // An error also means that the thread has ended.
        let _ = ended.await;
    }
}

struct Worker {
    data: Option<Arc<dyn DataDirectory>>,
    by_store: watch::Receiver<BTreeMap<StoreName, BlobSettings>>,
    open: BTreeMap<StoreName, OpenBlobs>,
    started: Instant,
}

struct OpenBlobs {
    blobs: Box<dyn BlobStore>,
    /// The time of the last job. `None`: the blobs are in memory, and must stay open.
    used: Option<Instant>,
}

impl Worker {
    /// Returns the result for the engine. `None`: the job has no result.
    fn execute(&mut self, job: BlobJob) -> Option<Input> {
        match job {
            BlobJob::Request {
                store,
                job,
                request,
            } => {
                let result = self.answer(&store, request);
                Some(Input::Blob { job, result })
            }
            BlobJob::Prune {
                store,
                job,
                named,
                dry_run,
            } => {
                let blobs = self.store(&store);
                let pruned = blobs.and_then(|blobs| blobs.prune(&named, dry_run));
                let result = pruned.map_err(|error| refusal(&store, &error));
                Some(Input::PrunedBlobs { job, result })
            }
            BlobJob::Close(store, _is_closed) => {
                self.open.remove(&store);
                None
            }
            BlobJob::SaveRoster(rows) => {
                roster::save(self.data.as_deref()?, &rows);
                None
            }
            BlobJob::SaveNames(known) => {
                names::save(self.data.as_deref()?, &known);
                None
            }
        }
    }

    fn answer(
        &mut self,
        store: &StoreName,
        request: BlobRequest,
    ) -> Result<Option<BlobReply>, Refusal> {
        let now_ms = self.started.elapsed().as_millis() as u64;
        let blobs = self.store(store);
        let answered = blobs.and_then(|blobs| blobs.answer(now_ms, request));
        match answered {
            // A damaged blob is fetched again from a node that has an intact copy.
            Err(error) if error.is_damage() => {
                warn!(%store, %error, "a blob is damaged");
                Ok(None)
            }
            answered => answered.map_err(|error| refusal(store, &error)),
        }
    }

    /// Returns the blobs of a store, opened on first use.
    fn store(&mut self, name: &StoreName) -> Result<&mut Box<dyn BlobStore>, StorageError> {
        let now = Instant::now();
        if self.open.len() >= IDLE_STORES_MAX && !self.open.contains_key(name) {
            self.open
                .retain(|_, open| open.used.is_none_or(|used| now - used < IDLE_TIME));
        }
        let entry = match self.open.entry(name.clone()) {
            Entry::Occupied(open) => {
                let open = open.into_mut();
                open.used = open.used.and(Some(now));
                return Ok(&mut open.blobs);
            }
            Entry::Vacant(entry) => entry,
        };
        // The engine only asks for stores that exist.
        let usual = || BlobSettings::new(false, None, None);
        let BlobSettings { is_durable, limits } = self
            .by_store
            .borrow()
            .get(name)
            .copied()
            .unwrap_or_else(usual);
        let blobs = match self.data.as_ref().filter(|_| is_durable) {
            Some(data) => data.open_blobs(name, limits)?,
            None => Box::new(Blobs::open(MemoryVfs::new(), "blobs", limits)?),
        };
        let used = is_durable.then_some(now);
        Ok(&mut entry.insert(OpenBlobs { blobs, used }).blobs)
    }
}

fn refusal(store: &StoreName, error: &StorageError) -> Refusal {
    let (kind, message) = match error.kind() {
        StorageErrorKind::TooLarge { bytes, limit } => (
            RefusalKind::TooLarge,
            format!("blob too large: {bytes} bytes, limit {limit} in store {store}"),
        ),
        StorageErrorKind::OverQuota { bytes, used, limit } => (
            RefusalKind::BlobsFull,
            format!(
                "no room for a blob of {bytes} bytes: the blobs of store {store} use {used} of {limit}. `dhlrs \
                 attachments prune '//{store}'` deletes unreferenced blobs. An interrupted upload counts towards \
                 the quota for another 30 s"
            ),
        ),
        StorageErrorKind::BadPiece => (RefusalKind::Invalid, error.to_string()),
        // The sender begins again, and resumes from the first missing piece.
        StorageErrorKind::NotBegun => (RefusalKind::Unavailable, error.to_string()),
        _ => {
            warn!(%store, error = %Cause(error), "a blob could not be read or written");
            (RefusalKind::Unavailable, Cause(error).to_string())
        }
    };
    Refusal::new(kind, message)
}
