//! The history from which a restore reads: that of the store's node, or the files of a directory.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_node_core::StoreHandle;
use dhlrs_path::Path;
use dhlrs_store::{BranchChange, EncodedAnswer, PastBranch};
use dhlrs_wire::{PastPoint, ReadTree};

use super::earlier::Earlier;
use crate::error::{FileError, FileErrorKind};
use crate::past::{StoreFiles, data_dir, gone};

/// The shortest time for which a restore waits for the node to read its history.
pub(super) const REPLAY_TIMEOUT_MIN: Duration = Duration::from_secs(300);

pub(super) struct Source {
    store: StoreHandle,
    /// The branch in the earlier state.
    path: Path<'static>,
    timeout: Duration,
    /// `None`: the node reads its own files.
    files: Option<Arc<StoreFiles>>,
}

impl Source {
    pub(super) async fn open(
        store: &StoreHandle,
        path: &Path<'static>,
        dir: Option<PathBuf>,
        timeout: Duration,
    ) -> Result<Self, FileError> {
        let (name, branch) = (store.address().store().clone(), path.clone());
        let open = move |dir: PathBuf| StoreFiles::open(&data_dir(&dir)?, &name, &branch);
        let files = reading(move || dir.map(open).transpose()).await?;
        Ok(Self {
            store: store.clone(),
            path: path.clone(),
            timeout: timeout.max(REPLAY_TIMEOUT_MIN),
            files: files.map(Arc::new),
        })
    }

    /// Reads the branch at a point, and puts it at `to`.
    pub(super) async fn earlier(
        &self,
        at: Option<PastPoint>,
        to: Path<'static>,
    ) -> Result<Earlier, FileError> {
        let (from, files) = (self.path.clone(), self.files.clone());
        let branch = match files.clone() {
            Some(files) => {
                let path = from.clone();
                reading(move || Ok(PastBranch::new(&files.state(at)?, &path, files.is_strong)))
                    .await?
            }
            None => {
                let branch = self.ask(ReadTree::Restorable(at)).await?.decode();
                branch.map_err(invalid_answer)?
            }
        };
        // A time before the first write is a mistake, and would empty the store.
        if branch.revision.number == 0 && at.and_then(PastPoint::wall_ms).is_some() {
            return Err(gone(&"the history", &from, at, 0));
        }
        reading(move || Earlier::new(branch, files.as_deref(), &from, &to)).await
    }

    pub(super) async fn last_changes(&self) -> Result<Vec<BranchChange>, FileError> {
        let Some(files) = self.files.clone() else {
            let changes = self.ask(ReadTree::LastChanges).await?.decode();
            return changes.map_err(invalid_answer);
        };
        reading(move || (files.log.last_changes()).map_err(|cause| files.unreadable(&cause))).await
    }

    async fn ask(&self, tree: ReadTree) -> Result<EncodedAnswer, FileError> {
        let read = self.store.read(&self.path).of_tree(tree);
        let mut rows = read.timeout(self.timeout).await?;
        let mut answer = EncodedAnswer::default();
        while let Some(row) = rows.next().await?
            && answer.push(&row)
        {}
        Ok(answer)
    }
}

fn invalid_answer(cause: impl std::error::Error + Send + Sync + 'static) -> FileError {
    FileError::of(FileErrorKind::InvalidAnswer, cause).at("the node sent an invalid history")
}

/// Reads on another thread.
async fn reading<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, FileError> + Send + 'static,
) -> Result<T, FileError> {
    let outcome = tokio::task::spawn_blocking(read).await;
    outcome.map_err(|cause| FileError::broke_off("reading the log", &cause))?
}
