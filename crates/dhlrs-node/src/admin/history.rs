//! Deletes expired history, and reports the size of the remaining history in the status.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use dhlrs_storage::{DataDir, OsVfs, StorageError};
use dhlrs_wire::ProblemKind;
use tokio::time::{Instant, sleep};

use crate::clock::ms;
use crate::disk::Cause;
use crate::mailbox::shared::Shared;
use crate::supervisor::joined;

const PAUSE_MIN: Duration = Duration::from_secs(2);
/// The pause is at least this multiple of the last round's duration.
const PAUSE_FACTOR: u32 = 200;

/// Deletes nothing if `keep` is `None`, because the data directories of 0.1 have not saved the option.
pub(crate) async fn tend_history(shared: Arc<Shared>, dirs: Vec<PathBuf>, keep: Option<Duration>) {
    loop {
        let (dirs, began) = (dirs.clone(), Instant::now());
        let round = tokio::task::spawn_blocking(move || {
            dirs.iter()
                .map(|dir| trim(dir, keep))
                .sum::<Result<u64, _>>()
        });
        let Some(round) = joined(round.await) else {
            return;
        };
        let (bytes, problem) = match (round, keep) {
            (Ok(0) | Err(_), None) => (None, None),
            (Ok(bytes), None) => (
                Some(bytes),
                Some(
                    "the stores have history on disk, but --keep-history is not set, so that \
                     history is neither extended nor deleted"
                        .to_owned(),
                ),
            ),
            (Ok(bytes), Some(_)) => (Some(bytes), None),
            (Err(error), Some(_)) => (
                None,
                Some(format!("cannot delete old history: {}", Cause(&error))),
            ),
        };
        let pause = PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR);
        shared
            .report_problem(ProblemKind::HistoryStuck, String::new(), problem)
            .await;
        if shared
            .with_engine(move |engine| engine.report_history(bytes))
            .await
            .is_err()
            || keep.is_none() && bytes.is_none()
        {
            return;
        }
        sleep(pause).await;
    }
}

/// Returns the size of the remaining history in bytes.
fn trim(dir: &Path, keep: Option<Duration>) -> Result<u64, StorageError> {
    let dir = DataDir::beside(OsVfs::new(), dir)?;
    let written_ms = |file: &Path| {
        Some(ms(file
            .metadata()
            .ok()?
            .modified()
            .ok()?
            .duration_since(UNIX_EPOCH)
            .ok()?))
    };
    let trim_store = |store: &String| {
        let history = dir.history(store)?;
        if let Some(keep) = keep {
            history.trim(
                ms(UNIX_EPOCH
                    .elapsed()
                    .unwrap_or_default()
                    .saturating_sub(keep)),
                written_ms,
            )?;
        }
        history.kept_bytes()
    };
    dir.stores()?
        .iter()
        .chain(&dir.stores_without_log()?)
        .map(trim_store)
        .sum()
}
