//! The replicas that a new invitation has replaced. Each `old/N` is a data directory, with the key that has written its
//! stores.
//!
//! The file `uncompared` in the directory of an old store means that the new replica may still lack some of the old
//! replica's writes.

pub(crate) mod replacement;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use dhlrs_node_core::{NodeError, NodeErrorKind, NodeHandle, reading_keys};
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_storage::file_names::{BLOBS, FORMAT, OLD, UNCOMPARED};
use dhlrs_storage::{DataDir, LogPosition, OsVfs, Recovered, Vfs};
use dhlrs_store::{OldReplica, PastReader, RejoinProgress, Store};
use dhlrs_wire::ProblemKind;

/// The interval at which the progress of the comparisons is polled.
const PAUSE: Duration = Duration::from_millis(200);

/// The old replicas of a running node that have yet to be compared with their successors.
pub(crate) struct OldReplicas {
    node: NodeHandle,
    dir: PathBuf,
    /// The old data directories of each store, the oldest first.
    waiting: BTreeMap<StoreName, Vec<PathBuf>>,
}

impl OldReplicas {
    /// Passes the old replicas to each open store. Call this before the first link opens, so that no store reports
    /// being in sync before the comparison.
    pub(crate) async fn hand_over(node: NodeHandle, dir: &Path) -> Result<Self, NodeError> {
        let mut waiting = BTreeMap::<_, Vec<_>>::new();
        for path in numbered(dir)?.into_values() {
            if !path.join(FORMAT).exists() {
                continue;
            }
            let old = DataDir::beside(OsVfs::new(), &path)?;
            for store in stores_of(&old)? {
                if old.store_dir(store.as_str())?.join(UNCOMPARED).exists() {
                    waiting.entry(store).or_default().push(path.clone());
                }
            }
        }
        let dir = dir.to_owned();
        let mut replicas = Self { node, dir, waiting };
        replicas.advance_all().await;
        Ok(replicas)
    }

    /// Runs until all old replicas have been compared.
    pub(crate) async fn follow(mut self) {
        while !self.waiting.is_empty() {
            tokio::time::sleep(PAUSE).await;
            self.advance_all().await;
        }
    }

    async fn advance_all(&mut self) {
        for (store, mut paths) in std::mem::take(&mut self.waiting) {
            paths.retain(|path| path.exists());
            let outcome = self.advance(&store, paths.clone()).await;
            let folder = self.dir.join(OLD);
            let old = format!("the old replica of {store} in {}", folder.display());
            let problem = match &outcome {
                Ok(Some(_)) => None,
                Ok(None) => Some(format!(
                    "{old} is waiting for a new replica: give this node the store again, or delete the old replica"
                )),
                Err(error) => Some(format!(
                    "{old} could not be compared with the new replica, and the next start tries again: {error}"
                )),
            };
            let shared = &self.node.shared();
            shared
                .report_problem(ProblemKind::JoinIncomplete, old, problem)
                .await;
            if outcome.is_ok_and(|progress| progress != Some(RejoinProgress::Done)) {
                self.waiting.insert(store, paths);
            }
        }
    }

    /// `None`: the node has no open replica of this name.
    async fn advance(
        &self,
        store: &StoreName,
        paths: Vec<PathBuf>,
    ) -> Result<Option<RejoinProgress>, NodeError> {
        if paths.is_empty() {
            return Ok(Some(RejoinProgress::Done));
        }
        let progress = self.with_store(store, |store| store.replica().rejoin_progress());
        let progress = progress.await.flatten();
        let (dir, name) = (self.dir.clone(), store.clone());
        match progress {
            Some(RejoinProgress::NotBegun) => {
                let replicas = on_thread(move || load(&dir, &name, &paths)).await?;
                self.with_store(store, |store| store.rejoin_from(replicas))
                    .await;
            }
            Some(RejoinProgress::Done) => on_thread(move || note_compared(&name, &paths)).await?,
            Some(RejoinProgress::Waiting) | None => {}
        }
        Ok(progress)
    }

    async fn with_store<T: Send + 'static>(
        &self,
        store: &StoreName,
        act: impl FnOnce(&mut Store) -> T + Send + 'static,
    ) -> Option<T> {
        let (shared, name) = (&self.node.shared(), store.clone());
        let acting = shared.with_engine(move |engine| engine.store_mut(&name).map(act));
        acting.await.ok()?
    }
}

/// Runs file IO on a blocking thread.
pub(crate) async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NodeError> + Send + 'static,
) -> Result<T, NodeError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| {
        let what = "an operation on the data directory was interrupted";
        NodeError::caused_by(NodeErrorKind::Storage, what, error)
    })?
}

fn load(dir: &Path, store: &StoreName, paths: &[PathBuf]) -> Result<Vec<OldReplica>, NodeError> {
    let data = DataDir::beside(OsVfs::new(), dir)?;
    let mut replicas = Vec::new();
    for path in paths {
        let old = DataDir::beside(OsVfs::new(), path)?;
        replicas.extend(read(&old, store)?);
        share_blobs(&old, &data, store)?;
    }
    Ok(replicas)
}

fn note_compared(store: &StoreName, paths: &[PathBuf]) -> Result<(), NodeError> {
    for path in paths {
        let folder = DataDir::beside(OsVfs::new(), path)?.store_dir(store.as_str())?;
        fs::remove_file(folder.join(UNCOMPARED)).map_err(failed_at(&folder))?;
        sync(&folder)?;
    }
    Ok(())
}

/// Reads a whole log. `None`: the store is not a replica.
fn read(data: &DataDir<OsVfs>, store: &StoreName) -> Result<Option<OldReplica>, NodeError> {
    let folder = data.store_dir(store.as_str())?;
    let keys = reading_keys(data.dir())?;
    let keys = keys.ok_or_else(|| failed_at(&folder)(io::Error::other("its key is missing")))?;
    let node = "old/main".parse().map_err(failed_at(&folder))?;
    let mut reader = PastReader::of_whole_log(&StoreAddress::new(node, store.clone()), keys);
    let history = data.history(store.as_str())?;
    let from = history.beginnings()?.pop().unwrap_or(LogPosition::START);
    history.read(from, LogPosition::new(u64::MAX), |piece| {
        let taken = match piece {
            Recovered::Chunk(chunk) => reader.chunk(chunk),
            Recovered::Batch { mut records, .. } => records.try_for_each(|own| reader.record(own)),
        };
        taken.map(|()| true).map_err(failed_at(&folder))
    })?;
    reader.into_old_replica().map_err(failed_at(&folder))
}

/// Gives a store the attachments of its old replica. Attachments are immutable, so a hard link is sufficient.
fn share_blobs(
    old: &DataDir<OsVfs>,
    new: &DataDir<OsVfs>,
    store: &StoreName,
) -> Result<(), NodeError> {
    let folder = new.store_dir(store.as_str())?;
    let (from, to) = (
        old.store_dir(store.as_str())?.join(BLOBS),
        folder.join(BLOBS),
    );
    fs::create_dir_all(&to).map_err(failed_at(&to))?;
    for name in names_in(&from)? {
        let (source, target) = (from.join(&name), to.join(&name));
        let is_wanted = source.is_file() && source.extension().is_none() && !target.exists();
        if is_wanted && fs::hard_link(&source, &target).is_err() {
            copy(&source, &target)?;
        }
    }
    sync(&to)?;
    sync(&folder)
}

/// Copies a file atomically, preserving its mode.
fn copy(from: &Path, to: &Path) -> Result<(), NodeError> {
    let draft = to.with_added_extension("dhlrs-draft");
    // Remove a temporary file left by a crash. If this fails, the next call reports the cause.
    let _ = fs::remove_file(&draft);
    let copied = fs::File::create_new(&draft).and_then(|mut file| {
        // Some file systems have no permission bits.
        let _ = file.set_permissions(fs::metadata(from)?.permissions());
        io::copy(&mut fs::File::open(from)?, &mut file)?;
        file.sync_all()
    });
    copied
        .and_then(|()| fs::rename(&draft, to))
        .map_err(failed_at(to))
}

fn sync(folder: &Path) -> Result<(), NodeError> {
    use io::ErrorKind::{InvalidInput, Unsupported};
    match OsVfs::new().sync_dir(folder) {
        Err(error) if matches!(error.kind(), InvalidInput | Unsupported) => Ok(()),
        synced => synced.map_err(failed_at(folder)),
    }
}

/// Returns the old data directories, keyed by their number.
fn numbered(dir: &Path) -> Result<BTreeMap<u32, PathBuf>, NodeError> {
    let folder = dir.join(OLD);
    let names = names_in(&folder)?.into_iter();
    let numbered = names.filter_map(|name| Some((name.parse().ok()?, folder.join(name))));
    Ok(numbered.collect())
}

fn names_in(folder: &Path) -> Result<Vec<String>, NodeError> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let entries = OsVfs::new().list(folder).map_err(failed_at(folder))?;
    Ok(entries.into_iter().map(|entry| entry.name).collect())
}

fn stores_of(data: &DataDir<OsVfs>) -> Result<Vec<StoreName>, NodeError> {
    let names = data.stores()?.into_iter();
    Ok(names.filter_map(|name| name.parse().ok()).collect())
}

fn failed_at<E: std::error::Error + Send + Sync + 'static>(
    path: &Path,
) -> impl FnOnce(E) -> NodeError {
    move |error| {
        let what = format!("{}: {error}", path.display());
        NodeError::caused_by(NodeErrorKind::Storage, what, error)
    }
}
