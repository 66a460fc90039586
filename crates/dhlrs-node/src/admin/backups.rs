//! Sends a backup to an admin, page by page. The caller names no file, and the backup has no private key.

use std::collections::BTreeMap;
use std::mem::take;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_engine::Input;
use dhlrs_identity::PublicKey;
use dhlrs_node_core::internal::{Cause, first_key};
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_storage::file_names::{FIRST_KEY, IDENTITY, NODE_FILES, NODE_FOLDER};
use dhlrs_storage::{BACKUP_PIECE_BYTES_MAX, DataDir, OsVfs, StorageError, without_moves};
use dhlrs_store::LogSource;
use dhlrs_wire::access::AdminReply;
use dhlrs_wire::{BackupPage, BackupPiece, BackupRequest, Refusal, RefusalKind};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The maximum number of backups that a node sends at a time.
const BACKUPS_MAX: usize = 4;
/// A backup ends if its caller asks for no page in this time.
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);
/// A page that takes longer is answered as empty, so that the caller's request does not time out.
const PAGE_TIME_MAX: Duration = Duration::from_secs(2);
/// Any read of a strong store waits for all acknowledged writes. This one finds nothing.
const UNUSED_PATH: &str = "dhlrs-backup-barrier";

/// The backups in progress.
#[derive(Debug, Default)]
pub(crate) struct Backups {
    /// For each caller and backup, the queue of request ids with their page numbers.
    running: BTreeMap<(PublicKey, u64), mpsc::Sender<(u64, u64)>>,
    tasks: JoinSet<()>,
}

impl Backups {
    /// Passes a request to the task of its backup, or refuses it. Waits for no file.
    pub(crate) async fn serve(
        &mut self,
        node: &NodeHandle,
        id: u64,
        caller: PublicKey,
        request: BackupRequest,
    ) {
        while self.tasks.try_join_next().is_some() {}
        self.running.retain(|_, requests| !requests.is_closed());
        let key = (caller, request.backup);
        let Some(page) = request.page else {
            self.running.remove(&key);
            return answer(node, id, Ok(BackupPage::default())).await;
        };
        if page == 0
            && let Err(refusal) = self.begin(node, key)
        {
            return answer(node, id, Err(refusal)).await;
        }
        let requests = self.running.get(&key);
        if requests.is_none_or(|requests| requests.try_send((id, page)).is_err()) {
            answer(node, id, Err(interrupted())).await;
        }
    }

    fn begin(&mut self, node: &NodeHandle, key: (PublicKey, u64)) -> Result<(), Refusal> {
        let Some(usage) = &node.shared().disk_usage else {
            let message = format!("{} has no data directory to back up", node.name());
            return Err(Refusal::new(RefusalKind::Unsupported, message));
        };
        if self.running.len() >= BACKUPS_MAX {
            let message = format!("the node is already sending {BACKUPS_MAX} backups");
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        tracing::info!(target: "dhlrs::access", "key {} takes a backup", key.0);
        let (to_task, requests) = mpsc::channel(1);
        self.running.insert(key, to_task);
        self.tasks
            .spawn(send(node.clone(), usage.dir().to_owned(), requests));
        Ok(())
    }
}

type Pages = mpsc::Sender<Result<BackupPage, Refusal>>;

/// Runs one backup. The thread that reads the files is at most two pages ahead of the caller.
async fn send(node: NodeHandle, dir: PathBuf, requests: mpsc::Receiver<(u64, u64)>) {
    let (to_caller, pages) = mpsc::channel(1);
    let reading = async {
        let logs = confirmed_logs(&node).await;
        let own_key = node.shared().key;
        // The thread ends as soon as `pages` is dropped.
        let _ = tokio::task::spawn_blocking(move || {
            let last = logs.and_then(|logs| read(&dir, own_key, &logs, &to_caller));
            let _ = to_caller.blocking_send(last);
        })
        .await;
    };
    tokio::join!(reading, answer_all(&node, requests, pages));
}

async fn answer_all(
    node: &NodeHandle,
    mut requests: mpsc::Receiver<(u64, u64)>,
    mut pages: mpsc::Receiver<Result<BackupPage, Refusal>>,
) {
    for expected in 0.. {
        let Ok(Some((id, number))) = timeout(IDLE_TIME_MAX, requests.recv()).await else {
            return;
        };
        let page = match timeout(PAGE_TIME_MAX, pages.recv()).await {
            _ if number != expected => Err(interrupted()),
            Ok(page) => page.unwrap_or_else(|| Err(interrupted())),
            Err(_) => Ok(BackupPage::default()),
        };
        let goes_on = page.as_ref().is_ok_and(|page| !page.is_last);
        answer(node, id, page).await;
        if !goes_on {
            return;
        }
    }
}

/// Waits until each strong store has applied all acknowledged writes, and returns the logs of these stores.
async fn confirmed_logs(node: &NodeHandle) -> Result<Vec<Arc<dyn LogSource>>, Refusal> {
    let unconfirmed = |error: Error| {
        unavailable(format!(
            "{} cannot confirm that it has all acknowledged writes: {error}",
            node.name()
        ))
    };
    let mut logs = Vec::new();
    for name in node.shared().acknowledged.keys() {
        let store = node.store(name.as_str()).map_err(unconfirmed)?;
        store.get(UNUSED_PATH).await.map_err(unconfirmed)?;
        let name = name.clone();
        let log = (node.shared()).with_engine(move |engine| engine.store(&name)?.log_files());
        logs.extend(log.await.map_err(unconfirmed)?);
    }
    Ok(logs)
}

/// Reads the files into pages, and returns the last page. Blocks.
fn read(
    dir: &Path,
    own_key: PublicKey,
    strong_logs: &[Arc<dyn LogSource>],
    pages: &Pages,
) -> Result<BackupPage, Refusal> {
    for log in strong_logs {
        log.complete().map_err(unavailable)?;
    }
    let mut paging = Paging {
        pieces: Vec::new(),
        bytes: 0,
        pages,
    };
    paging.directory(dir, own_key).map_err(|Stopped(why)| why)?;
    Ok(BackupPage {
        pieces: paging.pieces,
        is_last: true,
    })
}

struct Paging<'a> {
    pieces: Vec<BackupPiece>,
    /// The size of `pieces`, with the names of their files.
    bytes: usize,
    pages: &'a Pages,
}

struct Stopped(Refusal);

impl From<StorageError> for Stopped {
    fn from(error: StorageError) -> Self {
        Self(unavailable(Cause(&error).to_string()))
    }
}

impl Paging<'_> {
    fn directory(&mut self, top: &Path, own_key: PublicKey) -> Result<(), Stopped> {
        let data = DataDir::beside(OsVfs::read_only(), top)?;
        let mut names = NODE_FILES.to_vec();
        names.retain(|name| ![IDENTITY, FIRST_KEY].contains(name));
        without_moves(top, || {
            data.read_backup(&names, &mut |file, bytes| self.add(file, bytes))
        })?;
        for (inner, _) in data.walk()? {
            let path = inner.dir().strip_prefix(top).unwrap_or(Path::new(""));
            let is_in_use = [Path::new(""), Path::new(NODE_FOLDER)].contains(&path);
            let key = first_key(inner.dir(), is_in_use.then_some(own_key));
            if let Some(key) = key.map_err(|error| Stopped(unavailable(error.to_string())))? {
                self.add(&path.join(FIRST_KEY), format!("{key}\n").as_bytes())?;
            }
        }
        Ok(())
    }

    fn add(&mut self, file: &Path, bytes: &[u8]) -> Result<(), Stopped> {
        if self.bytes >= BACKUP_PIECE_BYTES_MAX {
            let page = BackupPage {
                pieces: take(&mut self.pieces),
                is_last: false,
            };
            let sent = self.pages.blocking_send(Ok(page));
            sent.map_err(|_| Stopped(interrupted()))?;
            self.bytes = 0;
        }
        let file = Vec::from_iter(file.iter().map(|step| step.to_string_lossy())).join("/");
        self.bytes += file.len() + bytes.len();
        let bytes = bytes.to_vec();
        self.pieces.push(BackupPiece { file, bytes });
        Ok(())
    }
}

async fn answer(node: &NodeHandle, id: u64, page: Result<BackupPage, Refusal>) {
    let result = page.map(AdminReply::Backup);
    let inputs = vec![Input::Administered { id, result }];
    node.shared().send_inputs(inputs).await;
}

fn interrupted() -> Refusal {
    unavailable("the backup was interrupted: take it again".to_owned())
}

fn unavailable(message: String) -> Refusal {
    Refusal::new(RefusalKind::Unavailable, message)
}
