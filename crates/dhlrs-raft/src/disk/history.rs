//! Reads the committed groups of a member's log and of its kept history, beside the running member.

use std::collections::BTreeMap;

use dhlrs_path::StoreName;
use dhlrs_storage::{KeptHistory, LogPosition, Recovered, Vfs};
use dhlrs_store::LogPiece;
use openraft::EntryPayload;

use crate::disk::log::MemberReading;
use crate::error::RaftError;
use crate::protocol::raft_config::{Entry, LogId};

/// The files of one log: the member's own, or a span that it has copied.
#[derive(Debug)]
pub(crate) struct MemberFiles<V> {
    pub(crate) files: KeptHistory<V>,
    pub(crate) store: StoreName,
}

impl<V: Vfs> MemberFiles<V> {
    /// Passes on the checkpoint at the first position, and the groups up to the second one, among the first `entries_max`
    /// entries. If `committed` is given, the last group counts only if the log has that entry.
    pub(crate) fn read_committed(
        &self,
        batches: (LogPosition, LogPosition),
        entries_max: u64,
        committed: Option<LogId>,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), RaftError> {
        if let Some(mut rest) = self.read(batches, entries_max, take)? {
            let last = committed.or(rest.reading.content.last_id());
            rest.pass_on(last, take);
        }
        Ok(())
    }

    /// Reads the log to its end, and returns the last entry before any missing one.
    pub(crate) fn reach(&self, from: LogPosition) -> Result<Option<LogId>, RaftError> {
        let rest = self.read((from, LogPosition::new(u64::MAX)), u64::MAX, &mut |_| true)?;
        let reading = rest.unwrap_or_default().reading;
        let last = reading.entries().last().map(|entry| entry.log_id);
        Ok(last.or(reading.content.purged))
    }

    /// Returns the last entry that a checkpoint has applied.
    pub(crate) fn applied_at(&self, covers: LogPosition) -> Result<Option<LogId>, RaftError> {
        let mut reading = MemberReading::default();
        self.files.open()?.read(covers, covers, |piece| {
            reading.push(self.files.dir(), &self.store, covers, piece)?;
            Ok::<_, RaftError>(reading.content.purged.is_none())
        })?;
        Ok(reading.content.purged)
    }

    /// Passes on all groups but the last, and returns the rest. `None`: `take` wants no more.
    fn read(
        &self,
        (from, until): (LogPosition, LogPosition),
        entries_max: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<Option<PendingEntries>, RaftError> {
        let (mut pending, mut goes_on) = (PendingEntries::default(), true);
        let history = self.files.open()?;
        let times = history.times(from, until)?;
        history.read(from, until, |piece| {
            let position = match piece {
                Recovered::Chunk(_) => from,
                Recovered::Batch { position, .. } => position,
            };
            let wall_ms = times.get(&position).copied();
            let reading = &mut pending.reading;
            reading.push(self.files.dir(), &self.store, from, piece)?;
            reading.content.entries.cut_from(entries_max);
            if let Some(wall_ms) = wall_ms {
                for entry in reading.entries() {
                    pending.stored_ms.entry(entry.log_id).or_insert(wall_ms);
                }
            }
            goes_on = reading
                .take_image()
                .iter()
                .all(|chunk| take(LogPiece::Time(wall_ms)) && take(LogPiece::Chunk(chunk)))
                && (position == from || pending.pass_on(None, take));
            Ok::<_, RaftError>(goes_on)
        })?;
        Ok(goes_on.then_some(pending))
    }
}

/// The entries that have been read, and not passed on.
#[derive(Default)]
struct PendingEntries {
    reading: MemberReading,
    /// The time at which 0.1 has stored an entry, in ms since 1970.
    stored_ms: BTreeMap<LogId, u64>,
}

impl PendingEntries {
    /// Passes the groups that are known to be committed to `take`, and drops their entries. Returns whether `take` wants more.
    ///
    /// A leader proposes a group only after the previous one is committed, so only the last group is in doubt. That group
    /// counts if the log has the entry `committed`, at or after it. A log that a snapshot has replaced may lack this entry.
    fn pass_on(
        &mut self,
        committed: Option<LogId>,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> bool {
        let reading = &mut self.reading;
        let is_group = |entry: &&Entry| matches!(&entry.payload, EntryPayload::Normal(commit_group) if !commit_group.records.is_empty());
        let mut groups = Vec::from_iter(reading.entries().filter(is_group));
        match committed.filter(|id| reading.entries().any(|entry| entry.log_id == *id)) {
            Some(last) => groups.retain(|entry| entry.log_id.index <= last.index),
            None => drop(groups.pop()),
        }
        let wants_more = groups.iter().all(|entry| match &entry.payload {
            EntryPayload::Normal(commit_group) => {
                take(LogPiece::Time(self.stored_ms.get(&entry.log_id).copied()))
                    && take(LogPiece::Group {
                        records: &commit_group.records,
                    })
            }
            _ => true,
        });
        if let Some(last) = groups.last().map(|entry| entry.log_id) {
            reading.content.purge(last);
            self.stored_ms.retain(|id, _| id.index > last.index);
        }
        wants_more
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::format::PlainLogId;
    use crate::protocol::raft_config::CommitGroup;

    /// Returns the groups that count among the entries `a`, an empty one, `b` and `c` of term 1.
    fn passed(committed: Option<(u64, u64)>) -> String {
        let mut pending = PendingEntries::default();
        for (records, index) in ["a", "", "b", "c"].into_iter().zip(0..) {
            let commit_group = CommitGroup {
                records: records.into(),
                ..CommitGroup::default()
            };
            pending.reading.content.entries.insert(Entry {
                log_id: PlainLogId { term: 1, index }.into(),
                payload: EntryPayload::Normal(commit_group),
            });
        }
        let mut groups = Vec::new();
        let committed = committed.map(|(term, index)| PlainLogId { term, index }.into());
        pending.pass_on(committed, &mut |piece| {
            if let LogPiece::Group { records, .. } = piece {
                groups.extend(records);
            }
            true
        });
        String::from_utf8(groups).unwrap()
    }

    #[test]
    fn the_last_group_counts_only_if_a_checkpoint_has_applied_it() {
        assert_eq!(passed(None), "ab");
        assert_eq!(passed(Some((1, 3))), "abc");
        assert_eq!(passed(Some((1, 1))), "a");
        assert_eq!(passed(Some((2, 3))), "ab");
        assert_eq!(passed(Some((2, 9))), "ab");
    }
}
