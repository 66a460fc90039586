//! Replays a replica's retained log files without compaction, independently of the running store.

use std::sync::Arc;

use dhlrs_clock::Stamp;
use dhlrs_policy::Policies;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::config::Replication;
use dhlrs_store_core::durable::record::{Merged, Record};
use dhlrs_store_core::error::StoreError;
use dhlrs_store_core::kinds::image::{ImageReader, Restored};
use dhlrs_store_core::port::kept_log::{LogPiece, LogSource};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::replica::Replica;
use crate::replica::recovery::ReplicaReader;

/// The position beyond all records.
pub(super) const END: u64 = u64::MAX;

pub(super) struct KeptLog {
    source: Arc<dyn LogSource>,
    replication: Option<Replication>,
    policies: Policies,
}

impl KeptLog {
    /// Returns the store's retained log, or `None` if the driver keeps no history.
    pub(super) fn of(state: &State) -> Option<Self> {
        Some(Self {
            source: state.kept_log.clone()?,
            replication: state.config.replication.clone(),
            policies: state.policies.clone(),
        })
    }

    pub(super) fn beginnings(&self) -> Result<Vec<u64>, Refusal> {
        self.source.beginnings().map_err(unreadable)
    }

    /// Returns a reducer with all events up to a timestamp, for history that `present` has compacted. `None`: the files
    /// may lack some of those events.
    pub(super) fn history_upto(
        &self,
        stamp: Stamp,
        present: &Reducer,
    ) -> Result<Option<Reducer>, Refusal> {
        let beginnings = self.beginnings()?;
        let mut candidates = beginnings.as_slice();
        let mut start = None;
        while let (earlier, [middle, later @ ..]) = candidates.split_at(candidates.len() / 2) {
            let checkpoint = self.replay(*middle, *middle, &mut |_, _| true)?;
            if checkpoint.is_some_and(|reducer| reducer.compacted_upto() > stamp) {
                candidates = earlier;
            } else {
                start = Some(*middle);
                candidates = later;
            }
        }
        let Some(start) = start else { return Ok(None) };
        // The events of an offline replica reach the log long after their timestamps.
        let reducer = self.replay(start, END, &mut |reducer, _| {
            reducer.compacted_upto() <= stamp && !reducer.compaction().is_final_upto(stamp)
        })?;
        Ok(reducer.filter(|reducer| {
            reducer.compaction().is_final_upto(stamp)
                || reducer.has_reduced_all(&present.compacted_events())
        }))
    }

    /// Returns the history at the end of the replay. `None`: the store was not a replica yet.
    ///
    /// `goes_on` is called with the reducer before each record. Its second argument is true if the record replaces the
    /// reducer's history with the checkpoint of a compaction point.
    pub(super) fn replay(
        &self,
        from: u64,
        until: u64,
        goes_on: &mut dyn FnMut(&Reducer, bool) -> bool,
    ) -> Result<Option<Reducer>, Refusal> {
        let mut reader = ImageReader::<ReplicaReader>::default();
        let mut has_policies = false;
        let mut take = |piece: LogPiece<'_>| -> Result<bool, StoreError> {
            let record = match piece {
                LogPiece::Chunk(chunk) => return reader.push(chunk).map(|()| true),
                LogPiece::Time(_) => return Ok(true),
                LogPiece::Record(bytes) => Record::decode(bytes)?,
                LogPiece::Group { .. } => return Ok(false),
            };
            let Restored { head, kind } = reader.restored(self.replication.as_ref())?;
            let Some(replica) = kind else {
                if let Record::Replica { id, root } = record {
                    let replication = Replication::required(self.replication.as_ref())?;
                    *kind = Some(Replica::new(id, root, replication.clone()));
                    return Ok(true);
                }
                return head.replay(record).map(|_| true);
            };
            replica.reducer.retain_all();
            if !goes_on(&replica.reducer, begins_at_checkpoint(&record)) {
                return Ok(false);
            }
            if !std::mem::replace(&mut has_policies, true) {
                replica.use_policies(&self.policies, head);
            }
            head.note_time_of(&record);
            replica.replay(head, record).map(|_| true)
        };
        let mut taken = Ok(true);
        let read = self.source.read(from, until, &mut |piece| {
            taken = take(piece);
            matches!(taken, Ok(true))
        });
        read.map_err(unreadable)?;
        taken.map_err(unreadable)?;
        let restored = reader
            .restored(self.replication.as_ref())
            .map_err(unreadable)?;
        Ok(restored.kind.as_ref().map(|replica| {
            let mut history = replica.reducer.snapshot_of_history();
            history.set_policies(self.policies.clone());
            history
        }))
    }
}

fn begins_at_checkpoint(record: &Record) -> bool {
    matches!(record, Record::Merged { parts, .. } if parts.iter().any(|part| matches!(part, Merged::Mark(_))))
}

fn unreadable(cause: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        RefusalKind::Unavailable,
        format!("the kept history cannot be read: {cause}"),
    )
}
