//! The log of one store. The simulator performs the same storage steps as `dhlrs-node`, sequentially.

use std::collections::VecDeque;
use std::path::Path;

use dhlrs_feed::StoreId;
use dhlrs_storage::{
    Log, LogOptions, LogPosition, MemoryVfs, RecoverFrom, Recovered as Piece, Salvaged,
    StorageError, Vfs as _,
};
use dhlrs_store::{CheckpointRole, Image, Recovered, Replication, Salvage};

/// The segment size of a simulated log. It is small, so that files are often created and deleted.
const SEGMENT_BYTES_MAX: u64 = 16 << 10;
const LOG_ID: [u8; 16] = [7; 16];

/// A pending operation of a log.
#[derive(Debug)]
pub(crate) enum Task {
    /// Confirm a commit group that was appended, after a sync if `syncs` is set.
    Confirm { commit_group: u64, syncs: bool },
    /// Write a checkpoint.
    Checkpoint {
        position: LogPosition,
        image: Box<Image>,
    },
}

#[derive(Debug)]
pub(crate) struct StoreDisk {
    vfs: MemoryVfs,
    dir: String,
    log: Option<Log<MemoryVfs>>,
    /// The log positions at which the newest commit groups ended.
    positions: VecDeque<(u64, LogPosition)>,
    pub(crate) tasks: VecDeque<Task>,
    /// The store id and replication settings, if this log may belong to a replica.
    replica: Option<(StoreId, Replication)>,
}

/// A log that was read back.
pub(crate) struct Reading {
    pub(crate) chunks: Vec<Recovered>,
    /// The number of chunks that the newest routine checkpoint covers, which is always less than the total. `None`:
    /// reading starts at or after that checkpoint, there is no checkpoint, or the log was read before.
    pub(crate) covered: Option<usize>,
    /// Whether a power cut may have lost batches whose sync was deferred.
    pub(crate) may_lack_batches: bool,
}

impl StoreDisk {
    pub(crate) fn new(vfs: MemoryVfs, dir: &str, replica: Option<(StoreId, Replication)>) -> Self {
        Self {
            vfs,
            dir: dir.to_owned(),
            log: None,
            positions: VecDeque::new(),
            tasks: VecDeque::new(),
            replica,
        }
    }

    /// Opens the log, or makes a poisoned log writable again, and reads it back. A replica's damaged log is recreated.
    pub(crate) fn open(&mut self) -> Result<Reading, StorageError> {
        match self.read() {
            Err(error) if error.is_damage() && self.log.is_none() => {
                self.heal(error)?;
                self.read()
            }
            read => read,
        }
    }

    fn heal(&mut self, error: StorageError) -> Result<(), StorageError> {
        let Some((id, replication)) = &self.replica else {
            return Err(error);
        };
        let (vfs, dir) = (&self.vfs, Path::new(&self.dir));
        let mut salvage = Salvage::new(*id, replication.clone());
        Log::salvage(vfs, dir, |piece| match piece {
            Salvaged::Chunk(chunk) => salvage.chunk(chunk),
            Salvaged::Record { bytes, is_covered } => salvage.record(bytes, is_covered),
        })?;
        let random = vfs.counts().operations;
        match salvage.finish(random) {
            Some((batches, _)) => Log::begin_anew(vfs, dir, &LOG_ID, batches),
            None => Err(error),
        }
    }

    fn read(&mut self) -> Result<Reading, StorageError> {
        let log = match &mut self.log {
            Some(log) => {
                log.reopen()?;
                log
            }
            None => {
                let options = LogOptions {
                    segment_bytes_max: SEGMENT_BYTES_MAX,
                };
                let log = Log::open(self.vfs.clone(), self.dir.as_str(), LOG_ID, options)?;
                let reading = read_back(&log, newest_routine(&log)?)?;
                self.log = Some(log);
                return Ok(reading);
            }
        };
        read_back(log, None)
    }

    /// Whether a commit group would be written to a log that failed and was not opened again.
    pub(crate) fn is_out_of_order(&self) -> bool {
        self.log.as_ref().is_none_or(Log::is_poisoned)
    }

    pub(crate) fn append(
        &mut self,
        commit_group: u64,
        records: &[Vec<u8>],
        syncs: bool,
    ) -> Result<(), StorageError> {
        let Some(log) = &mut self.log else {
            return Ok(());
        };
        let position = match syncs {
            true => log.append(records)?,
            false => log.append_deferred(records)?,
        };
        self.positions.push_back((commit_group, position));
        if self.positions.len() > 4 {
            self.positions.pop_front();
        }
        Ok(())
    }

    pub(crate) fn sync_if(&mut self, syncs: bool) -> Result<(), StorageError> {
        match self.log.as_mut().filter(|_| syncs) {
            Some(log) => log.sync().map(|_| ()),
            None => Ok(()),
        }
    }

    pub(crate) fn position_of(&self, commit_group: u64) -> Option<LogPosition> {
        let found = self
            .positions
            .iter()
            .rev()
            .find(|(own, _)| *own == commit_group);
        found.map(|(_, position)| *position)
    }

    pub(crate) fn checkpoint(
        &mut self,
        position: LogPosition,
        image: &Image,
    ) -> Result<(), CheckpointFailed> {
        let Some(log) = &mut self.log else {
            return Ok(());
        };
        log.end_segment();
        let mut writer =
            log.checkpoint_replacing(position, |chunk| CheckpointRole::of(chunk).is_extra())?;
        for chunk in image.chunks() {
            writer.push(&chunk.map_err(|error| CheckpointFailed(error.to_string()))?)?;
        }
        writer.finish()?;
        Ok(())
    }

    pub(crate) fn prune(&mut self) -> Result<(), StorageError> {
        if let Some(log) = &mut self.log
            && let Some(keep) = newest_routine(log)?
        {
            log.prune(keep)?;
        }
        Ok(())
    }
}

/// A checkpoint was not written; the previous checkpoint remains.
#[derive(Debug)]
pub(crate) struct CheckpointFailed(pub(crate) String);

impl From<StorageError> for CheckpointFailed {
    fn from(error: StorageError) -> Self {
        Self(error.to_string())
    }
}

fn newest_routine(log: &Log<MemoryVfs>) -> Result<Option<LogPosition>, StorageError> {
    log.last_checkpoint(|chunk| !CheckpointRole::of(chunk).is_extra())
}

fn read_back(log: &Log<MemoryVfs>, newest: Option<LogPosition>) -> Result<Reading, StorageError> {
    let (mut chunks, mut covered) = (Vec::new(), None);
    let start = log.last_checkpoint(|chunk| CheckpointRole::of(chunk).is_self_contained())?;
    let mut recovery = log.recover(start.map_or(RecoverFrom::Oldest, RecoverFrom::Checkpoint))?;
    while let Some(piece) = recovery.next_piece()? {
        match piece {
            Piece::Chunk(bytes) => chunks.push(Recovered::Image(bytes.to_vec())),
            Piece::Batch { records, position } => {
                chunks.push(Recovered::Records(records.map(<[u8]>::to_vec).collect()));
                if newest == Some(position) {
                    covered = Some(chunks.len());
                }
            }
        }
    }
    if chunks.len() == covered.unwrap_or(0) {
        chunks.push(Recovered::Records(Vec::new()));
    }
    Ok(Reading {
        chunks,
        covered,
        may_lack_batches: log.may_lack_batches(),
    })
}
