//! The blobs of all stores of a node, on a thread of their own: no ticket waits for them. The thread also saves the names
//! of neighbours.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use dhlrs_blob::BlobHash;
use dhlrs_engine::BLOB_JOBS_MAX;
use dhlrs_engine::port::Input;
use dhlrs_path::StoreName;
use dhlrs_storage::{BlobLimits, Blobs, MemoryVfs, StorageError, StorageErrorKind, Vfs};
use dhlrs_wire::{
    BlobReply, BlobRequest, KnownName, PRUNED_LISTED_MAX, PrunedBlobs, Refusal, RefusalKind,
};
use tokio::sync::{mpsc, oneshot, watch};
use tracing::warn;

use crate::disk::names;
use crate::disk::{Cause, DataDirectory};

/// All blobs of a store that is kept in memory, unless it is told otherwise: 256 MiB.
const MEMORY_BYTES_MAX: u64 = 256 << 20;

/// Room in the queue beside [`BLOB_JOBS_MAX`], for a pruning and for names.
const OTHER_JOBS_MAX: usize = 16;

/// The driver's end of the thread. Dropping it lets the thread end by itself.
#[derive(Debug)]
pub(crate) struct BlobDisk {
    jobs: mpsc::Sender<BlobJob>,
    ended: oneshot::Receiver<()>,
    places: watch::Sender<BTreeMap<StoreName, BlobPlace>>,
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
    SaveNames(Vec<KnownName>),
}

/// Where the blobs of a store are kept, and how much of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlobPlace {
    pub(crate) is_durable: bool,
    pub(crate) limits: BlobLimits,
}

impl BlobPlace {
    /// Of what is `None` there is as much as is usual.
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

/// The blobs of one store on some file system; hides which one.
pub(crate) trait BlobStore: Send {
    /// `None` if there is no such blob, or not so much of it.
    fn answer(
        &mut self,
        now_ms: u64,
        request: BlobRequest,
    ) -> Result<Option<BlobReply>, StorageError>;

    /// Deletes the whole blobs that are not named.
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
    /// Starts the thread, which says to `inputs` what became of each job.
    pub(crate) fn start(
        data: Option<Arc<dyn DataDirectory>>,
        has_stores: bool,
        inputs: mpsc::Sender<Input>,
    ) -> std::io::Result<Self> {
        let (jobs, mut todo) = mpsc::channel::<BlobJob>(BLOB_JOBS_MAX + OTHER_JOBS_MAX);
        let (has_ended, ended) = oneshot::channel();
        let places = watch::Sender::default();
        // A client has no stores, and may live for a millisecond.
        if data.is_none() && !has_stores {
            return Ok(Self {
                jobs,
                ended,
                places,
            });
        }
        let mut worker = Worker {
            data,
            places: places.subscribe(),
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
        if has_files {
            let runtime = tokio::runtime::Handle::current();
            thread::Builder::new()
                .name("dhlrs blobs".to_owned())
                .spawn(move || runtime.block_on(work))?;
        } else {
            // No job blocks, and a paused clock of tokio would not wait for a thread.
            tokio::spawn(work);
        }
        Ok(Self {
            jobs,
            ended,
            places,
        })
    }

    pub(crate) fn add(&self, store: StoreName, place: BlobPlace) {
        self.places
            .send_modify(|places| _ = places.insert(store, place));
    }

    /// Hands over a job; `false` if the thread has ended or is swamped.
    pub(crate) fn take(&self, job: BlobJob) -> bool {
        self.jobs.try_send(job).is_ok()
    }

    /// Waits until all jobs are done: the last piece of a blob that was fetched may be among them.
    pub(crate) async fn close(self) {
        let Self { jobs, ended, .. } = self;
        drop(jobs);
        // An error means the same: the thread is gone.
        let _ = ended.await;
    }
}

struct Worker {
    data: Option<Arc<dyn DataDirectory>>,
    places: watch::Receiver<BTreeMap<StoreName, BlobPlace>>,
    open: BTreeMap<StoreName, Box<dyn BlobStore>>,
    started: Instant,
}

impl Worker {
    /// Returns the result for the engine. `None`: the job has none.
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
            // It is fetched again from a node that has it whole.
            Err(error) if error.is_damage() => {
                warn!(%store, %error, "a blob is damaged");
                Ok(None)
            }
            answered => answered.map_err(|error| refusal(store, &error)),
        }
    }

    /// The blobs of a store, opened when they are asked for first.
    fn store(&mut self, name: &StoreName) -> Result<&mut Box<dyn BlobStore>, StorageError> {
        let entry = match self.open.entry(name.clone()) {
            Entry::Occupied(open) => return Ok(open.into_mut()),
            Entry::Vacant(entry) => entry,
        };
        // The engine asks for stores that are there.
        let usual = || BlobPlace::new(false, None, None);
        let BlobPlace { is_durable, limits } = self
            .places
            .borrow()
            .get(name)
            .copied()
            .unwrap_or_else(usual);
        let blobs = match self.data.as_ref().filter(|_| is_durable) {
            Some(data) => data.open_blobs(name, limits)?,
            None => Box::new(Blobs::open(MemoryVfs::new(), "blobs", limits)?),
        };
        Ok(entry.insert(blobs))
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
                "no room for a blob of {bytes} bytes: the blobs of store {store} take {used} of {limit}. \
                 `dhlrs attachments prune '//{store}'` deletes those that nothing names. An interrupted upload counts \
                 for 30 s more"
            ),
        ),
        StorageErrorKind::BadPiece => (RefusalKind::Invalid, error.to_string()),
        // Begins again, and goes on from the first piece that is missing.
        StorageErrorKind::NotBegun => (RefusalKind::Unavailable, error.to_string()),
        _ => {
            warn!(%store, error = %Cause(error), "a blob could not be read or written");
            (RefusalKind::Unavailable, Cause(error).to_string())
        }
    };
    Refusal::new(kind, message)
}
