//! The data directory of a member.

use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use dhlrs_node::OpenSpool;
use dhlrs_path::StoreName;
use dhlrs_raft::{MemberId, MemberLog, RaftError};
use dhlrs_storage::{DataDir, OsVfs, StorageErrorKind, Vfs};

use crate::error::{ClusterError, ClusterErrorKind};

/// The maximum number of members of one cluster that share a data directory.
const DIRECTORIES_MAX: u8 = 16;

const DEFAULT_DATA: &str = ".dhlrs";

/// The directory that this process has locked.
#[derive(Debug)]
pub(crate) struct Directory {
    pub(crate) number: u8,
    pub(crate) path: PathBuf,
    pub(crate) logs: Vec<MemberLog>,
    /// The spool of each store.
    pub(crate) spools: Vec<OpenSpool>,
}

impl Directory {
    /// Locks the first unlocked member directory in `parent`, and reads the logs there. A directory with files is
    /// preferred. This function blocks.
    pub(crate) fn take<V: Vfs>(
        vfs_for: impl Fn(&Path) -> V,
        parent: &Path,
        stores: &[StoreName],
        new_id: MemberId,
    ) -> Result<Self, ClusterError> {
        let mut numbers: Vec<u8> = (1..=DIRECTORIES_MAX).collect();
        // After a recovery, the one directory with data may have any number.
        numbers.sort_by_cached_key(|number| {
            let path = parent.join(number.to_string());
            vfs_for(&path).list(&path).unwrap_or_default().is_empty()
        });
        for number in numbers {
            let path = parent.join(number.to_string());
            let vfs = vfs_for(&path);
            let dir = match DataDir::open(vfs.clone(), &path) {
                Err(error) if matches!(error.kind(), StorageErrorKind::Locked { .. }) => continue,
                dir => dir.map_err(RaftError::from)?,
            };
            let spools = stores
                .iter()
                .map(|store| OpenSpool::new(&dir, store, stores.len() as u64));
            let spools = spools.collect::<Result<_, _>>().map_err(RaftError::from)?;
            let logs = MemberLog::open(&vfs, dir, stores, new_id)?;
            return Ok(Self {
                number,
                path,
                logs,
                spools,
            });
        }
        let message = format!(
            "{DIRECTORIES_MAX} processes already use the directories in {}: give this process another data directory",
            parent.display()
        );
        Err(ClusterError::new(ClusterErrorKind::Storage, message))
    }
}

/// The result of [`recover`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovery {
    /// The name of the cluster.
    pub name: String,
    /// Whether the member is known to lack acknowledged writes, because its disk was rolled back.
    pub was_rolled_back: bool,
}

/// Makes the member in `dir`, such as `.dhlrs/shop/1`, the only voter of a new cluster. The new cluster starts with
/// this member's data. Writes that this member lacks are lost. Stop all members first, and start the other members with
/// empty directories afterwards. This function blocks.
///
/// # Errors
///
/// [`Storage`](ClusterErrorKind::Storage) if a process has locked the directory, or its log is damaged;
/// [`Config`](ClusterErrorKind::Config) if `dir` is not the directory of a member.
pub fn recover(dir: impl AsRef<Path>) -> Result<Recovery, ClusterError> {
    let (vfs, path) = (OsVfs::new().for_logs(false), dir.as_ref());
    let dir = match DataDir::open_existing(vfs.clone(), path) {
        Err(error) if error.kind() == StorageErrorKind::Missing => {
            return Err(ClusterError::config(format!(
                "{} is not the directory of a member: specify one such as .dhlrs/NAME/1",
                path.display()
            )));
        }
        dir => dir.map_err(RaftError::from)?,
    };
    // Fencing tokens are revisions, and must keep increasing even if this member lacks the latest revisions.
    let now_us = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros();
    let recovered = dhlrs_raft::recover(&vfs, dir, u64::try_from(now_us).unwrap_or(0))?;
    let name = recovered
        .stores
        .first()
        .map(ToString::to_string)
        .unwrap_or_default();
    Ok(Recovery {
        name,
        was_rolled_back: recovered.was_rolled_back,
    })
}

/// The folder below which nodes and members keep their data, unless they are given a directory.
#[doc(hidden)]
#[must_use]
pub fn default_data() -> PathBuf {
    let given = std::env::var_os("DHLRS_DATA").filter(|dir| !dir.is_empty());
    given.map_or_else(|| DEFAULT_DATA.into(), PathBuf::from)
}

/// If `dir` is below `.dhlrs`, creates that folder with a `.gitignore`, because it holds keys. This function blocks.
#[doc(hidden)]
pub fn hide_from_git(dir: &Path) {
    let Some(folder) = dir
        .ancestors()
        .find(|folder| folder.ends_with(DEFAULT_DATA))
    else {
        return;
    };
    let file = folder.join(".gitignore");
    // If this fails, so does the creation of the data directory, which reports the cause.
    if !std::fs::metadata(&file).is_ok_and(|file| file.len() > 0) {
        let _ = std::fs::create_dir_all(folder).and_then(|()| std::fs::write(file, "*\n"));
    }
}

/// The name of this machine, as the first part of a node name.
#[doc(hidden)]
#[must_use]
pub fn host_name() -> String {
    let is_allowed =
        |c: &char| !c.is_control() && !c.is_whitespace() && !"/?#*=,\u{fffd}".contains(*c);
    let name: String = gethostname::gethostname()
        .to_string_lossy()
        .chars()
        .filter(is_allowed)
        .collect();
    if name.is_empty() {
        "localhost".to_owned()
    } else {
        name
    }
}
