//! Reads the history of a store that is not replicated. Log records refer to bag nodes by id, so paths and old values come
//! from a replay that begins at a checkpoint.

use std::sync::Arc;

use dhlrs_bag::{Change, ChangeKind, Changes, Shown, Value};
use dhlrs_path::StoreAddress;
use dhlrs_trigger::{Inside, Kinds, Selector, Told};
use dhlrs_wire::{
    ChangeLogPage, ChangeLogRequest, ChangePosition, LoggedChange, Refusal, RefusalKind,
};

use crate::config::Config;
use crate::durable::entry::unpack;
use crate::durable::record::Record;
use crate::kinds::image::{ImageReader, Restored};
use crate::migrate::revision_writer;
use crate::port::attribution::AttributionSource;
use crate::port::kept_log::{LogPiece, LogSource};
use crate::port::replay::{Listing, ReplayCache, Replayed, Viewer};
use crate::state::attribution_files::SpanReader;
use crate::write::commit::Replay;

/// The maximum memory in bytes of the changes that one replay keeps. Older changes need another replay.
const FOUND_BYTES_MAX: u64 = 32 << 20;
/// A tree takes about this many times the bytes of its checkpoint.
pub(super) const TREE_BYTES_PER_CHUNK_BYTE: u64 = 3;

/// The files from which the history of a store is read.
#[derive(Clone, Debug)]
pub struct ChangeLogReader {
    pub store: StoreAddress,
    pub log: Arc<dyn LogSource>,
    /// The principals and times that 0.1 has stored beside the log. `None`: there are none, as in a strong store.
    pub attributions: Option<Arc<dyn AttributionSource>>,
    /// The last committed revision. `None`: the last one in the files.
    pub revision_max: Option<u64>,
    /// The memory that a replay may use.
    pub memory_bytes_max: u64,
}

impl ChangeLogReader {
    /// Reads one page. Blocks.
    ///
    /// # Errors
    ///
    /// `Unavailable` if a file cannot be read, and `StoreFull` if the replay needs too much memory.
    pub fn page(
        &self,
        request: ChangeLogRequest,
        cache: &mut ReplayCache,
    ) -> Result<ChangeLogPage, Refusal> {
        let listing = Listing {
            store: self.store.clone(),
            viewer: None,
            request,
        };
        self.list(listing, cache)
    }

    pub(crate) fn list(
        &self,
        listing: Listing,
        cache: &mut ReplayCache,
    ) -> Result<ChangeLogPage, Refusal> {
        cache.page(listing, |listing| retried(|| self.replay(listing)))
    }

    /// Replays the newest part of the log that has changes before the request's position.
    fn replay(&self, listing: &Listing) -> Result<Replayed, Refusal> {
        let request = &listing.request;
        let asked = request
            .before
            .map(|before| before.revision.saturating_sub((before.index == 0).into()));
        let revision_max = asked
            .into_iter()
            .chain(self.revision_max)
            .min()
            .unwrap_or(u64::MAX);
        let beginnings = self.log.beginnings().map_err(unreadable)?;
        let Some((at, first)) = last_before(&*self.log, &beginnings, revision_max)? else {
            let oldest = beginnings
                .first()
                .map(|from| revision_at(&*self.log, *from))
                .transpose()?;
            let mut nothing = Replayed::default();
            nothing.last_page.missing_revision =
                oldest.filter(|oldest| *oldest > 0 && revision_max > 0);
            return Ok(nothing);
        };
        let until = beginnings.get(at + 1).copied();
        let mut pass = Pass::new(self, listing, revision_max);
        let mut taken = Ok(true);
        let read = self
            .log
            .read(beginnings[at], until.unwrap_or(u64::MAX), &mut |piece| {
                taken = pass.take(piece);
                matches!(taken, Ok(true))
            });
        read.map_err(unreadable)?;
        let has_ended_early = taken? && pass.revision.max(first) < revision_max;
        let has_later = until.is_some() || self.revision_max.is_some();
        let mut found = pass.found;
        let page = &mut found.last_page;
        page.missing_revision = (has_ended_early && has_later).then_some(revision_max);
        // Only a whole span of earlier changes ends the search, because the clock may have been wrong for a while.
        let is_too_old = pass.latest_ms.is_some_and(|ms| ms < request.times_ms.0);
        page.next = match found.rows.front() {
            Some(oldest) if pass.has_dropped_rows => Some(oldest.position),
            _ => (first > 0 && !is_too_old).then(|| ChangePosition::start_of(first + 1)),
        };
        Ok(found)
    }
}

/// Returns the index and the revision of the last beginning that precedes a revision.
pub(super) fn last_before(
    log: &dyn LogSource,
    beginnings: &[u64],
    revision: u64,
) -> Result<Option<(usize, u64)>, Refusal> {
    let (mut found, mut open) = (None, 0..beginnings.len());
    while !open.is_empty() {
        let middle = open.start.midpoint(open.end);
        let own = revision_at(log, beginnings[middle])?;
        if own < revision {
            found = Some((middle, own));
            open.start = middle + 1;
        } else {
            open.end = middle;
        }
    }
    Ok(found)
}

/// Returns the revision of a checkpoint, without building its tree.
fn revision_at(log: &dyn LogSource, beginning: u64) -> Result<u64, Refusal> {
    let (mut image, mut pushed) = (ImageReader::default(), Ok(()));
    let read = log.read(beginning, beginning, &mut |piece| {
        if let LogPiece::Chunk(chunk) = piece {
            pushed = image.push(chunk);
        }
        pushed.is_ok() && image.revision().is_none()
    });
    read.map_err(unreadable)?;
    pushed.map_err(unreadable)?;
    Ok(image.revision().unwrap_or(0))
}

/// One replay, which keeps the newest changes that a request selects.
struct Pass<'a> {
    request: &'a ChangeLogRequest,
    viewer: Option<&'a Viewer>,
    revision_max: u64,
    memory_bytes_max: u64,
    config: Config,
    image: ImageReader,
    chunk_bytes: u64,
    spans: Option<SpanReader<'a>>,
    /// The time that 0.1 has stored for the current commit group, in ms since 1970. `None`: there is none.
    group_ms: Option<u64>,
    selector: Selector,
    /// The revision after the last record. 0: there was no record.
    revision: u64,
    /// The latest time of a replayed revision, in ms since 1970.
    latest_ms: Option<u64>,
    found: Replayed,
    found_bytes: u64,
    has_dropped_rows: bool,
}

impl<'a> Pass<'a> {
    fn new(reader: &'a ChangeLogReader, listing: &'a Listing, revision_max: u64) -> Self {
        let (store, request) = (&reader.store, &listing.request);
        Self {
            request,
            viewer: listing.viewer.as_ref(),
            revision_max,
            memory_bytes_max: reader.memory_bytes_max,
            config: Config::new(store.node().clone(), store.store().clone(), [0; 32]),
            image: ImageReader::default(),
            chunk_bytes: 0,
            spans: reader
                .attributions
                .as_deref()
                .map(|source| SpanReader::new(source, None)),
            group_ms: None,
            selector: Selector::new(request.pattern.clone(), Kinds::ALL),
            revision: 0,
            latest_ms: None,
            found: Replayed::default(),
            found_bytes: 0,
            has_dropped_rows: false,
        }
    }

    /// Returns whether the replay goes on.
    fn take(&mut self, piece: LogPiece<'_>) -> Result<bool, Refusal> {
        match piece {
            LogPiece::Time(group_ms) => {
                self.group_ms = group_ms;
                Ok(true)
            }
            LogPiece::Chunk(_) if self.image.watches.is_some() => Ok(true),
            LogPiece::Chunk(chunk) => {
                self.chunk_bytes += chunk.len() as u64;
                check_memory(
                    self.chunk_bytes * TREE_BYTES_PER_CHUNK_BYTE,
                    self.memory_bytes_max,
                )?;
                self.image.push(chunk).map_err(unreadable)?;
                Ok(true)
            }
            LogPiece::Record(bytes) => self.apply(Record::decode(bytes).map_err(unreadable)?),
            LogPiece::Group { records } => {
                // A group of 0.1 may have no writer.
                self.image.restored(None).map_err(unreadable)?.head.writer = None;
                for record in unpack(records).map_err(unreadable)? {
                    if !self.apply(record)? {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
        }
    }

    fn apply(&mut self, record: Record) -> Result<bool, Refusal> {
        if super::revision_after(&record).is_some_and(|next| next > self.revision_max) {
            return Ok(false);
        }
        let Restored { head, kind } = self.image.restored(None).map_err(unreadable)?;
        let replayed = kind
            .replay(head, &self.config, record)
            .map_err(unreadable)?;
        self.revision = head.revision;
        let Some((changes, lost)) = replayed else {
            return Ok(true);
        };
        let (inside, tree_bytes) = (lost.inside(&changes, &head.bag), head.bag.memory_bytes());
        let writer = match (&head.writer, &mut self.spans) {
            (None, Some(spans)) => {
                let note = spans.note(head.incarnation().0, head.revision)?;
                revision_writer(note.unwrap_or_default()).map_err(unreadable)?
            }
            (writer, _) => writer.clone(),
        };
        let sent_ms = changes.meta.stamp.map(|(wall_ms, _)| wall_ms);
        let written_ms = self.group_ms.or(sent_ms).unwrap_or(0);
        let (wall_ms, principal) =
            writer.map_or((written_ms, None), |own| (own.wall_ms, own.principal));
        self.found.last_page.begins_ms.get_or_insert(wall_ms);
        self.latest_ms = self.latest_ms.max(Some(wall_ms));
        let (since_ms, until_ms) = self.request.times_ms;
        if (since_ms..=until_ms).contains(&wall_ms) {
            self.collect(&changes, &inside, wall_ms, principal.as_deref());
        }
        check_memory(tree_bytes + self.found_bytes, self.memory_bytes_max)?;
        Ok(true)
    }

    /// Adds the changes of one revision, as a watch of the pattern gets them.
    fn collect(
        &mut self,
        changes: &Changes,
        inside: &Inside,
        wall_ms: u64,
        principal: Option<&str>,
    ) {
        let mut told = Told::default();
        for (at, change) in changes.list.iter().enumerate() {
            if self
                .selector
                .tell(changes, at, Some(inside), &mut told)
                .is_err()
            {
                told.changes.push(std::borrow::Cow::Borrowed(change));
            }
        }
        if let Some(viewer) = self.viewer {
            let top = self.request.pattern.literal_prefix();
            for change in &mut told.changes {
                *change = std::borrow::Cow::Owned(viewer.narrow(change, &top));
            }
        }
        let start = ChangePosition::start_of(changes.meta.revision);
        let mut position = start;
        for mut row in told
            .changes
            .iter()
            .flat_map(|change| rows_of(change, start))
        {
            if self.request.before.is_some_and(|before| position >= before) {
                return;
            }
            row.position = position;
            row.wall_ms = wall_ms;
            row.origin.clone_from(&changes.meta.origin);
            row.principal = principal.map(str::to_owned);
            row.reason = changes.meta.reason.as_ref().map(ToString::to_string);
            if let Some(viewer) = self.viewer {
                viewer.hide_writer(&mut row);
            }
            position.index += 1;
            self.keep(row);
        }
    }

    fn keep(&mut self, row: LoggedChange) {
        let (rows, bytes_max) = (
            &mut self.found.rows,
            FOUND_BYTES_MAX.min(self.memory_bytes_max / 4),
        );
        self.found_bytes += row.memory_bytes() as u64;
        rows.push_back(row);
        while rows.len() > 1
            && (rows.len() as u64 > self.request.limit || self.found_bytes > bytes_max)
        {
            self.found_bytes -= rows
                .pop_front()
                .map_or(0, |oldest| oldest.memory_bytes() as u64);
            self.has_dropped_rows = true;
        }
    }
}

/// Runs a replay, and once more if a checkpoint may have replaced the files since they were listed.
pub(crate) fn retried<T>(replay: impl Fn() -> Result<T, Refusal>) -> Result<T, Refusal> {
    match replay() {
        Err(refusal) if refusal.kind() == RefusalKind::Unavailable => replay(),
        result => result,
    }
}

pub(super) fn check_memory(bytes: u64, bytes_max: u64) -> Result<(), Refusal> {
    if bytes <= bytes_max {
        return Ok(());
    }
    let message = format!(
        "reading the history needs a second copy of the store in memory, and the memory limit leaves only {} \
         MiB: raise --memory-max, or read a backup with --from",
        bytes_max >> 20
    );
    Err(Refusal::new(RefusalKind::StoreFull, message))
}

/// Returns one row for the content of a changed bag node, and one for each changed attribute.
fn rows_of(change: &Change, position: ChangePosition) -> impl Iterator<Item = LoggedChange> {
    let kind = match change.kind {
        ChangeKind::Attributes => None,
        ChangeKind::ValueAndAttributes => Some(ChangeKind::Value),
        kind => Some(kind),
    };
    let content = kind.map(|kind| {
        let mut row = LoggedChange::new(position, kind, change.path.clone());
        row.old_path.clone_from(&change.old_path);
        row.old = change.old.clone();
        row.new = change.new.clone();
        row
    });
    let attributes = change.attributes.iter().map(move |attribute| {
        let shown = |value: &Option<Value>| value.clone().map_or(Shown::Absent, Shown::Scalar);
        let mut row = LoggedChange::new(position, ChangeKind::Attributes, change.path.clone());
        row.attribute = Some(attribute.name.clone());
        row.old = shown(&attribute.old);
        row.new = shown(&attribute.new);
        row
    });
    content.into_iter().chain(attributes)
}

pub(super) fn unreadable(cause: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        RefusalKind::Unavailable,
        format!("the history cannot be read: {cause}"),
    )
}
