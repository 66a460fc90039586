//! Finds an earlier snapshot of a store in the files of a data directory. The node may be running.

use std::fs;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use dhlrs_bag::Timestamp;
use dhlrs_node_core::{attribution_source, reading_keys};
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_storage::file_names::{FORMAT, NODE_FOLDER, STORES};
use dhlrs_storage::{DataDir, LogHistory, LogPosition, OsVfs, Recovered};
use dhlrs_store::{BlobScan, LogSource, PastError, PastLog, PastStore, Replication};
use dhlrs_wire::PastPoint;

use crate::error::{FileError, FileErrorKind};
use crate::history::source;

const END: LogPosition = LogPosition::new(u64::MAX);

/// Resolves a path to a data directory: the path itself, or the only member directory below it.
pub(crate) fn data_dir(path: &FilePath) -> Result<DataDir<OsVfs>, FileError> {
    let below = |dir: &FilePath| {
        fs::read_dir(dir)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    let not_usable = |kind, why: &str| FileError::new(kind, format!("{} {why}", path.display()));
    if !matches!(path.join(FORMAT).try_exists(), Ok(false)) {
        return Ok(DataDir::beside(OsVfs::read_only(), path)?);
    }
    if path.join(STORES).exists() {
        return Err(not_usable(
            FileErrorKind::IncompleteBackup,
            "is an incomplete backup: it has no file FORMAT",
        ));
    }
    let mut members: Vec<PathBuf> = below(path)
        .flat_map(|dir| below(&dir).chain([dir]))
        .filter(|dir| is_of_member(dir))
        .collect();
    members.sort();
    match members.as_slice() {
        [] => Err(not_usable(
            FileErrorKind::NoDataDirectory,
            "is not a data directory",
        )),
        [only] => Ok(DataDir::beside(OsVfs::read_only(), only)?),
        _ => Err(not_usable(
            FileErrorKind::SeveralMembers,
            "contains the directories of several cluster members",
        )
        .with_choices(
            members
                .iter()
                .map(|dir| dir.display().to_string())
                .collect(),
        )),
    }
}

/// Whether a data directory belongs to a cluster member.
#[doc(hidden)]
#[must_use]
pub fn is_of_member(dir: &FilePath) -> bool {
    dir.join(FORMAT).is_file() && dir.join(NODE_FOLDER).join(FORMAT).is_file()
}

/// Refuses the directory of a member in a build that cannot read its logs.
pub(crate) fn check_features(dir: &FilePath) -> Result<(), FileError> {
    if cfg!(feature = "cluster") || !is_of_member(dir) {
        return Ok(());
    }
    let message = "reading the directory of a cluster member needs the feature `cluster`";
    Err(FileError::new(FileErrorKind::NeedsFeature, message).at(dir.display()))
}

/// The files of one store.
pub(crate) struct StoreFiles {
    pub(crate) history: LogHistory<OsVfs>,
    pub(crate) source: Arc<dyn LogSource>,
    pub(crate) log: PastLog,
    pub(crate) is_strong: bool,
    /// The data directory that has the store.
    pub(crate) dir: PathBuf,
    store: StoreName,
    /// The branch that is looked for.
    path: Path<'static>,
    /// Whether the directory has the key under which a replica has written its own events.
    has_key: bool,
}

impl StoreFiles {
    pub(crate) fn open(
        dir: &DataDir<OsVfs>,
        store: &StoreName,
        path: &Path<'static>,
    ) -> Result<Self, FileError> {
        let is_strong = is_of_member(dir.dir());
        if !dir.has_store(store.as_str())? {
            if is_strong
                && let node = data_dir(&dir.dir().join(NODE_FOLDER))?
                && node.has_store(store.as_str())?
            {
                return Self::open(&node, store, path);
            }
            return Err(FileError::new(
                FileErrorKind::NoStore,
                format!("{} has no store {store}", dir.dir().display()),
            )
            .with_choices(dir.stores()?));
        }
        check_features(dir.dir())?;
        let keys = reading_keys(dir.dir()).ok().flatten();
        let has_key = keys.is_some();
        let replication = keys.map(|keys| {
            let mut replication = Replication::new(keys);
            replication.limits.authors_max = 1 << 24;
            replication
        });
        let node = NodeName::new("past", "past")
            .map_err(|cause| FileError::of(FileErrorKind::Bug, cause))?;
        let address = StoreAddress::new(node, store.clone());
        let history = dir.history(store.as_str())?;
        let source = source(dir.kept_history(store.as_str())?, store, is_strong);
        let mut log = PastLog::open(source.clone(), address, replication, path.clone())
            .map_err(|cause| FileError::of(FileErrorKind::UnreadableLog, cause))?;
        log.attributions = Some(attribution_source(dir.attributions(store.as_str())?));
        Ok(Self {
            history,
            source,
            log,
            is_strong,
            dir: dir.dir().to_owned(),
            store: store.clone(),
            path: path.clone(),
            has_key,
        })
    }

    /// Returns the state at a point. Without a point, returns the last state that contains the branch.
    pub(crate) fn state(&self, point: Option<PastPoint>) -> Result<PastStore, FileError> {
        let dir = self.dir.display();
        self.log.state(point).map_err(|error| match error {
            PastError::Refused(cause) => self.unreadable(&cause),
            PastError::NoRevision { nearest } => FileError::new(
                FileErrorKind::NoRevision,
                format!("{dir} does not have this revision; the nearest is {nearest}"),
            ),
            PastError::Gone { oldest } => gone(&dir, &self.path, point, oldest),
        })
    }

    /// Whether the last state may refer to a blob that the directory lacks. The check builds no tree. The store must
    /// not be strong.
    pub(crate) fn may_lack_blobs(&self) -> Result<bool, FileError> {
        let scan = BlobScan::new(self.history.blobs()?.into_keys().collect());
        let from = self.history.beginnings()?.pop().unwrap_or_default();
        let mut is_clear = true;
        self.history.read(from, END, |piece| {
            is_clear = match piece {
                Recovered::Chunk(chunk) => scan.clears_chunk(chunk),
                Recovered::Batch { mut records, .. } => {
                    records.all(|record| scan.clears_record(record))
                }
            };
            Ok::<_, FileError>(is_clear)
        })?;
        Ok(!is_clear)
    }

    pub(crate) fn unreadable(&self, cause: &dyn std::error::Error) -> FileError {
        let message = format!(
            "the store {} in {} cannot be read: {cause}",
            self.store,
            self.dir.display()
        );
        let kind = match !self.has_key && !self.is_strong {
            true => FileErrorKind::NoIdentity,
            false => FileErrorKind::UnreadableLog,
        };
        FileError::new(kind, message)
    }
}

/// Builds the error for a state that `owner` does not have. `oldest` is the revision of its oldest state.
pub(crate) fn gone(
    owner: &dyn std::fmt::Display,
    path: &Path<'_>,
    point: Option<PastPoint>,
    oldest: u64,
) -> FileError {
    let wanted = match (point, point.and_then(PastPoint::wall_ms)) {
        (Some(PastPoint::Revision(revision)), _) => format!("revision {}", revision.number),
        (_, Some(wall_ms)) => format!("the state at {}", Timestamp::from_ms(wall_ms)),
        (_, None) => format!("a state with {path}"),
    };
    let kind = match oldest {
        0 => FileErrorKind::NoSuchState,
        _ => FileErrorKind::HistoryGone,
    };
    let message = format!("{owner} does not have {wanted}: its oldest state is revision {oldest}");
    FileError::new(kind, message)
}
