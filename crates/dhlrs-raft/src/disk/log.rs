//! Opens the logs of a member, and reads them into memory.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex};

use dhlrs_path::StoreName;
use dhlrs_storage::{DataDir, LogOptions, LogPosition, RecoverFrom, Recovered, Vfs};
use dhlrs_store::{RAFT_LOG_MARK, StrongFault};

use crate::disk::entries::Entries;
use crate::disk::files::{Files, OpenFiles, decode_record};
use crate::disk::floor::Floor;
use crate::error::{RaftError, RaftErrorKind};
use crate::protocol::format::{MemberRecord, Record, encode};
use crate::protocol::raft_config::{Entry, LogId, MemberId, SnapshotMeta, Vote, random};

/// The open log of one strong store of a member, with its entire content.
pub struct MemberLog {
    pub(crate) files: Arc<dyn Files>,
    pub(crate) member: MemberRecord,
    pub(crate) content: Content,
    /// The newest checkpoint, and the chunks of its image. `None`: the log has no checkpoint.
    pub(crate) checkpoint: Option<(Checkpoint, Vec<Vec<u8>>)>,
}

/// The state of Raft that a log holds.
#[derive(Debug, Default)]
pub(crate) struct Content {
    pub(crate) vote: Option<Vote>,
    /// The last entry that is no longer kept. `None`: no entry has been purged.
    pub(crate) purged: Option<LogId>,
    pub(crate) entries: Entries,
    pub(crate) floor: Floor,
}

/// A checkpoint on disk.
#[derive(Clone, Debug)]
pub(crate) struct Checkpoint {
    pub(crate) covers: LogPosition,
    pub(crate) meta: SnapshotMeta,
    pub(crate) bytes: u64,
}

impl Content {
    pub(crate) fn last_id(&self) -> Option<LogId> {
        let last = self.entries.plain().values().next_back();
        last.map(|entry| entry.log_id).or(self.purged)
    }

    /// Drops the entries up to and including `last`.
    pub(crate) fn purge(&mut self, last: LogId) {
        self.entries.purge(last.index);
        self.purged = self.purged.max(Some(last));
    }
}

impl MemberLog {
    /// Opens the log of each store in a member's directory, or creates the logs with the member id `new_id`. Blocks,
    /// and reads the logs into memory. The directory stays locked until all logs are dropped.
    ///
    /// # Errors
    ///
    /// [`Damaged`](RaftErrorKind::Damaged), [`Storage`](RaftErrorKind::Storage), or [`Config`](RaftErrorKind::Config)
    /// if the directory contains a different kind of store, or belongs to a cluster with a different number of stores.
    pub fn open<V: Vfs>(
        vfs: &V,
        dir: DataDir<V>,
        stores: &[StoreName],
        new_id: MemberId,
    ) -> Result<Vec<Self>, RaftError> {
        let (dir, shards) = (Arc::new(dir), u8::try_from(stores.len()).unwrap_or(u8::MAX));
        let mut found = Vec::new();
        for store in stores {
            if dir.is_backup(store.as_str())? {
                let message = format!(
                    "{0} is a backup, and a member cannot start from it, because it lacks the member's later votes. If \
                     the cluster is running, start with an empty directory; if the cluster is lost, run `dhlrs cluster recover {0}`",
                    dir.dir().display()
                );
                return Err(RaftError::new(RaftErrorKind::Config, message));
            }
            let (files, read) = open_one(vfs, &dir, store)?;
            // Check the number of stores before creating any more logs.
            if let Some(member) = read
                .member
                .filter(|own| own.group.is_some() && own.shards != shards)
            {
                let message = format!(
                    "{} belongs to a cluster with {} shards, not {shards}: to change the number of shards, copy the maps \
                     into a new cluster",
                    dir.dir().display(),
                    member.shards
                );
                return Err(RaftError::new(RaftErrorKind::Config, message));
            }
            found.push((files, read));
        }
        let known = || found.iter().filter_map(|(_, read)| read.member);
        let id = known().next().map_or(new_id, |member| member.id);
        // A member that has lost one of its logs could contradict the votes that it recorded in that log.
        let has_group = known().any(|member| member.group.is_some());
        if has_group && known().any(|member| member.id != id) {
            let message = format!(
                "the shards in {} have different member ids: run `dhlrs cluster recover` again",
                dir.dir().display()
            );
            return Err(RaftError::new(RaftErrorKind::Config, message));
        }
        if has_group && known().count() < stores.len() {
            return Err(RaftError::damaged(
                dir.dir(),
                "the log of a shard is missing",
            ));
        }
        let logs = found.into_iter().map(|(files, read)| {
            let group = read.member.and_then(|member| member.group);
            let member = MemberRecord { id, group, shards };
            if read.member != Some(member) {
                files.append(&[encode(&Record::Member(member))], false)?;
            }
            Ok(Self {
                files,
                member,
                content: read.content,
                checkpoint: read.checkpoint,
            })
        });
        logs.collect()
    }

    /// Generates the member id to use if a new log must be created. `name` is anything that stays
    /// the same when the disk is wiped.
    ///
    /// # Errors
    ///
    /// [`Entropy`](RaftErrorKind::Entropy).
    pub fn new_id(name: u64) -> Result<MemberId, RaftError> {
        match StrongFault::MemberIdReused.is_planted() {
            true => Ok(name),
            false => random(),
        }
    }

    /// The id of the member.
    #[must_use]
    pub fn id(&self) -> MemberId {
        self.member.id
    }
}

impl fmt::Debug for MemberLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("MemberLog");
        shown.field("member", &self.member).finish_non_exhaustive()
    }
}

/// The state of one pass through a log.
#[derive(Debug, Default)]
pub struct MemberReading {
    has_mark: bool,
    pub(crate) member: Option<MemberRecord>,
    pub(crate) content: Content,
    checkpoint: Option<(Checkpoint, Vec<Vec<u8>>)>,
}

pub(crate) fn open_one<V: Vfs>(
    vfs: &V,
    dir: &Arc<DataDir<V>>,
    store: &StoreName,
) -> Result<(Arc<dyn Files>, MemberReading), RaftError> {
    let (path, name) = (dir.dir(), store.as_str());
    let failed = |error| RaftError::opening(path, error);
    if let Some(error) = dir.missing_log_file(name).map_err(failed)? {
        return Err(failed(error));
    }
    let id = (u128::from(random()?) << 64 | u128::from(random()?)).to_le_bytes();
    let log = dir.open_log(name, id, LogOptions::default());
    let mut log = log.map_err(failed)?;
    log.keep_recent(true);
    let mut recovery = log.recover(RecoverFrom::Newest).map_err(failed)?;
    if let Some(error) = recovery.skipped().first() {
        return Err(RaftError::damaged(path, error));
    }
    let (mut read, covers) = (MemberReading::default(), recovery.covers());
    while let Some(piece) = recovery.next_piece().map_err(failed)? {
        read.push(path, store, covers, piece)?;
    }
    if read.entries().count() != read.content.entries.plain().len() {
        return Err(RaftError::damaged(path, "an entry is missing"));
    }
    if let Some(member) = read.member {
        read.content.floor = Floor::read(vfs, log.dir(), member.id, read.content.last_id())?;
    }
    let files = OpenFiles {
        vfs: vfs.clone(),
        log: Mutex::new(log),
        space: Mutex::default(),
        dir: Some(dir.clone()).into(),
        is_released: false.into(),
    };
    Ok((Arc::new(files), read))
}

fn check_mark(dir: &Path, store: &StoreName, first: Option<&[u8]>) -> Result<(), RaftError> {
    if first == Some(RAFT_LOG_MARK) {
        return Ok(());
    }
    let message = format!(
        "the store {store} in {} is not the log of a cluster's member, or was written by a later version",
        dir.display()
    );
    Err(RaftError::new(RaftErrorKind::Config, message))
}

impl MemberReading {
    /// Processes the next piece of a log read that begins at `covers`.
    ///
    /// # Errors
    ///
    /// A record of the piece cannot be decoded.
    pub fn push(
        &mut self,
        dir: &Path,
        store: &StoreName,
        covers: LogPosition,
        piece: Recovered<'_>,
    ) -> Result<(), RaftError> {
        match piece {
            Recovered::Chunk(chunk) if !std::mem::replace(&mut self.has_mark, true) => {
                check_mark(dir, store, Some(chunk))
            }
            Recovered::Chunk(chunk) => match &mut self.checkpoint {
                Some((checkpoint, image)) => {
                    checkpoint.bytes += chunk.len() as u64;
                    image.push(chunk.to_vec());
                    Ok(())
                }
                None => self.take(dir, covers, chunk),
            },
            Recovered::Batch { mut records, .. } => {
                check_mark(dir, store, records.next())?;
                records.try_for_each(|record| self.take(dir, covers, record))
            }
        }
    }

    /// Removes and returns the chunks of the store's snapshot that were read so far.
    pub fn take_image(&mut self) -> Vec<Vec<u8>> {
        self.checkpoint
            .as_mut()
            .map(|(_, image)| std::mem::take(image))
            .unwrap_or_default()
    }

    /// Returns the entries that follow the snapshot, up to the first missing one.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        let first = self.content.purged.map_or(0, |purged| purged.index + 1);
        (first..).map_while(|index| self.content.entries.plain().get(&index))
    }

    fn take(&mut self, dir: &Path, covers: LogPosition, record: &[u8]) -> Result<(), RaftError> {
        let record = decode_record(dir, record)?;
        let content = &mut self.content;
        match record {
            Record::Member(member) => self.member = Some(member),
            Record::Vote(vote) => content.vote = Some(vote.into()),
            Record::Entry(entry) => {
                let entry = Entry::from(entry);
                let index = entry.log_id.index;
                if content.purged.is_none_or(|purged| purged.index < index) {
                    content.entries.cut_from(index);
                    content.entries.insert(entry);
                }
            }
            Record::Cut { after } => content.entries.cut_from(after.map_or(0, |after| after + 1)),
            Record::Applied(meta) => {
                let (meta, bytes) = (SnapshotMeta::from(meta), 0);
                content.purged = meta.last_log_id;
                self.checkpoint = Some((
                    Checkpoint {
                        covers,
                        meta,
                        bytes,
                    },
                    Vec::new(),
                ));
            }
        }
        Ok(())
    }
}
