//! Replays a replica's retained log files without compaction, independently of the running store.

use std::sync::Arc;

use dhlrs_clock::Stamp;
use dhlrs_path::StoreAddress;
use dhlrs_policy::Policies;
use dhlrs_reducer::Reducer;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::config::{Config, Replication};
use crate::durable::record::{Merged, Record};
use crate::error::StoreError;
use crate::kinds::Kind;
use crate::kinds::image::{ImageReader, Restored};
use crate::port::kept_log::{LogPiece, LogSource};
use crate::state::State;
use crate::write::commit::Replay;

/// The position beyond all records.
pub(super) const END: u64 = u64::MAX;

pub(super) struct KeptLog {
    source: Arc<dyn LogSource>,
    address: StoreAddress,
    replication: Option<Replication>,
    policies: Policies,
}

impl KeptLog {
    /// Returns the store's retained log, or `None` if the driver keeps no history.
    pub(super) fn of(state: &State) -> Option<Self> {
        Some(Self {
            source: state.kept_log.clone()?,
            address: state.address.clone(),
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
            reducer.compacted_upto() <= stamp && !reducer.is_final_upto(stamp)
        })?;
        Ok(reducer.filter(|reducer| {
            reducer.is_final_upto(stamp) || reducer.has_reduced_all(&present.compacted_events())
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
        let mut config = Config::new(
            self.address.node().clone(),
            self.address.store().clone(),
            [0; 32],
        );
        config.replication.clone_from(&self.replication);
        let mut reader = ImageReader::default();
        let mut has_policies = false;
        let mut take = |piece: LogPiece<'_>| -> Result<bool, StoreError> {
            let record = match piece {
                LogPiece::Chunk(chunk) => return reader.push(chunk).map(|()| true),
                LogPiece::Time(_) => return Ok(true),
                LogPiece::Record(bytes) => Record::decode(bytes)?,
                LogPiece::Group { .. } => return Ok(false),
            };
            let Restored { head, kind } = reader.restored(self.replication.as_ref())?;
            if let Kind::Replicated(own) = kind {
                own.replica.reducer.retain_all();
                if !goes_on(&own.replica.reducer, begins_at_mark(&record)) {
                    return Ok(false);
                }
                if !std::mem::replace(&mut has_policies, true) {
                    kind.use_policies(&self.policies, head);
                }
            }
            kind.replay(head, &config, record).map(|_| true)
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
        Ok(restored.kind.replica().map(|replica| {
            let mut history = replica.reducer.snapshot_of_history();
            history.set_policies(self.policies.clone());
            history
        }))
    }
}

fn begins_at_mark(record: &Record) -> bool {
    matches!(record, Record::Merged { parts, .. } if parts.iter().any(|part| matches!(part, Merged::Mark(_))))
}

fn unreadable(cause: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        RefusalKind::Unavailable,
        format!("the kept history cannot be read: {cause}"),
    )
}
