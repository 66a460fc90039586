//! Finds an earlier snapshot of a store in the files of a data directory. The node may be running.

use std::fs;
use std::path::{Path as FilePath, PathBuf};
use std::sync::Arc;

use dhlrs_bag::Timestamp;
use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, PublicKey, SecretKey};
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_storage::file_names::{FORMAT, NODE_FOLDER, STORES};
use dhlrs_storage::{DataDir, LogHistory, LogPosition, OsVfs, Recovered};
use dhlrs_store::{BlobScan, Config, Keys, PastReader, PastStore, Replication, Trail};
use dhlrs_wire::{Revision, RevisionFrom};

use crate::error::{FileError, FileErrorKind};

const END: LogPosition = LogPosition::new(u64::MAX);

/// A point in the log of a store.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum PastPoint {
    /// A time in ms since 1970, by the clock of the node that has written the log.
    Time(u64),
    /// A revision of the node that wrote the log.
    Revision(RevisionFrom),
}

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
    pub(crate) is_strong: bool,
    /// The data directory that has the store.
    pub(crate) dir: PathBuf,
    store: StoreName,
    /// The branch that is looked for.
    path: Path<'static>,
    /// The key under which a replica has written its own events. `None`: the directory has no key.
    key: Option<SecretKey>,
    beginnings: Vec<LogPosition>,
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
        let seed = fs::read_to_string(dir.identity_path())
            .ok()
            .and_then(|text| text.trim().parse::<PublicKey>().ok());
        let history = dir.history(store.as_str())?;
        Ok(Self {
            beginnings: history.beginnings()?,
            history,
            is_strong,
            dir: dir.dir().to_owned(),
            store: store.clone(),
            path: path.clone(),
            key: seed.map(|seed| SecretKey::from_bytes(*seed.as_bytes())),
        })
    }

    /// Returns the state at a point. Without a point, returns the last state that contains the branch.
    pub(crate) fn state(&self, point: Option<PastPoint>) -> Result<PastStore, FileError> {
        match point {
            Some(PastPoint::Time(wall_ms)) => self.at_time(wall_ms),
            Some(PastPoint::Revision(revision)) => self.at_revision(revision),
            None => self.last_with_branch(),
        }
    }

    /// Returns the writes to the branch between consecutive checkpoints, the newest first. Each item reads its part of
    /// the log.
    pub(crate) fn trails(&self) -> impl Iterator<Item = Result<Trail, FileError>> {
        self.spans()
            .map(|(from, until)| Ok(self.replay(from, until, u64::MAX)?.0.into_trail()))
    }

    /// Whether the last state may refer to a blob that the directory lacks. The check builds no tree. The store must
    /// not be strong.
    pub(crate) fn may_lack_blobs(&self) -> Result<bool, FileError> {
        let scan = BlobScan::new(self.history.blobs()?.into_keys().collect());
        let from = self.beginnings.last().copied().unwrap_or_default();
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

    fn last_with_branch(&self) -> Result<PastStore, FileError> {
        for (from, until) in self.spans() {
            let (state, _) = self.replay(from, until, u64::MAX)?;
            match state.last_with_path() {
                Some(revision) if revision == state.revision().number => return Ok(state),
                Some(revision) => {
                    drop(state);
                    return Ok(self.replay(from, until, revision)?.0);
                }
                None => {}
            }
        }
        Err(self.gone(&format!("a state with {}", self.path))?)
    }

    fn at_revision(
        &self,
        RevisionFrom {
            incarnation,
            number,
        }: RevisionFrom,
    ) -> Result<PastStore, FileError> {
        for (from, until) in self.spans() {
            let (state, _) = self.replay(from, until, number)?;
            let found = state.revision();
            if found.number > number {
                continue;
            }
            if found.number == number && incarnation.is_none_or(|asked| asked == found.incarnation)
            {
                return Ok(state);
            }
            drop(state);
            // A later incarnation has the revisions of the earlier ones too.
            if let Some(incarnation) =
                incarnation.filter(|asked| asked.continues(found.incarnation))
                && found.number == number
                && self.has_revision(Revision {
                    incarnation,
                    number,
                })?
            {
                return Ok(self.replay(from, until, number)?.0);
            }
            return Err(FileError::new(
                FileErrorKind::NoRevision,
                format!(
                    "{} does not have this revision; the nearest is {found}",
                    self.dir.display()
                ),
            ));
        }
        Err(self.gone(&format!("revision {number}"))?)
    }

    fn has_revision(&self, revision: Revision) -> Result<bool, FileError> {
        let newest = self.read_newest()?.finish();
        Ok(newest
            .map_err(|cause| self.unreadable(&cause))?
            .has_revision(revision))
    }

    fn at_time(&self, wall_ms: u64) -> Result<PastStore, FileError> {
        // Choose by latest time rather than by last batch: the clock may have reset to 1970 after a
        // restart.
        let mut latest = None;
        self.history
            .times(|batch, ms| latest = latest.max((ms <= wall_ms).then_some((ms, batch))))?;
        if let Some((_, batch)) = latest
            && let Some((from, until)) = self.spans().find(|(from, _)| *from <= batch)
        {
            let (state, reached) = self.replay(from, batch, u64::MAX)?;
            let next = LogPosition::new(batch.get() + 1);
            let is_last = until == END
                && self
                    .history
                    .read(from, next, |_| Ok::<_, FileError>(true))?
                    == batch;
            let mut is_next_timed = false;
            self.history
                .times(|timed, _| is_next_timed |= timed == next)?;
            if reached == batch && (is_last || is_next_timed) {
                return Ok(state);
            }
            let message = format!(
                "{} has no timestamps for the changes after revision {}",
                self.dir.display(),
                state.revision().number
            );
            return Err(FileError::new(FileErrorKind::NoTimes, message));
        }
        Err(self.gone(&format!("the state at {}", time_of(wall_ms)))?)
    }

    /// Builds the error for missing history. The message reports the oldest available state.
    fn gone(&self, wanted: &str) -> Result<FileError, FileError> {
        let first = self.beginnings.first().copied().unwrap_or_default();
        let revision = self.replay(first, first, 0)?.0.revision().number;
        let mut since_ms = None;
        self.history
            .times(|batch, ms| since_ms = since_ms.or((batch >= first).then_some(ms)))?;
        let since = since_ms.map_or("it has no timestamps".to_owned(), |ms| {
            format!("its timestamps begin at {}", time_of(ms))
        });
        let message = format!(
            "{} does not have {wanted}: its oldest state is revision {revision}, and {since}",
            self.dir.display()
        );
        let kind = match revision {
            0 => FileErrorKind::NoSuchState,
            _ => FileErrorKind::HistoryGone,
        };
        Ok(FileError::new(kind, message))
    }

    /// Pairs of consecutive starting points, the newest first.
    fn spans(&self) -> impl Iterator<Item = (LogPosition, LogPosition)> {
        let newest_first = self.beginnings.iter().rev().copied();
        newest_first
            .clone()
            .zip([END].into_iter().chain(newest_first))
    }

    /// Returns a reader that has taken the newest checkpoint, and the log after it.
    pub(crate) fn read_newest(&self) -> Result<PastReader, FileError> {
        let from = self.beginnings.last().copied().unwrap_or_default();
        Ok(self.read(from, END, u64::MAX)?.0)
    }

    /// Returns the state, and the last batch that was read.
    fn replay(
        &self,
        from: LogPosition,
        until: LogPosition,
        revision_max: u64,
    ) -> Result<(PastStore, LogPosition), FileError> {
        let (reader, reached) = self.read(from, until, revision_max)?;
        let mut state = reader.finish().map_err(|cause| self.unreadable(&cause))?;
        if state.wall_ms.is_none() && state.revision().number > 0 {
            // A checkpoint uses the time of its last batch. The state is valid even if that time cannot be read.
            let _ = self
                .history
                .times(|batch, ms| state.wall_ms = state.wall_ms.or((batch == from).then_some(ms)));
        }
        Ok((state, reached))
    }

    fn read(
        &self,
        from: LogPosition,
        until: LogPosition,
        revision_max: u64,
    ) -> Result<(PastReader, LogPosition), FileError> {
        let mut state = PastReader::new(self.config()?, revision_max, self.path.clone());
        #[cfg(feature = "cluster")]
        let mut member = dhlrs_raft::MemberReading::default();
        let reached = self.history.read(from, until, |piece| {
            let taken = match piece {
                #[cfg(feature = "cluster")]
                _ if self.is_strong => {
                    member
                        .push(&self.dir, &self.store, from, piece)
                        .map_err(|cause| self.unreadable(&cause))?;
                    member
                        .take_image()
                        .iter()
                        .try_for_each(|chunk| state.chunk(chunk))
                }
                Recovered::Chunk(chunk) => state.chunk(chunk),
                Recovered::Batch { mut records, .. } => {
                    records.try_for_each(|record| state.record(record))
                }
            };
            taken
                .map(|()| !state.is_done())
                .map_err(|cause| self.unreadable(&cause))
        })?;
        #[cfg(feature = "cluster")]
        for ticket in member.tickets() {
            state
                .ticket(ticket)
                .map_err(|cause| self.unreadable(&cause))?;
        }
        Ok((state, reached))
    }

    fn config(&self) -> Result<Config, FileError> {
        let node = NodeName::new("past", "past")
            .map_err(|cause| FileError::of(FileErrorKind::Bug, cause))?;
        let mut config = Config::new(node, self.store.clone(), [0; 32]);
        config.replication = self.key.clone().map(|key| {
            let mut replication = Replication::new(Keys {
                signer: Arc::new(Ed25519Signer::new(key)),
                verifier: Arc::new(Ed25519Verifier),
            });
            replication.limits.authors_max = 1 << 24;
            replication
        });
        Ok(config)
    }

    pub(crate) fn unreadable(&self, cause: &dyn std::error::Error) -> FileError {
        let message = format!(
            "the store {} in {} cannot be read: {cause}",
            self.store,
            self.dir.display()
        );
        let kind = match self.key.is_none() && !self.is_strong {
            true => FileErrorKind::NoIdentity,
            false => FileErrorKind::UnreadableLog,
        };
        FileError::new(kind, message)
    }
}

fn time_of(wall_ms: u64) -> Timestamp {
    Timestamp::from_ns(
        wall_ms
            .saturating_mul(1_000_000)
            .try_into()
            .unwrap_or(i64::MAX),
    )
}
