//! Reads the committed groups of a member's log and of its kept history, beside the running member.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_path::StoreName;
use dhlrs_storage::{KeptHistory, LogHistory, LogPosition, Recovered, Vfs};
use dhlrs_store::{LogPiece, LogSource};
use openraft::EntryPayload;
use tokio::sync::oneshot::error::TryRecvError;

use crate::disk::journal::Journal;
use crate::disk::log::MemberReading;
use crate::error::RaftError;
use crate::protocol::raft_config::{Entry, LogId};

const FLUSH_POLL_TIME: Duration = Duration::from_millis(1);
const FLUSH_POLLS_MAX: u32 = 5_000;

/// Returns a reader of the files of a member's store. It passes on the last commit group of the log even if that group is
/// not committed.
pub fn member_log_source<V: Vfs>(files: KeptHistory<V>, store: StoreName) -> Arc<dyn LogSource> {
    Arc::new(MemberFiles { files, store })
}

#[derive(Debug)]
pub(crate) struct MemberFiles<V> {
    pub(crate) files: KeptHistory<V>,
    pub(crate) store: StoreName,
}

/// The files of a running member, which may have applied entries that are not in them yet.
pub(crate) struct FlushedFiles {
    journal: Journal,
    files: Arc<dyn LogSource>,
}

impl<V: Vfs> LogSource for MemberFiles<V> {
    fn beginnings(&self) -> Result<Vec<u64>, String> {
        let all = self.files.open().and_then(|history| history.beginnings());
        let all = all.map_err(|error| RaftError::from(error).to_string())?;
        Ok(all.into_iter().map(LogPosition::get).collect())
    }

    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.read_committed(LogPosition::new(from), LogPosition::new(until), take)
            .map_err(|error| error.to_string())
    }
}

impl<V: Vfs> MemberFiles<V> {
    pub(crate) fn read_committed(
        &self,
        from: LogPosition,
        until: LogPosition,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), RaftError> {
        let history = self.files.open()?;
        let (mut reading, mut goes_on) = (MemberReading::default(), true);
        history.read(from, until, |piece| {
            let is_batch = matches!(piece, Recovered::Batch { .. });
            reading.push(self.files.dir(), &self.store, from, piece)?;
            goes_on = reading
                .take_image()
                .iter()
                .all(|chunk| take(LogPiece::Chunk(chunk)))
                && (!is_batch || pass_on(&mut reading, None, take));
            Ok::<_, RaftError>(goes_on)
        })?;
        if !goes_on {
            return Ok(());
        }
        let last = match until.get() {
            u64::MAX => reading.content.last_id(),
            _ => self.applied_at(&history, until)?,
        };
        pass_on(&mut reading, last, take);
        Ok(())
    }

    /// Returns the last entry that a checkpoint has applied.
    pub(crate) fn applied_at(
        &self,
        history: &LogHistory<V>,
        covers: LogPosition,
    ) -> Result<Option<LogId>, RaftError> {
        let mut reading = MemberReading::default();
        history.read(covers, covers, |piece| {
            reading.push(self.files.dir(), &self.store, covers, piece)?;
            Ok::<_, RaftError>(reading.content.purged.is_none())
        })?;
        Ok(reading.content.purged)
    }
}

/// Passes the groups that are known to be committed to `take`, and drops their entries. Returns whether `take` wants more.
///
/// A leader proposes a group only after the previous one is committed, so only the last group is in doubt. That group counts
/// if the log has the entry `committed`, at or after it. A log that a snapshot has replaced may lack this entry.
fn pass_on(
    reading: &mut MemberReading,
    committed: Option<LogId>,
    take: &mut dyn FnMut(LogPiece<'_>) -> bool,
) -> bool {
    let is_group = |entry: &&Entry| matches!(&entry.payload, EntryPayload::Normal(ticket) if !ticket.records.is_empty());
    let mut groups = Vec::from_iter(reading.entries().filter(is_group));
    match committed.filter(|id| reading.entries().any(|entry| entry.log_id == *id)) {
        Some(last) => groups.retain(|entry| entry.log_id.index <= last.index),
        None => drop(groups.pop()),
    }
    let wants_more = groups.iter().all(|entry| match &entry.payload {
        EntryPayload::Normal(ticket) => take(LogPiece::Group {
            records: &ticket.records,
        }),
        _ => true,
    });
    if let Some(last) = groups.last().map(|entry| entry.log_id) {
        reading.content.purge(last);
    }
    wants_more
}

impl FlushedFiles {
    pub(crate) fn new(journal: Journal, store: StoreName) -> Self {
        let files = journal.files.source(store);
        Self { journal, files }
    }
}

impl LogSource for FlushedFiles {
    fn beginnings(&self) -> Result<Vec<u64>, String> {
        if let Some(why) = self.journal.failure() {
            return Err(why);
        }
        // A blocking wait would never end if the member has stopped.
        let mut flushed = self.journal.begin_flush();
        for _ in 0..FLUSH_POLLS_MAX {
            match flushed.try_recv() {
                Ok(_) => return self.files.beginnings(),
                Err(TryRecvError::Empty) => std::thread::sleep(FLUSH_POLL_TIME),
                Err(TryRecvError::Closed) => break,
            }
        }
        Err("this member has not written its newest changes to disk".to_owned())
    }

    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.files.read(from, until, take)
    }
}

impl fmt::Debug for FlushedFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.files.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::format::PlainLogId;
    use crate::protocol::raft_config::Ticket;

    /// Returns the groups that count among the entries `a`, an empty one, `b` and `c` of term 1.
    fn passed(committed: Option<(u64, u64)>) -> String {
        let mut reading = MemberReading::default();
        for (records, index) in ["a", "", "b", "c"].into_iter().zip(0..) {
            let ticket = Ticket {
                records: records.into(),
                ..Ticket::default()
            };
            reading.content.entries.insert(Entry {
                log_id: PlainLogId { term: 1, index }.into(),
                payload: EntryPayload::Normal(ticket),
            });
        }
        let mut groups = Vec::new();
        let committed = committed.map(|(term, index)| PlainLogId { term, index }.into());
        pass_on(&mut reading, committed, &mut |piece| {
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
