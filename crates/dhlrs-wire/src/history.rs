//! The history of a node.

use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_vec;
use dhlrs_feed::EventDot;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::event_row::EventRow;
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
