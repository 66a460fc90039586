//! The events of a replica over all of its kept history.
//!
//! A *span* is the log from one checkpoint to the next. Replaying it yields a *period*: the events after one compaction
//! point. A span has an additional period for each time that the replica resumed from a peer's checkpoint.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use dhlrs_bag::{Label, Tree};
use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{FeedId, HomePath, HomeStep, Payload, TreeOp};
use dhlrs_path::Path;
use dhlrs_reducer::{Logged, PastPaths, Reducer, Verdict};
use dhlrs_store_core::state::State;
use dhlrs_wire::{EventRow, EventVerdict, HISTORY_ROWS_MAX, PAGE_BYTES_MAX, Refusal};

use crate::event_row::{event_rows, row_in_scope};
use crate::queries::kept_log::{END, KeptLog};

/// The maximum number of replayed events that are cached for later reads, excluding the most recently replayed span.
const REPLAYED_EVENTS_MAX: u64 = 500_000;

/// The replayed spans, keyed by start position. Only the single running history read takes the lock.
#[derive(Clone, Debug, Default)]
pub(super) struct Spans(Arc<Mutex<BTreeMap<u64, Span>>>);

#[derive(Debug)]
struct Span {
    until: u64,
    /// The sequence number of the last control record in the span.
    control: u64,
    /// The span's periods, oldest first.
    periods: Vec<Period>,
}

#[derive(Debug)]
struct Period {
    /// The events before the period.
    compacted: VersionVector<FeedId>,
    /// The greatest timestamp of the events before the period.
    compacted_upto: Stamp,
    /// The events up to the end of the period.
    reduced: VersionVector<FeedId>,
    /// The earliest timestamp of the period's events. `None`: the period has no events.
    least: Option<Stamp>,
    /// The period's events. `None`: they have been freed.
    events: Option<Reducer>,
    paths: PastPaths,
}

type Visit<'a> = dyn FnMut(&Reducer, &PastPaths, &VersionVector<FeedId>) -> Stamp + 'a;

/// A read of the history, which can run in any thread.
pub(super) struct Periods {
    present: Reducer,
    kept: Option<KeptLog>,
    spans: Spans,
}

impl Periods {
    pub(super) fn new(reducer: &Reducer, spans: &Spans, state: &State) -> Self {
        Self {
            present: reducer.snapshot_of_history(),
            kept: KeptLog::of(state),
            spans: spans.clone(),
        }
    }

    /// Returns the rows for one page of a bag node's history, the newest first, and one row more if a further page
    /// follows.
    pub(super) fn rows(
        &self,
        tree: &Tree,
        (node, scope): (&HomePath, Option<&Path<'_>>),
        before: Option<Logged>,
        limit: u16,
    ) -> Result<Vec<EventRow>, Refusal> {
        let mut found = NewestRows {
            limit: usize::from(limit).clamp(1, HISTORY_ROWS_MAX),
            ..NewestRows::default()
        };
        let is_present = node.is_root() || tree.node_by_id(node.id()).is_some();
        let mut collect = |reducer: &Reducer,
                           paths: &PastPaths,
                           among: Option<&VersionVector<FeedId>>| {
            let events: Box<dyn Iterator<Item = _>> = if is_present {
                Box::new(reducer.history().copied_log_of(node, before))
            } else {
                Box::new(reducer.history().copied_log_of_removed(node, before))
            };
            for event in events.filter(|event| among.is_none_or(|among| among.contains(&event.dot)))
            {
                let (at, dot) = (Logged::of(&event), event.dot);
                let verdict = if reducer.history().has_effect(&event) {
                    EventVerdict::Reduced
                } else {
                    EventVerdict::Void
                };
                // The history of a field has only its own parts of a Record.
                let is_field = matches!(&event.payload, Payload::Tree(TreeOp::Record { node: bag, .. }) if bag.depth() < node.depth());
                let is_wanted = |stamp, part: Option<&HomePath>| {
                    before.is_none_or(|before| Logged { stamp, dot } < before)
                        && (!is_field || part.and_then(depth_and_label) == depth_and_label(node))
                };
                let rows = event_rows(tree, &event, verdict, is_wanted);
                let shown = |row| match scope {
                    Some(scope) => row_in_scope(paths, &event, row, scope),
                    None => Some(row),
                };
                for row in rows.filter_map(shown) {
                    found.insert(
                        Logged {
                            stamp: row.stamp,
                            dot,
                        },
                        row,
                    );
                }
                if found.floor() >= Some(at) {
                    break;
                }
            }
            found.floor().map_or(Stamp::ZERO, |floor| floor.stamp)
        };
        let paths = scope.map(|_| PastPaths::around(&self.present, node));
        let since = collect(&self.present, &paths.unwrap_or_default(), None);
        let upto = before.map_or(Stamp::from_bits(u64::MAX), |before| before.stamp);
        self.walk(since, Some(upto), &mut |reducer, paths, among| {
            collect(reducer, paths, Some(among))
        })?;
        Ok(found.rows.into_values().rev().collect())
    }

    /// Returns the timestamp up to which events may be missing. `None`: no events are missing from `since` onwards.
    pub(super) fn cut(&self, since: Stamp) -> Result<Option<Stamp>, Refusal> {
        self.walk(since, None, &mut |_, _, _| since)
    }

    /// Walks the compacted periods that may contain events from `since` onwards, newest first. Returns the latest
    /// timestamp up to which events may be missing.
    ///
    /// `visit` is called for each period with events up to the timestamp `upto`. It also receives the version vector of
    /// the events that no newer period contains, and returns the next `since`.
    fn walk(
        &self,
        mut since: Stamp,
        upto: Option<Stamp>,
        visit: &mut Visit<'_>,
    ) -> Result<Option<Stamp>, Refusal> {
        let mut lacking = self.present.compacted_events();
        let mut lacking_upto = self.present.compacted_upto();
        let lacks_any = |upto: Stamp, since: Stamp| upto > Stamp::ZERO && upto >= since;
        let is_wanted = |period: &Period| period.least.is_some_and(|least| Some(least) <= upto);
        let mut cut = None;
        if let Some(kept) = self
            .kept
            .as_ref()
            .filter(|_| lacks_any(lacking_upto, since))
        {
            let beginnings = kept.beginnings()?;
            let mut spans = self.spans.0.lock().unwrap_or_else(PoisonError::into_inner);
            spans.retain(|from, _| beginnings.binary_search(from).is_ok());
            let newest_first = beginnings.iter().rev().copied();
            for (from, until) in newest_first
                .clone()
                .zip([END].into_iter().chain(newest_first))
            {
                let is_usable = |span: &Span| {
                    span.until == until
                        && (until != END || span.control >= self.present.mark())
                        && span
                            .periods
                            .iter()
                            .all(|period| period.events.is_some() || !is_wanted(period))
                };
                let span = match spans.remove(&from).filter(is_usable) {
                    Some(span) => span,
                    None => {
                        free_oldest(&mut spans);
                        Span::replay(kept, from, until)?
                    }
                };
                for period in spans.entry(from).or_insert(span).periods.iter().rev() {
                    // The store may have advanced since this read began.
                    if !covers(&lacking, &period.compacted) {
                        continue;
                    }
                    if !covers(&period.reduced, &lacking) {
                        cut = cut.or(Some(lacking_upto));
                    }
                    if let Some(events) = period.events.as_ref().filter(|_| is_wanted(period)) {
                        since = visit(events, &period.paths, &lacking);
                    }
                    lacking.clone_from(&period.compacted);
                    lacking_upto = period.compacted_upto;
                    if !lacks_any(lacking_upto, since) {
                        return Ok(cut);
                    }
                }
            }
        }
        Ok(cut.or(lacks_any(lacking_upto, since).then_some(lacking_upto)))
    }
}

fn depth_and_label(node: &HomePath) -> Option<(usize, &Label)> {
    match node.home()? {
        (_, HomeStep::Labelled { label, .. }) => Some((node.depth(), label)),
        (_, HomeStep::Anonymous(_)) => None,
    }
}

/// Merges the rows of periods, which overlap in their timestamps, and keeps just more than a page.
#[derive(Default)]
struct NewestRows {
    rows: BTreeMap<Logged, EventRow>,
    bytes: usize,
    limit: usize,
}

impl NewestRows {
    fn insert(&mut self, at: Logged, row: EventRow) {
        self.bytes += row.encoded_bytes();
        self.rows.insert(at, row);
        while let Some(bytes) = self.rows.values().next().map(EventRow::encoded_bytes)
            && self.exceeds_page(self.rows.len() - 1, self.bytes - bytes)
        {
            self.rows.pop_first();
            self.bytes -= bytes;
        }
    }

    /// Returns the position below which no row is needed. `None`: the page has room.
    fn floor(&self) -> Option<Logged> {
        let oldest = self.rows.keys().next().copied();
        oldest.filter(|_| self.exceeds_page(self.rows.len(), self.bytes))
    }

    const fn exceeds_page(&self, rows: usize, bytes: usize) -> bool {
        rows > self.limit || rows > 1 && bytes > PAGE_BYTES_MAX
    }
}

impl Span {
    fn replay(kept: &KeptLog, from: u64, until: u64) -> Result<Self, Refusal> {
        let mut periods = Vec::new();
        let last = kept.replay(from, until, &mut |reducer, begins_at_checkpoint| {
            periods.extend(begins_at_checkpoint.then(|| Period::of(reducer)));
            true
        })?;
        periods.extend(last.as_ref().map(Period::of));
        let control = last.map_or(0, |reducer| reducer.control_number());
        Ok(Self {
            until,
            control,
            periods,
        })
    }
}

impl Period {
    fn of(reducer: &Reducer) -> Self {
        let firsts = reducer.reduced_feeds().filter_map(|(feed, _)| {
            reducer
                .events_of(feed, 0)
                .find(|stored| stored.verdict == Verdict::Counts)
        });
        Self {
            compacted: reducer.compacted_events(),
            compacted_upto: reducer.compacted_upto(),
            reduced: reducer
                .reduced_feeds()
                .map(|(feed, seq)| Dot::new(*feed, seq))
                .collect(),
            least: firsts.map(|stored| stored.event.first_stamp()).min(),
            events: Some(reducer.snapshot_of_events()),
            paths: PastPaths::of(reducer),
        }
    }
}

/// Most reads begin at the present, so keep the newest events cached.
fn free_oldest(spans: &mut BTreeMap<u64, Span>) {
    let mut events = 0;
    for period in spans.values_mut().flat_map(|span| &mut span.periods).rev() {
        events += period.events.as_ref().map_or(0, Reducer::size);
        period.events.take_if(|_| events > REPLAYED_EVENTS_MAX);
    }
}

fn covers(all: &VersionVector<FeedId>, part: &VersionVector<FeedId>) -> bool {
    part.iter().all(|(feed, seq)| all.get(feed) >= *seq)
}
