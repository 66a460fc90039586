//! Reads the history of a store that is not replicated. Log records refer to bag nodes by id, so paths and old values come
//! from a replay that begins at a checkpoint.

use std::sync::Arc;

use dhlrs_bag::{Change, ChangeKind, Changes, Shown, Value};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_store_core::durable::image::{Part, parts};
use dhlrs_store_core::port::attribution::AttributionSource;
use dhlrs_store_core::port::kept_log::{LogPiece, LogSource};
use dhlrs_store_core::port::replay::{Listing, ReplayCache, Replayed};
use dhlrs_store_core::port::viewer::Viewer;
use dhlrs_store_core::state::attribution_files::SpanReader;
use dhlrs_trigger::{Inside, Kinds, Selector, Told};
use dhlrs_wire::{
    ChangeLogPage, ChangeLogRequest, ChangePosition, Incarnation, LoggedChange, Refusal,
    RefusalKind,
};

use crate::past::span_index::{SpanIndex, indexed_branch};
use crate::past::span_replay::{LoggedWrite, SpanReplay};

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
        cache.page(listing, |listing, _| retried(|| self.replay(listing, None)))
    }

    /// Reads one page for a running store, whose last committed revision has this incarnation.
    pub(crate) fn list(
        &self,
        listing: Listing,
        incarnation: Incarnation,
        cache: &mut ReplayCache,
    ) -> Result<ChangeLogPage, Refusal> {
        cache.page(listing, |listing, cache| {
            retried(|| self.replay(listing, Some((incarnation, cache))))
        })
    }

    /// Reads the newest part of the log that has changes before the request's position.
    fn replay(
        &self,
        listing: &Listing,
        cache: Option<(Incarnation, &mut ReplayCache)>,
    ) -> Result<Replayed, Refusal> {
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
        let (from, until) = (beginnings[at], beginnings.get(at + 1).copied());
        let indexed = cache.and_then(|(incarnation, cache)| {
            let top = indexed_branch(&request.pattern)?;
            let index = SpanIndex::updated(cache, self, incarnation, &beginnings, at)?;
            index.select(&top, revision_max, || Pass::new(self, listing, top.clone()))
        });
        let mut pass = match indexed {
            Some(pass) => pass,
            None => self.replay_span(listing, (from, until), first, revision_max)?,
        };
        let mut found = std::mem::take(&mut pass.found);
        // Only a whole span of earlier changes ends the search, because the clock may have been wrong for a while.
        let is_too_old = pass.latest_ms.is_some_and(|ms| ms < request.times_ms.0);
        found.last_page.next = match found.rows.front() {
            Some(oldest) if pass.has_dropped_rows => Some(oldest.position),
            _ => (first > 0 && !is_too_old).then(|| ChangePosition::start_of(first + 1)),
        };
        Ok(found)
    }

    /// Replays a span whose checkpoint has the revision `first`.
    fn replay_span<'a>(
        &self,
        listing: &'a Listing,
        (from, until): (u64, Option<u64>),
        first: u64,
        revision_max: u64,
    ) -> Result<Pass<'a>, Refusal> {
        let mut pass = Pass::new(self, listing, Path::ROOT);
        let mut replay = SpanReplay::new(&self.store, revision_max, self.memory_bytes_max);
        let mut notes = self.notes();
        let mut taken = Ok(true);
        let read = self
            .log
            .read(from, until.unwrap_or(u64::MAX), &mut |piece| {
                taken = replay.take(piece, &mut notes, &mut |write, lost, tree| {
                    pass.take(&write, &lost.inside(&write.changes, tree));
                    check_memory(
                        tree.memory_bytes() + pass.found_bytes,
                        self.memory_bytes_max,
                    )
                });
                matches!(taken, Ok(true))
            });
        read.map_err(unreadable)?;
        let has_ended_early = taken? && replay.revision.max(first) < revision_max;
        let has_later = until.is_some() || self.revision_max.is_some();
        pass.found.last_page.missing_revision =
            (has_ended_early && has_later).then_some(revision_max);
        Ok(pass)
    }

    pub(super) fn notes(&self) -> Option<SpanReader<'_>> {
        let source = self.attributions.as_deref()?;
        Some(SpanReader::new(source, None))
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
    let mut found = None;
    let read = log.read(beginning, beginning, &mut |piece| {
        if let LogPiece::Chunk(chunk) = piece {
            found = parts(chunk).find_map(|part| match part {
                Ok(Part::Head { revision, .. }) => Some(Ok(revision)),
                Ok(_) => None,
                Err(error) => Some(Err(error)),
            });
        }
        found.is_none()
    });
    read.map_err(unreadable)?;
    found.unwrap_or(Ok(0)).map_err(unreadable)
}

/// One pass over revisions, which keeps the newest changes that a request selects.
pub(super) struct Pass<'a> {
    pub(super) request: &'a ChangeLogRequest,
    viewer: Option<&'a Viewer>,
    /// Only the changes at, above and below this path are examined.
    top: Path<'static>,
    memory_bytes_max: u64,
    selector: Selector,
    /// The latest time of a revision, in ms since 1970.
    pub(super) latest_ms: Option<u64>,
    pub(super) found: Replayed,
    found_bytes: u64,
    pub(super) has_dropped_rows: bool,
}

impl<'a> Pass<'a> {
    fn new(reader: &ChangeLogReader, listing: &'a Listing, top: Path<'static>) -> Self {
        Self {
            request: &listing.request,
            viewer: listing.viewer.as_ref(),
            top,
            memory_bytes_max: reader.memory_bytes_max,
            selector: Selector::new(listing.request.pattern.clone(), Kinds::ALL),
            latest_ms: None,
            found: Replayed::default(),
            found_bytes: 0,
            has_dropped_rows: false,
        }
    }

    pub(super) fn take(&mut self, write: &LoggedWrite, inside: &Inside) {
        let wall_ms = write.wall_ms;
        self.found.last_page.begins_ms.get_or_insert(wall_ms);
        self.latest_ms = self.latest_ms.max(Some(wall_ms));
        let (since_ms, until_ms) = self.request.times_ms;
        if (since_ms..=until_ms).contains(&wall_ms) {
            self.collect(&write.changes, inside, wall_ms, write.principal.as_deref());
        }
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
            let mut paths = change.old_path.iter().chain([&change.path]);
            if paths.any(|path| path.starts_with(&self.top) || self.top.starts_with(path))
                && (self.selector)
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
pub(crate) fn retried<T>(mut replay: impl FnMut() -> Result<T, Refusal>) -> Result<T, Refusal> {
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
