//! Reads of trees other than the current tree: past trees, named views, and trees that reducers build from non-tree
//! events.

use dhlrs_bag::{Bag, Label, Name, Snapshot, Tree, Value};
use dhlrs_clock::Stamp;
use dhlrs_path::Path;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::serving::past_pages::{pages, past_pages, path_of};
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, Read, ReadRow, ReadTree, Refusal, RefusalKind, Reply, Revision, Selection, views,
};

use crate::queries::SHORT_READ_ITEMS_MAX;
use crate::queries::history::home_by_id;
use crate::queries::kept_log::KeptLog;
use crate::queries::lanes::Lane;
use crate::queries::periods::{Periods, Spans};
use crate::queries::views::{conflicts_view, cut_view, named_view};
use crate::recorder::Recorder;
use crate::replica::Replica;

/// Returns the read's lane, or `None` for a short read of a named view.
pub(super) fn lane_of(reducer: &Reducer, present: &Tree, read: &Read) -> Option<Lane> {
    let ReadTree::Reduced(name) = &read.tree else {
        return Some(Lane::Past);
    };
    match name.as_str() {
        views::HISTORY_CUT => Some(Lane::History),
        views::CONFLICTS | views::CONFLICT_COUNT => {
            let is_long = reducer.removed_records().may_have_overruled()
                || !reducer.had_no_conflicts_within(SHORT_READ_ITEMS_MAX)
                    && lists_large_branch(present, read);
            is_long.then_some(Lane::Conflicts)
        }
        other => views::subject(other).is_none().then_some(Lane::View),
    }
}

/// Whether the read lists the conflicts of a branch that is large enough to need the reducer's index.
fn lists_large_branch(present: &Tree, read: &Read) -> bool {
    let top = match view_name(read).map(Name::as_str) {
        Ok(views::CONFLICT_COUNT) => Some(present.root()),
        Ok(views::CONFLICTS) => present.stored_node(&path_of(read).without_query()),
        _ => None,
    };
    top.is_some_and(|top| top.stored_walk().nth(SHORT_READ_ITEMS_MAX).is_some())
}

pub(super) fn read_named_view(
    recorder: &mut Recorder<'_, '_>,
    caller: &Caller,
    read: Read,
) -> Answer {
    let (replica, cx, now) = (&mut *recorder.replica, &mut *recorder.cx, recorder.now);
    if lists_large_branch(&cx.state.head.bag, &read) {
        replica.reducer.index_conflicts(&cx.state.head.bag);
    }
    let tree = named_view(replica, &cx.state.head.bag, view_name(&read)?, &read)?;
    let revision = cx.state.revision();
    let pages = whole_pages(read, tree, revision);
    let page = cx.reads.first_of(now, caller, revision, pages);
    Ok(Reply::Page(Box::new(page)))
}

pub(super) fn other_tree(
    replica: &mut Replica,
    spans: &Spans,
    state: &State,
    caller: &Caller,
    read: Read,
) -> Result<LongRead, Refusal> {
    if let ReadTree::Past(stamp) = read.tree {
        return Ok(past(&replica.reducer, state, caller.clone(), stamp, read));
    }
    let name = view_name(&read)?.clone();
    if views::subject(&name).is_none() {
        return reduced_by(&replica.reducer, state, name, read);
    }
    if name.as_str() == views::HISTORY_CUT {
        let periods = Periods::new(&replica.reducer, spans, state);
        return Ok(history_cut(periods, state.revision(), read));
    }
    let (present, revision) = (state.head.bag.snapshot(), state.revision());
    let is_large = lists_large_branch(&present, &read);
    let mut reducer = replica.reducer.lend_conflict_index();
    Ok(LongRead::new(move || {
        if is_large {
            reducer.index_conflicts(&present);
        }
        let tree = conflicts_view(&reducer, &present, &name, &read);
        let pages = tree.map(|tree| whole_pages(read, tree, revision));
        Ok(Computed::Conflicts(pages, reducer.into_conflict_index()))
    }))
}

fn history_cut(periods: Periods, revision: Revision, read: Read) -> LongRead {
    LongRead::new(move || {
        let since = read.arguments.get(views::STAMP).and_then(Value::as_int);
        let cut = periods.cut(Stamp::from_bits(since.unwrap_or(0).cast_unsigned()))?;
        Ok(Computed::Pages(whole_pages(read, cut_view(cut)?, revision)))
    })
}

/// Reads the tree after the events up to this timestamp.
fn past(current: &Reducer, state: &State, caller: Caller, stamp: Stamp, read: Read) -> LongRead {
    let labels = branch_labels(&caller, &read).filter(|_| stamp >= current.compacted_upto());
    let reducer = if labels.is_some() {
        current.snapshot_of_past()
    } else {
        current.snapshot_of_history()
    };
    let (present, revision) = (state.head.bag.snapshot(), state.revision());
    let kept = KeptLog::of(state).filter(|_| stamp < reducer.compacted_upto());
    let node = present.node(&path_of(&read).without_query());
    let followed = node.filter(|_| !caller.is_scoped());
    let followed = followed.and_then(|node| home_by_id(current, node.id()));
    LongRead::new(move || {
        let branch = labels.and_then(|labels| {
            let end = reducer.history().end_of_transaction(stamp);
            reducer
                .history()
                .branch_at(end, &labels, followed.as_ref(), revision.number)
        });
        if let Some(bag) = branch {
            let trees = (&*present, bag.snapshot());
            return past_pages(&caller, read, trees, revision).map(Computed::Pages);
        }
        let (replayed, why) = match kept {
            Some(kept) => (
                kept.history_upto(stamp, &reducer)?,
                "the retained history begins after that time, or has a gap at it",
            ),
            None => (None, "it was compacted, and this replica keeps no history"),
        };
        let reducer = replayed.unwrap_or(reducer);
        let end = reducer.history().end_of_transaction(stamp);
        let reducer = reducer.detached();
        let Some(past) = reducer.at(end) else {
            let message = format!("the tree at {stamp} is no longer kept: {why}");
            let kind = RefusalKind::Compacted { oldest: revision };
            return Err(Refusal::new(kind, message));
        };
        // This frees the unpacked events before the tree needs its memory.
        drop(reducer);
        let past = past.detached();
        let mut bag = Bag::new();
        past.show(&past.view().whole_view(), &mut bag, revision.number);
        past_pages(&caller, read, (&present, bag.snapshot()), revision).map(Computed::Pages)
    })
}

/// Reads the tree that a reducer builds from the event kinds that it handles.
fn reduced_by(
    reducer: &Reducer,
    state: &State,
    name: Name,
    read: Read,
) -> Result<LongRead, Refusal> {
    let views = &state.config.views;
    let Some(view) = views.iter().find(|view| *view.name() == name) else {
        let there = Vec::from_iter(views.iter().map(|view| view.name().as_str()));
        return Err(Refusal::no_reducer(&name, &there));
    };
    let mut view = view.share();
    let reducer = reducer.snapshot_of_history();
    let revision = state.revision();
    Ok(LongRead::new(move || {
        let path = path_of(&read);
        let Some(tree) = view.tree(&reducer.detached(), first_label(&path).as_ref()) else {
            let message = format!("the reducer {name} panicked, and is disabled until a restart");
            return Err(Refusal::new(RefusalKind::Unavailable, message));
        };
        Ok(Computed::Pages(pages(read, (tree, path), revision)))
    }))
}

fn view_name(read: &Read) -> Result<&Name, Refusal> {
    match &read.tree {
        ReadTree::Reduced(name) => Ok(name),
        _ => Err(Refusal::new(
            RefusalKind::Invalid,
            "the read does not specify a view",
        )),
    }
}

/// Returns the pages of a named view. The read's path is ignored.
fn whole_pages(read: Read, tree: Snapshot, revision: Revision) -> Vec<Vec<ReadRow>> {
    let selection = Selection::Path(Path::ROOT);
    pages(Read { selection, ..read }, (tree, Path::ROOT), revision)
}

fn first_label(path: &Path<'_>) -> Option<Label> {
    let first = path.steps().next()?;
    Label::new(first.label()?).ok()
}

/// Returns the labels of a read whose answer needs only one branch of an earlier tree. `None`: it may need more.
fn branch_labels(caller: &Caller, read: &Read) -> Option<Vec<Label>> {
    let Selection::Path(path) = &read.selection else {
        return None;
    };
    let path = path.without_query();
    let is_plain = path.labels_only() && caller.scopes.iter().all(|scope| path.starts_with(scope));
    let labels = path.steps().map(|step| Label::new(step.label()?).ok());
    labels.collect::<Option<_>>().filter(|_| is_plain)
}
