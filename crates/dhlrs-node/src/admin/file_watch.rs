//! Notices when files have changed, and their writer has finished.
//!
//! It polls, because the events of a file system miss replaced symbolic links and network drives.

use std::convert::Infallible;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use dhlrs_wire::ProblemKind;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::api::node_handle::NodeHandle;

/// A change counts when two looks in a row have seen the same. So it takes one or two pauses.
const LOOK_PAUSE: Duration = Duration::from_millis(500);

#[doc(hidden)]
#[derive(Debug)]
pub struct FileWatch {
    paths: Vec<PathBuf>,
    /// The states that were last reported.
    taken: Vec<Option<FileState>>,
    /// The states at the last look.
    seen: Vec<Option<FileState>>,
    next_look: Instant,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct FileState {
    bytes: u64,
    modified: Option<SystemTime>,
    /// The inode, and the time of its last change. They show a new mode, and a copy that has kept its date.
    #[cfg(unix)]
    inode: (u64, i64, i64),
}

/// The reason for reading files again.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileChange {
    Seen,
    /// The operator has asked for it, and so vouches that the files are complete.
    Announced,
}

impl FileChange {
    /// # Errors
    ///
    /// The last line may be cut off. Without its places, a line would give more rights.
    pub fn check_complete(self, text: &str) -> Result<(), &'static str> {
        match self == Self::Announced || text.is_empty() || text.ends_with('\n') {
            true => Ok(()),
            false => Err("it may be half-written: end its last line with a line break"),
        }
    }
}

impl FileWatch {
    /// Call it before the files are first read. A pipe can be read only once, so with one among them no change is reported.
    #[must_use]
    pub fn new(mut paths: Vec<PathBuf>) -> Self {
        if !paths.iter().all(|path| path.is_file()) {
            if let Some(file) = paths
                .iter()
                .find(|path| path.is_file())
                .filter(|_| paths.iter().all(|path| path.exists()))
            {
                tracing::warn!(
                    "{} is read only at the start, because it belongs to a pipe",
                    file.display()
                );
            }
            paths.clear();
        }
        let seen = states(&paths);
        Self {
            paths,
            taken: seen.clone(),
            seen,
            next_look: Instant::now(),
        }
    }

    /// Calls `read` after each change. Its error is a problem in the status of the node.
    pub async fn follow(
        mut self,
        node: NodeHandle,
        mut read: impl FnMut(FileChange) -> Result<(), String>,
    ) -> Infallible {
        let mut reloads = node.shared.reloads.subscribe();
        loop {
            let outcome = read(self.next(&mut reloads).await);
            self.report(&node, outcome).await;
        }
    }

    /// Dropping the future loses no change.
    pub(super) async fn next(&mut self, reloads: &mut watch::Receiver<()>) -> FileChange {
        if self.paths.is_empty() {
            return std::future::pending().await;
        }
        loop {
            let change = tokio::select! {
                Ok(()) = reloads.changed() => FileChange::Announced,
                () = sleep_until(self.next_look) => FileChange::Seen,
            };
            self.next_look = Instant::now() + LOOK_PAUSE;
            let before = std::mem::replace(&mut self.seen, states(&self.paths));
            if change == FileChange::Announced || before == self.seen && self.seen != self.taken {
                self.taken.clone_from(&self.seen);
                return change;
            }
        }
    }

    pub(super) async fn report(&self, node: &NodeHandle, outcome: Result<(), String>) {
        let message = outcome
            .err()
            .map(|why| format!("a changed file is not used: {why}"));
        node.shared
            .report_problem(
                ProblemKind::FileRefused,
                format!("{:?}", self.paths),
                message,
            )
            .await;
    }
}

fn states(paths: &[PathBuf]) -> Vec<Option<FileState>> {
    #[cfg(unix)]
    use std::os::unix::fs::MetadataExt;

    let state = |file: fs::Metadata| FileState {
        bytes: file.len(),
        modified: file.modified().ok(),
        #[cfg(unix)]
        inode: (file.ino(), file.ctime(), file.ctime_nsec()),
    };
    paths
        .iter()
        .map(|path| fs::metadata(path).ok().map(state))
        .collect()
}
