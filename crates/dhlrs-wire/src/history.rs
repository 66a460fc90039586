//! The history of a node.

use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_vec;
use dhlrs_feed::{Epoch, EventDot, FeedId};
use dhlrs_identity::PublicKey;
use dhlrs_path::{ParsePathError, Path, Pattern};
use serde::{Deserialize, Serialize};

use crate::change_log::HistoryBound;
use crate::event_row::{EventAction, EventRow};
use crate::read::Selection;
use crate::refusal::{Refusal, RefusalKind};
use crate::text;

/// The maximum number of rows in one page of history.
pub const HISTORY_ROWS_MAX: usize = 1_024;

/// Asks for the history of a bag node and of its descendants, the newest event first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HistoryRequest {
    /// The path of the bag node, which need not exist any more. The root path selects all events.
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// Whether to list only the current writes of the value or attribute at `path`. A write is current until a causally
    /// later write replaces it. Multiple current writes are concurrent, and the first listed wins.
    pub siblings: bool,
    /// Lists only the events before this position.
    pub before: Option<HistoryCursor>,
    /// The maximum number of rows to return, from 1 to [`HISTORY_ROWS_MAX`].
    pub limit: u16,
}

/// A position in the total order of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HistoryCursor {
    /// The timestamp.
    pub stamp: Stamp,
    /// Distinguishes the event from others with the same timestamp.
    pub dot: EventDot,
}

/// One page of a history, at most about [`PAGE_BYTES_MAX`](crate::PAGE_BYTES_MAX). A larger row gets a page of its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HistoryPage {
    /// The events, newest first.
    #[serde(deserialize_with = "bounded_vec::<_, _, HISTORY_ROWS_MAX>")]
    pub rows: Vec<EventRow>,
    /// The cursor for the next page. `None`: there are no older events.
    pub next: Option<HistoryCursor>,
}

/// The part of a history that a caller wants, in a store of any kind.
#[derive(Clone, Debug)]
pub struct HistoryFilter {
    /// The bag nodes, each with its descendants.
    pub selection: Selection,
    /// The earliest time, in ms since 1970.
    pub since_ms: u64,
    /// `None`: the newest entry comes first.
    pub before: Option<HistoryBound>,
    /// The maximum number of entries.
    pub limit: usize,
    /// See [`HistoryRequest::siblings`].
    pub siblings: bool,
}

/// Chooses the requests for the pages of a replica's history, and collects the events that pass a filter.
#[derive(Debug)]
pub struct EventPager {
    /// `None`: the last page has been taken.
    pub request: Option<HistoryRequest>,
    pub rows: Vec<EventRow>,
    /// `None`: the path of the request selects the events.
    pattern: Option<Pattern>,
    since_ms: u64,
    limit: usize,
}

impl HistoryFilter {
    /// Selects the whole history of these bag nodes.
    #[must_use]
    pub const fn new(selection: Selection) -> Self {
        Self {
            selection,
            since_ms: 0,
            before: None,
            limit: usize::MAX,
            siblings: false,
        }
    }

    pub(crate) fn pattern(&self) -> Result<Pattern, ParsePathError> {
        match &self.selection {
            Selection::Path(path) => Pattern::subtree_of(path),
            Selection::Pattern(pattern) => {
                let pattern = pattern.without_query();
                if pattern.step_texts().next_back() == Some("**") {
                    return Ok(pattern);
                }
                Pattern::parse(&format!("{pattern}.**"))
            }
        }
    }
}

impl EventPager {
    /// # Errors
    ///
    /// `Invalid` if the filter does not apply to a replicated store.
    pub fn new(filter: &HistoryFilter) -> Result<Self, Refusal> {
        let invalid = |message: String| Refusal::new(RefusalKind::Invalid, message);
        let before = match filter.before {
            Some(HistoryBound::Change(position)) => {
                return Err(invalid(format!(
                    "{position} is a revision, but the history of a replicated store is ordered by time: give a time"
                )));
            }
            Some(HistoryBound::Time(stamp)) => Some(HistoryCursor::start_of(stamp)),
            None => None,
        };
        let (path, pattern) = match &filter.selection {
            Selection::Path(path) => (path.clone(), None),
            Selection::Pattern(pattern) if filter.siblings => {
                return Err(invalid(format!(
                    "{pattern} is a pattern, but concurrent writes can be listed only for a single path"
                )));
            }
            Selection::Pattern(pattern) => {
                let whole = filter.pattern().map_err(|why| invalid(why.to_string()))?;
                (pattern.literal_prefix().into_owned(), Some(whole))
            }
        };
        let mut pager = Self {
            request: None,
            rows: Vec::new(),
            pattern,
            since_ms: filter.since_ms,
            limit: filter.limit,
        };
        pager.ask(HistoryRequest {
            path,
            siblings: filter.siblings,
            before,
            limit: 0,
        });
        Ok(pager)
    }

    /// Takes the answer to the present request.
    pub fn take(&mut self, page: HistoryPage) {
        let Some(request) = self.request.take() else {
            return;
        };
        let is_recent = |stamp: Stamp| stamp.wall_ms() >= self.since_ms;
        let is_selected =
            |row: &EventRow| self.pattern.as_ref().is_none_or(|own| concerns(own, row));
        let rows = page.rows.into_iter();
        self.rows
            .extend(rows.filter(|row| is_recent(row.stamp) && is_selected(row)));
        self.rows.truncate(self.limit);
        let before = page
            .next
            .filter(|next| is_recent(next.stamp) && request.before.is_none_or(|last| *next < last));
        if before.is_some() {
            self.ask(HistoryRequest { before, ..request });
        }
    }

    fn ask(&mut self, request: HistoryRequest) {
        let lacking = self.limit - self.rows.len();
        let rows = match self.pattern {
            Some(_) => HISTORY_ROWS_MAX,
            None => lacking.min(HISTORY_ROWS_MAX),
        };
        let limit = u16::try_from(rows).unwrap_or(u16::MAX);
        self.request = (lacking > 0).then_some(HistoryRequest { limit, ..request });
    }
}

/// Returns the timestamp from which missing events would be missing from these rows. If the rows have reached their limit,
/// older events do not count.
#[must_use]
pub fn covered_since(rows: &[EventRow], limit: usize, since_ms: u64) -> Stamp {
    let oldest = rows.last().filter(|_| rows.len() >= limit);
    let since = Stamp::new(since_ms, 0).unwrap_or(Stamp::ZERO);
    oldest.map_or(since, |row| row.stamp)
}

impl HistoryCursor {
    /// The position before all events with this timestamp.
    const fn start_of(stamp: Stamp) -> Self {
        let feed = FeedId {
            author: PublicKey::from_bytes([0; 32]),
            epoch: Epoch::numbered(0),
        };
        let dot = EventDot { feed, seq: 0 };
        Self { stamp, dot }
    }
}

/// Whether an event changes a bag node that matches, or takes away a branch that may contain one.
fn concerns(pattern: &Pattern, row: &EventRow) -> bool {
    use EventAction::{Clear, Move, Remove, Rename};
    // A truncated path may match.
    let Ok(path) = Path::parse(&row.path) else {
        return true;
    };
    let takes_branch = matches!(row.action, Clear | Move { .. } | Remove | Rename { .. });
    pattern.matches_path(&path) || takes_branch && pattern.intersects_subtree(&path)
}
