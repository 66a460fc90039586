//! Requests about history: the events of a bag node, and its concurrent writes.

use dhlrs_bag::{Bag, Name, NodeId};
use dhlrs_feed::{Cell, HomePath};
use dhlrs_path::{Path, Query, Step};
use dhlrs_reducer::{Logged, Reducer};
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    EventAction, EventRow, EventVerdict, HISTORY_ROWS_MAX, HistoryCursor, HistoryPage,
    HistoryRequest, PAGE_BYTES_MAX, Reply,
};

use crate::event_row::path_of;
use crate::queries::periods::{Periods, Spans};
use crate::replica::Replica;

/// `scope` is `None` if the caller may read the whole store.
pub(super) fn history(
    replica: &Replica,
    spans: &Spans,
    state: &State,
    scope: Option<Path<'static>>,
    request: HistoryRequest,
) -> LongRead {
    let node = home_of(replica, &state.head.bag, &request.path.without_query());
    let periods = Periods::new(&replica.reducer, spans, state);
    let tree = state.head.bag.snapshot();
    LongRead::new(move || {
        let before = request
            .before
            .map(|HistoryCursor { stamp, dot }| Logged { stamp, dot });
        let rows =
            node.map(|node| periods.rows(&tree, (&node, scope.as_ref()), before, request.limit));
        let rows = rows.transpose()?.into_iter().flatten();
        Ok(Computed::History(page(rows, request.limit)))
    })
}

pub(super) fn siblings_page(replica: &Replica, state: &State, request: &HistoryRequest) -> Reply {
    let bag = &state.head.bag;
    let node = home_of(replica, bag, &request.path.without_query());
    let rows = node
        .iter()
        .flat_map(|node| siblings(replica, bag, node, request));
    Reply::History(Box::new(page(rows, request.limit)))
}

/// Returns the rows that fit a page, at most `limit`.
fn page(all: impl Iterator<Item = EventRow>, limit: u16) -> HistoryPage {
    let limit = usize::from(limit).clamp(1, HISTORY_ROWS_MAX);
    let mut rows: Vec<EventRow> = Vec::new();
    let mut bytes = 0;
    for row in all {
        bytes += row.encoded_bytes();
        if let Some(last) = rows.last()
            && (rows.len() == limit || bytes > PAGE_BYTES_MAX)
        {
            let (stamp, dot) = (last.stamp, last.dot);
            let next = Some(HistoryCursor { stamp, dot });
            return HistoryPage { rows, next };
        }
        rows.push(row);
    }
    HistoryPage { rows, next: None }
}

/// Returns the concurrent writes to one cell (a value or attribute) and to its per-writer shares, latest first. A write
/// is omitted if a later write has seen it.
fn siblings<'a>(
    replica: &'a Replica,
    bag: &'a Bag,
    node: &'a HomePath,
    request: &HistoryRequest,
) -> impl Iterator<Item = EventRow> + use<'a> {
    let name = match request.path.query() {
        Some(Query::Names(mut names)) => names.next().and_then(|name| Name::new(&name).ok()),
        _ => None,
    };
    let (cell, action) = match name {
        None => (Cell::Scalar, EventAction::Set),
        Some(name) => {
            let cell = Cell::Attribute(name.clone());
            (cell, EventAction::SetAttribute { name })
        }
    };
    let before = request.before;
    let writes = replica
        .reducer
        .view()
        .siblings(node.id(), &cell)
        .into_iter();
    let mut writes: Vec<_> = writes.map(|(at, value)| (node.id(), at, value)).collect();
    if cell == Cell::Scalar {
        writes.extend(replica.reducer.view().share_writes(node.id()));
        writes.sort_by_key(|(_, at, _)| *at);
    }
    let writes = writes.into_iter().rev().filter(move |(_, at, _)| {
        let (stamp, dot) = (at.stamp, at.dot);
        before.is_none_or(|before| HistoryCursor { stamp, dot } < before)
    });
    writes.map(move |(id, at, value)| EventRow {
        dot: at.dot,
        stamp: at.stamp,
        following: 0,
        action: action.clone(),
        path: path_of(bag, replica.reducer.view().home(id).unwrap_or(node)),
        value: Some(value),
        verdict: EventVerdict::Reduced,
    })
}

/// Returns the `HomePath` by which events identify the node at `path`. If no node is visible there, the result is
/// derived from the path's labels.
fn home_of(replica: &Replica, bag: &Bag, path: &Path<'_>) -> Option<HomePath> {
    if let Some(node) = bag.node(path) {
        return home_by_id(&replica.reducer, node.id());
    }
    let mut home = HomePath::root();
    for step in path.steps() {
        let Step::Label(label) = step else {
            return None;
        };
        let label = dhlrs_bag::Label::new(&label).ok()?;
        home = replica.reducer.view().resolve(&home, &label).ok()?;
    }
    Some(home)
}

/// Returns the `HomePath` by which events identify a bag node. `None`: there is no such node.
pub(super) fn home_by_id(reducer: &Reducer, id: NodeId) -> Option<HomePath> {
    if id == NodeId::ROOT {
        return Some(HomePath::root());
    }
    reducer.view().home(id).cloned()
}
