//! Requests about history: the events of a node, a past tree, and trees that reducers make of events of other kinds.

use dhlrs_bag::{Bag, Label, Name, Snapshot};
use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::{Cell, HomePath};
use dhlrs_path::{Path, Query, Step};
use dhlrs_reducer::Logged;
use dhlrs_wire::{
    AnyAnswer, AnyReply, EventAction, EventRow, EventVerdict, HISTORY_ROWS_MAX, HistoryCursor,
    HistoryPage, HistoryRequest, PAGE_BYTES_MAX, Read, ReadTree, Refusal, RefusalKind, Selection,
    View,
};

use crate::kinds::replicated::asked::event_row::{event_row, path_of};
use crate::kinds::replicated::replica::Replica;
use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::request::Caller;
use crate::serving::reads::Source;
use crate::state::State;

impl Replicated {
    pub(crate) fn history_page(&self, state: &State, request: &HistoryRequest) -> AnyReply {
        let (replica, bag) = (&self.replica, &state.head.bag);
        let Some(node) = home_of(replica, bag, &request.path.without_query()) else {
            return AnyReply::History(Box::new(HistoryPage {
                rows: Vec::new(),
                next: None,
            }));
        };
        let before = request
            .before
            .map(|HistoryCursor { stamp, dot }| Logged { stamp, dot });
        let page = match request.siblings {
            true => page(siblings(replica, bag, &node, request), request.limit),
            false => {
                let stored = replica.reducer.log_of(&node, before);
                let verdict = |event| match replica.reducer.has_effect(event) {
                    true => EventVerdict::Reduced,
                    false => EventVerdict::Void,
                };
                let rows = stored.map(|own| event_row(bag, own.event, verdict(own.event)));
                page(rows, request.limit)
            }
        };
        AnyReply::History(Box::new(page))
    }

    /// Reads another tree of a replica than the present one.
    pub(crate) fn read_other_tree(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        caller: &Caller,
        read: Read,
    ) -> AnyAnswer {
        if let ReadTree::Reduced(name) = &read.tree
            && let Some(tree) = self.replica.named_view(&cx.state.head.bag, name, &read)
        {
            let selection = Selection::Path(Path::ROOT);
            return Ok(first_page(
                cx,
                now,
                caller,
                Read { selection, ..read },
                (tree?, Path::ROOT),
            ));
        }
        let tree = match &read.tree {
            ReadTree::Present => cx.state.published.tree.clone(),
            ReadTree::Past(stamp) => self.past(cx.state, *stamp)?,
            ReadTree::Reduced(name) => {
                let only = match &read.selection {
                    Selection::Path(path) => first_label(path),
                    Selection::Pattern(_) => None,
                };
                self.reduced_by(cx.state, name, only.as_ref())?
            }
        };
        let path = match &read.selection {
            Selection::Path(path) => path.clone(),
            Selection::Pattern(_) => Path::ROOT,
        };
        let path = match &read.tree {
            ReadTree::Past(_) => path_in(cx.state, &tree, &path).unwrap_or(path),
            _ => path,
        };
        Ok(first_page(cx, now, caller, read, (tree, path)))
    }

    /// The tree after the events up to this stamp.
    fn past(&self, state: &State, stamp: Stamp) -> Result<Snapshot, Refusal> {
        let replica = &self.replica;
        let whole = replica.end_of_transaction(stamp);
        let Some(past) = replica.reducer.at(whole) else {
            let oldest = state.revision();
            return Err(Refusal::new(
                RefusalKind::Compacted { oldest },
                format!("the tree at {stamp} is no longer kept"),
            ));
        };
        let mut bag = Bag::new();
        past.show(&past.whole_view(), &mut bag, state.revision().number);
        Ok(bag.snapshot())
    }

    /// The tree that a reducer makes of the events of its kinds.
    fn reduced_by(
        &self,
        state: &mut State,
        name: &Name,
        only: Option<&Label>,
    ) -> Result<Snapshot, Refusal> {
        let views = &mut state.config.views;
        let view = views.iter_mut().find(|view| view.name() == name);
        match view {
            Some(view) => view.tree(&self.replica.reducer, only).ok_or_else(|| {
                let message =
                    format!("the reducer {name} panicked, and is out of use until a restart");
                Refusal::new(RefusalKind::Unavailable, message)
            }),
            None => {
                let there = views.iter().map(|view| view.name().as_str());
                let there: Vec<&str> = there.collect();
                Err(Refusal::no_reducer(name, &there))
            }
        }
    }
}

/// Begins to read a path of a tree that was made for this read.
fn first_page(
    cx: &mut ReplicaContext<'_>,
    now: Time,
    caller: &Caller,
    read: Read,
    (tree, path): (Snapshot, Path<'static>),
) -> AnyReply {
    let source = Source {
        tree,
        revision: cx.state.revision(),
        path,
        top: None,
        is_own: true,
    };
    // These trees have no resolved values.
    let read = Read {
        view: View::Stored,
        ..read
    };
    cx.reads.first_page(now, caller, read, source)
}

/// The path in a past tree of the node that is at `path` now. `None`: another node was at `path` then, or the node did not
/// exist.
fn path_in(state: &State, past: &Snapshot, path: &Path<'static>) -> Option<Path<'static>> {
    let (now, query) = path
        .as_str()
        .split_at_checked(path.without_query().as_str().len())?;
    let now = Path::parse(now).ok()?;
    if past.node(&now).is_some() {
        return None;
    }
    let node = past.node_by_id(state.head.bag.node(&now)?.id())?;
    format!("{}{query}", node.path()).parse().ok()
}

fn first_label(path: &Path<'_>) -> Option<Label> {
    let first = path.steps().next()?;
    Label::new(first.label()?).ok()
}

/// The rows that fit a page, at most `limit`.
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

/// The writes of one cell that no later write has seen, and those of its shares. The latest comes first.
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
    let writes = replica.reducer.siblings(node.id(), &cell).into_iter();
    let mut writes: Vec<_> = writes.map(|(at, value)| (node.id(), at, value)).collect();
    if cell == Cell::Scalar {
        writes.extend(replica.reducer.share_writes(node.id()));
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
        path: path_of(bag, replica.reducer.home(id).unwrap_or(node)),
        value: Some(value),
        verdict: EventVerdict::Reduced,
    })
}

/// The home of the node at a path. If no node shows there, this is the slot of the labels.
fn home_of(replica: &Replica, bag: &Bag, path: &Path<'_>) -> Option<HomePath> {
    if let Some(node) = bag.node(path) {
        return replica.home(node.id());
    }
    let mut home = HomePath::root();
    for step in path.steps() {
        let Step::Label(label) = step else {
            return None;
        };
        let label = dhlrs_bag::Label::new(&label).ok()?;
        home = replica.reducer.resolve(&home, &label).ok()?;
    }
    Some(home)
}

impl Replica {
    /// The last stamp of the transaction that this stamp lies in. A past tree has only complete transactions.
    fn end_of_transaction(&self, stamp: Stamp) -> Stamp {
        let mut end = stamp;
        for feed in self.reducer.frontier().keys() {
            let mut last = 0;
            for stored in self.reducer.events_of(feed, 0) {
                let event = stored.event;
                if event.stamp <= stamp {
                    last = event.dot.seq + u64::from(event.following);
                } else if event.dot.seq <= last {
                    end = end.max(event.stamp);
                } else {
                    break;
                }
            }
        }
        end
    }

    /// The home of a bag node. `None`: there is no such node.
    pub(crate) fn home(&self, id: dhlrs_bag::NodeId) -> Option<HomePath> {
        match id == dhlrs_bag::NodeId::ROOT {
            true => Some(HomePath::root()),
            false => self.reducer.home(id).cloned(),
        }
    }
}
