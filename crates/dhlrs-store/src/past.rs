//! Reconstructs a store's state at an earlier point in its log, independently of the running store.

#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails only for invalid bytes"
)]

pub(crate) mod blob_scan;
pub(crate) mod branch;
pub(crate) mod change_log;
pub(crate) mod search;
mod span_index;
mod span_replay;
pub(crate) mod trail;

use std::sync::Arc;

use dhlrs_bag::{Bag, NodeId, Value};
use dhlrs_blob::BlobHash;
use dhlrs_path::{Path, StoreAddress};
use dhlrs_policy::Policies;
use dhlrs_store_core::config::{Config, Keys, Replication};
use dhlrs_store_core::durable::entry::unpack;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::error::StoreError;
use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::port::kept_log::LogSource;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_store_core::write::commit::Replay;
use dhlrs_wire::Revision;

use crate::kinds::restore::{ImageReader, Restored};
use crate::kinds::{Kind, KindName};
use crate::past::trail::Trail;

#[cfg(feature = "replicated")]
use dhlrs_store_replica::{OldReplica, PastEvents};

/// Reads a checkpoint and the records after it, and stops before the first change beyond a given revision.
#[derive(Debug)]
pub struct PastReader {
    config: Config,
    revision_max: u64,
    /// At `revision_max`, the reader also stops before a write after this time in ms since 1970, because a change of a
    /// deadline makes no revision. `None`: it takes all such writes.
    until_ms: Option<u64>,
    clock: LogClock,
    path: Path<'static>,
    /// The checkpoint reader. `None`: the checkpoint has been read completely.
    reader: Option<ImageReader>,
    state: Restored,
    is_done: bool,
    wall_ms: Option<u64>,
    last_with_path: Option<u64>,
    trail: Trail,
}

impl PastReader {
    fn new(config: Config, revision_max: u64, path: Path<'static>) -> Self {
        Self {
            config,
            revision_max,
            until_ms: None,
            clock: LogClock::default(),
            path,
            reader: Some(ImageReader::default()),
            state: Restored::default(),
            is_done: false,
            wall_ms: None,
            last_with_path: None,
            trail: Trail::default(),
        }
    }

    /// Creates a reader for a whole log that was written with `keys`.
    #[must_use]
    pub fn of_whole_log(store: &StoreAddress, keys: Keys) -> Self {
        let mut replication = Replication::new(keys);
        replication.limits.authors_max = usize::MAX;
        let mut config = Config::new(store.node().clone(), store.store().clone(), [0; 32]);
        config.replication = Some(replication);
        Self::new(config, u64::MAX, Path::ROOT)
    }

    /// Reads a chunk of the checkpoint. If the checkpoint is newer than the requested state, the result contains only
    /// the checkpoint's revision.
    pub fn chunk(&mut self, chunk: &[u8]) -> Result<(), StoreError> {
        let Some(reader) = &mut self.reader else {
            return Ok(());
        };
        reader.push(chunk)?;
        self.wall_ms = self.clock.group_ms;
        if let Some(revision) = reader
            .revision()
            .filter(|revision| *revision > self.revision_max)
        {
            (self.reader, self.is_done, self.state.head.revision) = (None, true, revision);
        }
        Ok(())
    }

    pub fn record(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        self.apply(Record::decode(bytes)?)
    }

    /// Reads the records in an entry of a Raft log.
    fn commit_group(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        unpack(bytes)?
            .into_iter()
            .try_for_each(|record| self.apply(record))
    }

    pub fn finish(mut self) -> Result<PastStore, StoreError> {
        self.settle()?;
        let (concurrent_hashes, overruled_hashes) = match &self.state.kind {
            #[cfg(feature = "replicated")]
            Kind::Replicated(own) => (
                own.replica.reducer().conflicts().concurrent_hashes(),
                own.replica.reducer().removed_records().overruled_hashes(),
            ),
            _ => Default::default(),
        };
        Ok(PastStore {
            concurrent_hashes,
            overruled_hashes,
            kind: self.state.kind.name(),
            head: self.state.head,
            last_with_path: self.last_with_path,
            trail: self.trail,
            wall_ms: self.wall_ms,
        })
    }

    /// Returns the state as an old replica, or `None` if the store is not a replica.
    #[cfg(feature = "replicated")]
    pub fn into_old_replica(mut self) -> Result<Option<OldReplica>, StoreError> {
        self.settle()?;
        let Restored { head, kind } = self.state;
        Ok(match kind {
            #[cfg(feature = "replicated")]
            Kind::Replicated(replicated) => Some(OldReplica::new(replicated.replica, &head.bag)),
            _ => None,
        })
    }

    /// Returns the history of the replica, or `None` if the store is not a replica.
    #[cfg(feature = "replicated")]
    pub fn into_events(
        mut self,
        log: Arc<dyn LogSource>,
        attributions: Arc<dyn AttributionSource>,
    ) -> Result<Option<PastEvents>, StoreError> {
        self.settle()?;
        let Kind::Replicated(own) = self.state.kind else {
            return Ok(None);
        };
        let mut state = State::new(self.config);
        state.head = self.state.head;
        state.kept_log = Some(log);
        Ok(Some(PastEvents::new(own.replica, state, attributions)))
    }

    /// Applies all input received so far to the state.
    fn settle(&mut self) -> Result<(), StoreError> {
        if let Some(mut reader) = self.reader.take() {
            self.wall_ms = reader.written_ms.or(self.wall_ms);
            self.state = std::mem::take(reader.restored(self.config.replication.as_ref())?);
            self.state
                .kind
                .use_policies(&Policies::default(), &mut self.state.head);
        }
        if !self.is_done && self.state.head.bag.stored_node(&self.path).is_some() {
            self.last_with_path = Some(self.state.head.revision);
        }
        Ok(())
    }

    fn apply(&mut self, record: Record) -> Result<(), StoreError> {
        self.settle()?;
        let wall_ms = self.clock.time_of(&record);
        let is_late = self.until_ms.is_some() && wall_ms > self.until_ms;
        self.is_done |= revision_after(&record).is_some_and(|next| next > self.revision_max)
            || is_late && self.state.head.revision >= self.revision_max;
        if self.is_done {
            return Ok(());
        }
        let Restored { head, kind } = &mut self.state;
        let makes_replica = matches!(record, Record::Replica { .. });
        if let Some((changes, _)) = kind.replay(head, &self.config, record)? {
            self.wall_ms = wall_ms;
            self.trail.note(&self.path, &head.bag, changes);
        }
        if makes_replica {
            kind.use_policies(&Policies::default(), head);
        }
        Ok(())
    }
}

/// Returns the revision of the store after a record. `None`: the record leaves the revision as it is.
fn revision_after(record: &Record) -> Option<u64> {
    match record {
        Record::Raised { revision } => Some(*revision),
        _ => record.changes_to(),
    }
}

/// The times that a log has given for the current commit group, in ms since 1970.
#[derive(Debug, Default)]
struct LogClock {
    /// The time of the last `Writer` record. `None`: the group has had none.
    writer_ms: Option<u64>,
    /// The time that 0.1 has stored beside the log. `None`: there is none.
    group_ms: Option<u64>,
}

impl LogClock {
    const fn of_group(group_ms: Option<u64>) -> Self {
        Self {
            writer_ms: None,
            group_ms,
        }
    }

    /// Returns the time at which the next record was written. `None`: the record is no write, or has no time.
    fn time_of(&mut self, record: &Record) -> Option<u64> {
        let logged_ms = self.writer_ms.or(self.group_ms);
        match record {
            Record::Change { meta, .. } => logged_ms.or(meta.stamp.map(|(wall_ms, _)| wall_ms)),
            Record::Deadlines(_) => logged_ms,
            Record::Writer(writer) => {
                self.writer_ms = Some(writer.wall_ms);
                None
            }
            _ => record.wall_ms(),
        }
    }
}

/// The result of a [`PastReader`].
#[derive(Debug)]
pub struct PastStore {
    /// The time of the state in ms since 1970. `None`: it is unknown.
    pub wall_ms: Option<u64>,
    head: Head,
    concurrent_hashes: Vec<(NodeId, Value)>,
    overruled_hashes: Vec<(Path<'static>, Value)>,
    kind: KindName,
    last_with_path: Option<u64>,
    trail: Trail,
}

impl PastStore {
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.head.revision_at(self.head.revision)
    }

    #[must_use]
    pub const fn tree(&self) -> &Bag {
        &self.head.bag
    }

    /// Returns the files involved in the unresolved conflicts of a replica.
    pub fn concurrent_files(&self) -> impl Iterator<Item = (Path<'static>, BlobHash)> {
        let concurrent = self
            .concurrent_hashes
            .iter()
            .filter_map(|(id, hash)| Some((self.head.bag.node_by_id(*id)?.path(), hash.clone())));
        concurrent
            .chain(self.overruled_hashes.clone())
            .filter_map(|(path, hash)| Some((path, hash.as_text()?.parse().ok()?)))
    }

    /// Returns the writes to the reader's path after the checkpoint.
    fn into_trail(self) -> Trail {
        self.trail
    }
}
