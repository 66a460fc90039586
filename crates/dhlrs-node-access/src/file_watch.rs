//! Detects that files have changed and are no longer being written.
//!
//! The watcher polls, because file system notifications miss replaced symbolic links and changes on network drives.

use std::convert::Infallible;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use dhlrs_node_core::NodeHandle;
use dhlrs_wire::ProblemKind;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// The polling interval. A change is reported once two consecutive polls agree, so after one or two
/// intervals.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[doc(hidden)]
#[derive(Debug)]
pub struct FileWatch {
    paths: Vec<PathBuf>,
    /// The states that were last reported.
    taken: Vec<Option<FileState>>,
    /// The file states at the last poll.
    seen: Vec<Option<FileState>>,
    next_poll: Instant,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct FileState {
    bytes: u64,
    modified: Option<SystemTime>,
    /// The inode and its ctime. They reveal a changed mode, and a copied file with a preserved
    /// modification time.
    #[cfg(unix)]
    inode: (u64, i64, i64),
}

/// The reason for reading files again.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileChange {
    Seen,
    /// The operator has requested a reload, and so vouches that the files are complete.
    Announced,
}

impl FileChange {
    /// # Errors
    ///
    /// Checks that the last line is not truncated. A line that has lost its scopes would grant more rights than
    /// intended.
    pub fn check_complete(self, text: &str) -> Result<(), &'static str> {
        match self == Self::Announced || text.is_empty() || text.ends_with('\n') {
            true => Ok(()),
            false => Err("it may be half-written: end its last line with a line break"),
        }
    }
}

impl FileWatch {
    /// Create the watcher before the files are first read. A pipe can be read only once, so no change is reported if
    /// any path is a pipe.
    #[must_use]
    pub fn new(mut paths: Vec<PathBuf>) -> Self {
        if !paths.iter().all(|path| path.is_file()) {
            if let Some(file) = paths
                .iter()
                .find(|path| path.is_file())
                .filter(|_| paths.iter().all(|path| path.exists()))
            {
                tracing::warn!(
                    "{} is read only at the start, because a file that is loaded with it is a pipe",
                    file.display()
                );
            }
            paths.clear();
        }
        Self::of(paths)
    }

    /// Like [`new`](Self::new), for a file that need not exist yet.
    pub(crate) fn expecting(path: PathBuf) -> Self {
        if path.exists() {
            Self::new(vec![path])
        } else {
            Self::of(vec![path])
        }
    }

    fn of(paths: Vec<PathBuf>) -> Self {
        let seen = states(&paths);
        Self {
            paths,
            taken: seen.clone(),
            seen,
            next_poll: Instant::now(),
        }
    }

    /// Calls `read` after each change. An error from `read` is reported as a problem in the node's status.
    pub async fn follow(
        mut self,
        node: NodeHandle,
        mut read: impl FnMut(FileChange) -> Result<(), String>,
    ) -> Infallible {
        let mut reloads = node.shared().reloads.subscribe();
        loop {
            let outcome = read(self.next(&mut reloads).await);
            self.report(&node, outcome).await;
        }
    }

    /// Dropping the future loses no change.
    pub(crate) async fn next(&mut self, reloads: &mut watch::Receiver<()>) -> FileChange {
        if self.paths.is_empty() {
            return std::future::pending().await;
        }
        loop {
            let change = tokio::select! {
                Ok(()) = reloads.changed() => FileChange::Announced,
                () = sleep_until(self.next_poll) => FileChange::Seen,
            };
            self.next_poll = Instant::now() + POLL_INTERVAL;
            let before = std::mem::replace(&mut self.seen, states(&self.paths));
            if change == FileChange::Announced || before == self.seen && self.seen != self.taken {
                self.taken.clone_from(&self.seen);
                return change;
            }
        }
    }

    pub(crate) async fn report(&self, node: &NodeHandle, outcome: Result<(), String>) {
        let message = outcome
            .err()
            .map(|why| format!("a changed file was not loaded: {why}"));
        node.shared()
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
