//! The whole history of a member: its own log, and the spans that it has copied from other members. Every call blocks.

use std::cmp::Reverse;
use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use dhlrs_path::StoreName;
use dhlrs_storage::{CopiedSpan, Copies, KeptHistory, LogPosition, Vfs};
use dhlrs_store::{LogPiece, LogSource};

use crate::disk::history::MemberFiles;
use crate::error::{RaftError, RaftErrorKind};
use crate::protocol::history::{HistoryAnswer, HistoryCall, OfferedSpan, PIECE_BYTES_MAX};
use crate::protocol::raft_config::LogId;

/// Marks a beginning as that of a copied span. The other bits are the index of its first entry.
const COPIED: u64 = 1 << 62;
const END: LogPosition = LogPosition::new(u64::MAX);

/// Returns a reader of the files of a member's store. It passes on the last commit group of the log even if that group is
/// not committed.
pub fn member_log_source<V: Vfs>(files: KeptHistory<V>, store: StoreName) -> Arc<dyn LogSource> {
    Arc::new(MemberHistory::new(&files, store))
}

/// The number of entries up to and including this one.
pub(crate) fn entries_upto(last: Option<LogId>) -> u64 {
    last.map_or(0, |last| last.index + 1)
}

/// A [`MemberHistory`] on any file system.
pub(crate) trait Spans: LogSource {
    /// Deletes what a crash has left behind. The newest checkpoint covers this many entries.
    fn tidy(&self, checkpointed: u64) -> Result<(), RaftError>;

    fn gaps(&self) -> Result<Vec<Range<u64>>, RaftError>;

    /// Replaces the record of a gap. An empty range has no record, and neither has a member that keeps no history.
    fn replace_gap(&self, old: &Range<u64>, new: &Range<u64>) -> Result<(), RaftError>;

    fn answer(&self, call: HistoryCall) -> Result<HistoryAnswer, RaftError>;

    /// Creates the directory for a span. Fails unless the disk has this many bytes free.
    fn begin(&self, span: &OfferedSpan, until: u64, bytes: u64) -> Result<PathBuf, RaftError>;

    fn append(&self, dir: &Path, file: &str, piece: &[u8]) -> Result<(), RaftError>;

    /// Checks a span, and keeps it if it has entries of the gap. Returns the end of these entries.
    fn finish(
        &self,
        dir: &Path,
        span: &OfferedSpan,
        gap: &Range<u64>,
    ) -> Result<Option<u64>, RaftError>;
}

#[derive(Debug)]
pub(crate) struct MemberHistory<V> {
    own: KeptHistory<V>,
    copies: Copies<V>,
    store: StoreName,
}

/// A point at which a replay can begin.
struct Beginning {
    /// A position of the own log, or [`COPIED`] with `entries.start`.
    number: u64,
    /// For the own log, only the start is known.
    entries: Range<u64>,
}

impl<V: Vfs> MemberHistory<V> {
    pub(crate) fn new(files: &KeptHistory<V>, store: StoreName) -> Self {
        Self {
            own: files.clone(),
            copies: Copies::new(files.vfs().clone(), files.dir().to_owned()),
            store,
        }
    }

    /// Returns the beginnings, the oldest first. A copied span hides the beginnings within it, because the own log may
    /// lack the entries after them.
    fn merged(&self) -> Result<Vec<Beginning>, RaftError> {
        let mut all = Vec::new();
        for position in self.own.open()?.beginnings()? {
            let start = entries_upto(self.files(self.own.dir()).applied_at(position)?);
            all.push(Beginning {
                number: position.get(),
                entries: start..start,
            });
        }
        all.extend(self.copies.list()?.into_iter().map(|span| Beginning {
            number: COPIED | span.entries.start,
            entries: span.entries,
        }));
        all.sort_by_key(|own| (own.entries.start, Reverse(own.entries.end)));
        let mut covered = 0;
        all.retain(|own| {
            let is_new = own.entries.start >= covered || own.entries.end > covered;
            covered = covered.max(own.entries.end);
            is_new
        });
        Ok(all)
    }

    /// Returns the copied span with this beginning. `None`: the beginning is in the own log.
    fn copied(&self, beginning: u64) -> Result<Option<CopiedSpan>, RaftError> {
        if beginning & COPIED == 0 {
            return Ok(None);
        }
        let mut spans = self.copies.list()?.into_iter();
        let span = spans.rfind(|span| COPIED | span.entries.start == beginning);
        let deleted = || RaftError::new(RaftErrorKind::Storage, "the history has been deleted");
        span.map(Some).ok_or_else(deleted)
    }

    /// Returns the directory of the log that has a beginning, and the beginning's position there.
    fn locate(&self, beginning: u64) -> Result<(PathBuf, LogPosition), RaftError> {
        match self.copied(beginning)? {
            Some(span) => Ok((span.dir.clone(), self.checkpoint_of(&span.dir)?)),
            None => Ok((self.own.dir().to_owned(), LogPosition::new(beginning))),
        }
    }

    fn checkpoint_of(&self, span: &Path) -> Result<LogPosition, RaftError> {
        let last = self.copies.log(span).open()?.beginnings()?.pop();
        last.ok_or_else(|| RaftError::damaged(span, "the checkpoint of a copied span is missing"))
    }

    /// Returns the next checkpoint of the log in `dir`, or its end.
    fn next_in(&self, dir: &Path, from: LogPosition) -> Result<LogPosition, RaftError> {
        let mut beginnings = self.copies.log(dir).open()?.beginnings()?.into_iter();
        Ok(beginnings.find(|next| *next > from).unwrap_or(END))
    }

    fn files(&self, dir: &Path) -> MemberFiles<V> {
        MemberFiles {
            files: self.copies.log(dir),
            store: self.store.clone(),
        }
    }

    fn read_span(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), RaftError> {
        let (dir, start) = self.locate(from)?;
        let files = self.files(&dir);
        if until == u64::MAX {
            return files.read_committed((start, END), u64::MAX, None, take);
        }
        let (next_dir, next) = self.locate(until)?;
        let last = self.files(&next_dir).applied_at(next)?;
        // The checkpoints of two members are at different entries, so the files may go on beyond `last`.
        let end = if next_dir == dir {
            next
        } else {
            self.next_in(&dir, start)?
        };
        files.read_committed((start, end), entries_upto(last), last, take)
    }

    fn offer(&self, until: u64) -> Result<Option<OfferedSpan>, RaftError> {
        let mut merged = self.merged()?.into_iter();
        let Some(last) = merged.rfind(|own| own.entries.start < until) else {
            return Ok(None);
        };
        let (dir, from) = self.locate(last.number)?;
        let next = self.next_in(&dir, from)?;
        let found = self.copies.files_between(&dir, from, next)?;
        let copied = self.copied(last.number)?;
        Ok(Some(OfferedSpan {
            beginning: last.number,
            start: last.entries.start,
            files: found.files,
            is_retained: (copied.as_ref()).map_or(found.is_retained, CopiedSpan::is_retained),
            written_ms: copied.map_or(found.written_ms, |span| span.written_ms),
        }))
    }
}

impl<V: Vfs> LogSource for MemberHistory<V> {
    fn beginnings(&self) -> Result<Vec<u64>, String> {
        if self.copies.list().map_err(text)?.is_empty() {
            let own = self.own.open().and_then(|own| own.beginnings());
            let own = own.map_err(|error| text(RaftError::from(error)))?;
            return Ok(own.into_iter().map(LogPosition::get).collect());
        }
        let merged = self.merged().map_err(text)?;
        Ok(merged.iter().map(|own| own.number).collect())
    }

    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.read_span(from, until, take).map_err(text)
    }
}

impl<V: Vfs> Spans for MemberHistory<V> {
    fn tidy(&self, checkpointed: u64) -> Result<(), RaftError> {
        // A gap is recorded before the snapshot that causes it.
        for gap in self.gaps()?.iter().filter(|gap| gap.end > checkpointed) {
            self.copies.replace_gap(gap, &(0..0))?;
        }
        Ok(self.copies.remove_incomplete()?)
    }

    fn gaps(&self) -> Result<Vec<Range<u64>>, RaftError> {
        if !self.copies.are_kept() {
            return Ok(Vec::new());
        }
        Ok(self.copies.gaps()?)
    }

    fn replace_gap(&self, old: &Range<u64>, new: &Range<u64>) -> Result<(), RaftError> {
        if self.copies.are_kept() {
            self.copies.replace_gap(old, new)?;
        }
        Ok(())
    }

    fn answer(&self, call: HistoryCall) -> Result<HistoryAnswer, RaftError> {
        Ok(match call {
            HistoryCall::Span { until } => HistoryAnswer::Span(self.offer(until)?),
            HistoryCall::Piece {
                beginning,
                file,
                offset,
                bytes,
            } => {
                let span = self.copied(beginning)?;
                let dir = span.as_ref().map_or(self.own.dir(), |span| &span.dir);
                let end = offset.saturating_add(bytes.min(PIECE_BYTES_MAX));
                HistoryAnswer::Piece(self.copies.read(dir, &file, offset..end)?.into())
            }
        })
    }

    fn begin(&self, span: &OfferedSpan, until: u64, bytes: u64) -> Result<PathBuf, RaftError> {
        self.copies.remove_incomplete()?;
        if self.copies.free_bytes().is_some_and(|free| free < bytes) {
            let message = format!("disk full: the copy needs {bytes} free bytes");
            return Err(RaftError::new(RaftErrorKind::Storage, message));
        }
        Ok(self.copies.begin(&(span.start..until), span.is_retained)?)
    }

    fn append(&self, dir: &Path, file: &str, piece: &[u8]) -> Result<(), RaftError> {
        Ok(self.copies.append(dir, file, piece)?)
    }

    fn finish(
        &self,
        dir: &Path,
        span: &OfferedSpan,
        gap: &Range<u64>,
    ) -> Result<Option<u64>, RaftError> {
        let reached = (self.checkpoint_of(dir)).and_then(|from| self.files(dir).reach(from));
        let reached = reached.inspect_err(|error| {
            tracing::warn!("the history that another member has sent cannot be read: {error}");
        });
        let end = reached.map_or(0, entries_upto).min(gap.end);
        if end <= gap.start.max(span.start) {
            self.copies.remove(dir)?;
            return Ok(None);
        }
        let covers = |own: &CopiedSpan| own.entries.start == span.start && own.entries.end >= end;
        if self.copies.list()?.iter().any(covers) {
            self.copies.remove(dir)?;
            return Ok(Some(end));
        }
        self.copies.complete(&CopiedSpan {
            dir: dir.to_owned(),
            entries: span.start..end,
            written_ms: span.written_ms,
        })?;
        Ok(Some(end))
    }
}

fn text(error: impl fmt::Display) -> String {
    error.to_string()
}
