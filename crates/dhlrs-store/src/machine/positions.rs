//! Resolves the list positions in requests that name one path. Reads, queries, watches and writes resolve their own.

use dhlrs_bag::marks;
use dhlrs_document::check_dotted;
use dhlrs_path::Path;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_wire::{ReadTree, Refusal, Request, RequestEffect, Selection, views};

/// Replaces the positions in a request's path with labels. Refuses a read whose scope would select a position, or whose
/// dotted text has a second reading.
pub(crate) fn place_positions(
    state: &State,
    caller: &Caller,
    request: &mut Request,
) -> Result<(), Refusal> {
    let head = &state.head.bag;
    let facts = request.facts();
    if facts.effect == RequestEffect::Reads {
        let published = &state.published.tree;
        caller.check_read(head, &Path::ROOT)?;
        caller.check_read(published, &Path::ROOT)?;
        for path in facts.paths() {
            check_dotted(published, &path, &caller.scopes, false)?;
        }
    }
    let place = |path: &mut Path<'static>| {
        if let Some(placed) = marks::by_numbers(head, path) {
            *path = placed;
        }
    };
    match request {
        Request::TimeToLive { path, .. } | Request::ExpiringPaths { path, .. } => place(path),
        Request::History(history) => place(&mut history.path),
        Request::Read(read) if matches!(&read.tree, ReadTree::Reduced(name) if name.as_str() == views::CONFLICTS) => {
            if let Selection::Path(path) = &mut read.selection {
                place(path);
            }
        }
        Request::ChangeLog(log) => {
            let prefix = log.pattern.literal_prefix();
            let rest = log.pattern.as_str().strip_prefix(prefix.as_str());
            if let (Some(placed), Some(rest)) = (marks::by_numbers(head, &prefix), rest)
                && let Ok(pattern) = format!("{placed}{rest}").parse()
            {
                log.pattern = pattern;
            }
        }
        _ => {}
    }
    Ok(())
}
