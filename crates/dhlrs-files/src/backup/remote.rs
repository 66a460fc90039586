//! Takes a backup of another node over the network.

use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_node_core::NodeHandle;
use dhlrs_path::NodeName;
use dhlrs_storage::{BackupWriter, OsVfs};
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{BackupPage, BackupRequest};

use super::{BackupReport, check_empty, not_copied};
use crate::error::{FileError, FileErrorKind};
use crate::progress::Progress;

/// The minimum time for which one page is awaited.
const TIMEOUT_MIN: Duration = Duration::from_secs(30);
/// The time allowed for notifying the node of an abandoned backup.
const ABANDON_TIME_MAX: Duration = Duration::from_secs(1);

/// Copies the data directory of a directly connected node or cluster member. The caller must be an admin there.
///
/// The copy has every write that the node or its cluster has acknowledged before, and no private key. A node that starts from
/// it has a new key.
///
/// ```no_run
/// # async fn back_up() -> Result<(), Box<dyn std::error::Error>> {
/// use dhlrs_files::RemoteBackup;
/// use dhlrs_node::{Identity, Node};
///
/// let client = Node::builder("office/backup".parse()?).client(true).identity(Identity::load_or_create("admin.key")?);
/// let client = client.connect("ws://shop.example:7411").start().await?;
/// let shop = client.connected(std::time::Duration::from_secs(5)).await?;
/// let report = RemoteBackup::new(&client, shop, "backups/monday").run().await?;
/// println!("{} bytes", report.bytes);
/// # Ok(()) }
/// ```
#[derive(Debug)]
#[must_use = "nothing is copied without `run`"]
pub struct RemoteBackup {
    client: NodeHandle,
    node: NodeName,
    target: PathBuf,
    timeout: Duration,
    progress: Progress,
}

impl RemoteBackup {
    /// Describes a backup of `node`, a neighbour of `client`, into a new or empty directory.
    pub fn new(client: impl Into<NodeHandle>, node: NodeName, target: impl Into<PathBuf>) -> Self {
        Self {
            client: client.into(),
            node,
            target: target.into(),
            timeout: TIMEOUT_MIN,
            progress: Progress::default(),
        }
    }

    /// Sets how long to wait for each page of at most 512 KiB. The default and the minimum are 30 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout.max(TIMEOUT_MIN);
        self
    }

    /// Sets a callback that receives the number of bytes copied so far. The total is unknown.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Copies the files, and checks the copy as [`Backup::run`](crate::Backup::run) does.
    ///
    /// # Errors
    ///
    /// `Request` if the caller is no admin, the connection is lost, or the cluster has no quorum; `TargetNotEmpty`; `Copy` if
    /// the target cannot be written, or a log is damaged. After a failure, delete the incomplete target.
    pub async fn run(mut self) -> Result<BackupReport, FileError> {
        let target = self.target.clone();
        on_thread(move || check_empty(&target)).await?;
        let backup = RandomState::new().hash_one(&self.target);
        if let Err(error) = self.copy(backup).await {
            let _ = self.ask(backup, None, ABANDON_TIME_MAX).await;
            return Err(error);
        }
        on_thread(move || BackupReport::of(&self.target, self.progress.done)).await
    }

    async fn copy(&mut self, backup: u64) -> Result<(), FileError> {
        // A refusal leaves no directory behind. It may follow empty pages, while a member waits for a quorum.
        let (mut page, mut next) = (BackupPage::default(), 0);
        while page.pieces.is_empty() && !page.is_last {
            page = self.ask(backup, Some(next), self.timeout).await?;
            next += 1;
        }
        let target = self.target.clone();
        let create = move || BackupWriter::create(OsVfs::new(), &target).map_err(not_copied);
        let mut writer = on_thread(create).await?;
        for number in next.. {
            let BackupPage { pieces, is_last } = page;
            let bytes = pieces.iter().map(|piece| piece.bytes.len() as u64).sum();
            writer = on_thread(move || {
                for piece in pieces {
                    let written = writer.write(piece.file.as_ref(), &piece.bytes);
                    written.map_err(not_copied)?;
                }
                Ok(writer)
            })
            .await?;
            self.progress.advance(bytes);
            if is_last {
                break;
            }
            page = self.ask(backup, Some(number), self.timeout).await?;
        }
        on_thread(move || writer.finish().map_err(not_copied)).await
    }

    /// Takes `&mut self`, because the callback is not `Sync`.
    async fn ask(
        &mut self,
        backup: u64,
        page: Option<u64>,
        timeout: Duration,
    ) -> Result<BackupPage, FileError> {
        let request = AdminRequest::Backup(BackupRequest { backup, page });
        match self.client.administer(&self.node, request, timeout).await? {
            AdminReply::Backup(page) => Ok(page),
            _ => Err(FileError::new(
                FileErrorKind::InvalidAnswer,
                "the node has not answered with a page of the backup",
            )),
        }
    }
}

async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, FileError> + Send + 'static,
) -> Result<T, FileError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|cause| FileError::broke_off("the backup", &cause))?
}
