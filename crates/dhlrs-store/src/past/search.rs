//! Finds an earlier state in the files of a log. A running node and the tools that read a directory share this search.

use std::sync::Arc;

use dhlrs_path::{Path, StoreAddress};
use dhlrs_store_core::config::{Config, Replication};
use dhlrs_store_core::durable::entry::unpack;
use dhlrs_store_core::durable::image::{Part, parts};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::port::kept_log::{LogPiece, LogSource};
use dhlrs_store_core::state::attribution_files::SpanReader;
use dhlrs_wire::{PastPoint, Refusal, Revision, RevisionFrom};

use crate::migrate::revision_writer;
use crate::past::change_log::{TREE_BYTES_PER_CHUNK_BYTE, check_memory, last_before, unreadable};
use crate::past::trail::{BranchChange, Trail};
use crate::past::{LogClock, PastReader, PastStore};

/// The search for a time ends at a revision that is at most this many ms older. A revision that is older still may have
/// been written while the clock was reset, so the search then covers the whole history.
const CLOSE_MS_MAX: u64 = 3_600_000;

/// The history of one store. A *span* is the log from one checkpoint to the next. All calls block.
#[derive(Debug)]
pub struct PastLog {
    source: Arc<dyn LogSource>,
    /// The position of each span, the oldest first.
    beginnings: Vec<u64>,
    store: StoreAddress,
    replication: Option<Replication>,
    /// The branch that is looked for.
    path: Path<'static>,
    /// The last committed revision. `None`: the last one in the files.
    pub(crate) revision_max: Option<u64>,
    pub(crate) memory_bytes_max: u64,
    /// The times that 0.1 has stored beside the log. `None`: there are none.
    pub attributions: Option<Arc<dyn AttributionSource>>,
}

/// Why a [`PastLog`] has no such state.
#[derive(Debug)]
pub enum PastError {
    /// The state is older than the history, or lies in a gap.
    Gone {
        /// The revision of the oldest state. 0: the history begins with the empty store.
        oldest: u64,
    },
    /// The log has no such revision.
    NoRevision { nearest: Revision },
    /// A file cannot be read, or the replay needs too much memory.
    Refused(Refusal),
}

impl From<Refusal> for PastError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

/// The revisions of one span, as a scan without a replay finds them.
#[derive(Default)]
struct SpanTimes {
    /// The revision of the checkpoint.
    first: u64,
    /// The revision after the last record.
    last: u64,
    /// Whether a write after the wanted time follows `best`.
    has_later: bool,
    /// The latest time in ms since 1970 that is not after the wanted time, and its last revision.
    best: Option<(u64, u64)>,
}

impl PastLog {
    /// Lists the spans of a log. The log of a replica needs `replication`, with its keys.
    pub fn open(
        source: Arc<dyn LogSource>,
        store: StoreAddress,
        replication: Option<Replication>,
        path: Path<'static>,
    ) -> Result<Self, Refusal> {
        Ok(Self {
            beginnings: source.beginnings().map_err(unreadable)?,
            source,
            store,
            replication,
            path,
            revision_max: None,
            memory_bytes_max: u64::MAX,
            attributions: None,
        })
    }

    /// Returns the state at a point. Without a point, returns the last state that contains the branch.
    pub fn state(&self, point: Option<PastPoint>) -> Result<PastStore, PastError> {
        let found = match (point, point.and_then(PastPoint::wall_ms)) {
            (Some(PastPoint::Revision(revision)), _) => self.at_revision(revision)?,
            (_, Some(wall_ms)) => self.at_time(wall_ms)?,
            (_, None) => self.last_with_branch()?,
        };
        match found {
            Some(state) => Ok(state),
            None => Err(PastError::Gone {
                oldest: self.replay(0, 0)?.revision().number,
            }),
        }
    }

    /// Returns the writes to the branch in each span, the newest first. Each item replays its span.
    pub fn trails(&self) -> impl Iterator<Item = Result<Trail, Refusal>> {
        self.spans()
            .map(|span| Ok(self.replay(span, u64::MAX)?.into_trail()))
    }

    /// Returns the latest changes of the branch. To find a removal, it also reads the span before that of the last change.
    pub fn last_changes(&self) -> Result<Vec<BranchChange>, Refusal> {
        let changed = self
            .trails()
            .skip_while(|trail| trail.as_ref().is_ok_and(|own| own.last_changes.is_empty()));
        let mut all = Trail::default();
        for trail in changed.take(2) {
            all.add_earlier(trail?);
            if all.has_removal() {
                break;
            }
        }
        Ok(all.last_changes.into())
    }

    /// Returns a reader that has taken the newest checkpoint, and the log after it.
    pub fn read_newest(&self) -> Result<PastReader, Refusal> {
        self.read(self.spans().next().unwrap_or(0), u64::MAX, None)
    }

    fn last_with_branch(&self) -> Result<Option<PastStore>, Refusal> {
        for span in self.spans() {
            let state = self.replay(span, u64::MAX)?;
            match state.last_with_path {
                Some(revision) if revision == state.revision().number => return Ok(Some(state)),
                Some(revision) => {
                    drop(state);
                    return self.replay(span, revision).map(Some);
                }
                None => {}
            }
        }
        Ok(None)
    }

    fn at_revision(&self, asked: RevisionFrom) -> Result<Option<PastStore>, PastError> {
        let after = asked.number.saturating_add(1);
        let last = last_before(&*self.source, &self.beginnings, after)?;
        for span in (0..last.map_or(0, |(span, _)| span + 1)).rev() {
            let state = self.replay(span, asked.number)?;
            let nearest = state.revision();
            if nearest.number > asked.number {
                continue;
            }
            if nearest.number < asked.number {
                return Err(PastError::NoRevision { nearest });
            }
            let Some(incarnation) = asked.incarnation.filter(|own| *own != nearest.incarnation)
            else {
                return Ok(Some(state));
            };
            drop(state);
            // A later incarnation has the revisions of the earlier ones too.
            let revision = Revision {
                incarnation,
                ..nearest
            };
            let newest = self.read_newest()?.finish().map_err(unreadable)?;
            if !incarnation.continues(nearest.incarnation) || !newest.head.has_revision(revision) {
                return Err(PastError::NoRevision { nearest });
            }
            drop(newest);
            return Ok(Some(self.replay(span, asked.number)?));
        }
        Ok(None)
    }

    fn at_time(&self, wall_ms: u64) -> Result<Option<PastStore>, Refusal> {
        // The time and the revision of the best change, its span, and the next span if a gap follows the change.
        let mut best = None;
        // The span after the one that is scanned, and its first revision.
        let mut later = self.revision_max.map(|last| (self.beginnings.len(), last));
        for span in self.spans() {
            let times = self.scan(span, wall_ms)?;
            if let Some(found) = times.best {
                let gap = later.filter(|(_, next)| times.last < *next && !times.has_later);
                best = best.max(Some((found, span, gap)));
            }
            later = Some((span, times.first));
            if best.is_some_and(|((ms, _), ..)| wall_ms - ms <= CLOSE_MS_MAX) {
                break;
            }
        }
        let resumed = match best {
            Some(((_, revision), span, None)) => {
                let reader = self.read(span, revision, Some(wall_ms))?;
                return reader.finish().map(Some).map_err(unreadable);
            }
            Some((.., gap)) => gap,
            None => later,
        };
        // No change is known to be the last before that time, but the checkpoint at which the history resumes may be.
        let Some((span, revision)) = resumed.filter(|(span, _)| *span < self.beginnings.len())
        else {
            return Ok(None);
        };
        let reader = self.read(span, revision, Some(wall_ms))?;
        let state = reader.finish().map_err(unreadable)?;
        let is_earlier = revision == 0 || state.wall_ms.is_some_and(|ms| ms <= wall_ms);
        Ok(is_earlier.then_some(state))
    }

    fn scan(&self, span: usize, until_ms: u64) -> Result<SpanTimes, Refusal> {
        let mut times = SpanTimes::default();
        let mut incarnation = None;
        let mut clock = LogClock::default();
        let notes = self.attributions.as_deref();
        let mut notes = notes.map(|source| SpanReader::new(source, None));
        self.each_piece(span, |piece| {
            let records = match piece {
                LogPiece::Time(group_ms) => {
                    clock = LogClock::of_group(group_ms);
                    return Ok(true);
                }
                LogPiece::Chunk(_) if incarnation.is_some() => return Ok(true),
                LogPiece::Chunk(chunk) => {
                    let head = parts(chunk).find_map(|part| match part {
                        Ok(Part::Head {
                            revision,
                            incarnation,
                            ..
                        }) => Some((revision, incarnation)),
                        _ => None,
                    });
                    if let Some((revision, own)) = head {
                        (times.first, times.last, incarnation) = (revision, revision, Some(own));
                    }
                    return Ok(true);
                }
                LogPiece::Record(bytes) => vec![Record::decode(bytes).map_err(unreadable)?],
                LogPiece::Group { records } => unpack(records).map_err(unreadable)?,
            };
            for record in records {
                let mut wall_ms = clock.time_of(&record);
                match (&record, notes.as_mut().zip(incarnation)) {
                    (
                        Record::Incarnation(own) | Record::Continued(own) | Record::Succeeded(own),
                        _,
                    ) => {
                        incarnation = Some(*own);
                    }
                    // The history lists a change of 0.1 with the time of its note.
                    (Record::Change { meta, .. }, Some((notes, own)))
                        if clock.writer_ms.is_none() =>
                    {
                        let note = notes.note(own.0, meta.revision)?.unwrap_or_default();
                        let writer = revision_writer(note).map_err(unreadable)?;
                        wall_ms = writer.map(|writer| writer.wall_ms).or(wall_ms);
                    }
                    _ => {}
                }
                let revision = super::revision_after(&record).unwrap_or(times.last);
                if self.revision_max.is_some_and(|last| revision > last) {
                    return Ok(false);
                }
                times.last = revision;
                match wall_ms {
                    Some(ms) if ms > until_ms => times.has_later = true,
                    Some(ms) if Some((ms, revision)) >= times.best => {
                        (times.best, times.has_later) = (Some((ms, revision)), false);
                    }
                    _ => {}
                }
            }
            Ok(true)
        })?;
        Ok(times)
    }

    /// Returns the indexes of the spans, the newest first.
    fn spans(&self) -> impl Iterator<Item = usize> + use<> {
        (0..self.beginnings.len()).rev()
    }

    fn replay(&self, span: usize, revision_max: u64) -> Result<PastStore, Refusal> {
        let reader = self.read(span, revision_max, None)?;
        reader.finish().map_err(unreadable)
    }

    fn read(
        &self,
        span: usize,
        revision_max: u64,
        until_ms: Option<u64>,
    ) -> Result<PastReader, Refusal> {
        let revision_max = revision_max.min(self.revision_max.unwrap_or(u64::MAX));
        let store = &self.store;
        let mut config = Config::new(store.node().clone(), store.store().clone(), [0; 32]);
        config.replication.clone_from(&self.replication);
        let mut reader = PastReader::new(config, revision_max, self.path.clone());
        reader.until_ms = until_ms;
        let mut chunk_bytes = 0;
        self.each_piece(span, |piece| {
            let taken = match piece {
                LogPiece::Time(group_ms) => {
                    reader.clock = LogClock::of_group(group_ms);
                    return Ok(true);
                }
                LogPiece::Chunk(chunk) => {
                    chunk_bytes += chunk.len() as u64;
                    reader.chunk(chunk)
                }
                LogPiece::Record(bytes) => reader.record(bytes),
                LogPiece::Group { records } => reader.commit_group(records),
            };
            taken.map_err(unreadable)?;
            let tree_bytes = match reader.reader {
                Some(_) => chunk_bytes * TREE_BYTES_PER_CHUNK_BYTE,
                None => reader.state.head.bag.memory_bytes(),
            };
            check_memory(tree_bytes, self.memory_bytes_max)?;
            Ok(!reader.is_done)
        })?;
        Ok(reader)
    }

    /// Passes the pieces of a span to `take`, as long as it returns `true`.
    fn each_piece(
        &self,
        span: usize,
        mut take: impl FnMut(LogPiece<'_>) -> Result<bool, Refusal>,
    ) -> Result<(), Refusal> {
        let from = self.beginnings.get(span).copied().unwrap_or(0);
        let until = self.beginnings.get(span + 1).copied().unwrap_or(u64::MAX);
        let mut taken = Ok(true);
        let read = self.source.read(from, until, &mut |piece| {
            taken = take(piece);
            matches!(taken, Ok(true))
        });
        read.map_err(unreadable)?;
        taken.map(drop)
    }
}
