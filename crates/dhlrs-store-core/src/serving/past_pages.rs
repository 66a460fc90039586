//! The pages of a read of an earlier tree.

use dhlrs_bag::{Snapshot, Tree, marks};
use dhlrs_path::Path;
use dhlrs_wire::{Read, ReadRow, Refusal, Revision, Selection, View};

use crate::request::Caller;
use crate::serving::reads::{Source, all_pages};

/// Returns the pages of a read of an earlier tree.
pub fn past_pages(
    caller: &Caller,
    read: Read,
    (present, past): (&Tree, Snapshot),
    revision: Revision,
) -> Result<Vec<Vec<ReadRow>>, Refusal> {
    caller.check_read(&past, &Path::ROOT)?;
    let path = path_of(&read);
    // The bag node that is now at the path may have been outside of the caller's scope.
    let moved = || path_in(present, &past, &path).filter(|_| !caller.is_scoped());
    let path = marks::by_numbers(&past, &path)
        .or_else(moved)
        .unwrap_or(path);
    Ok(pages(read, (past, path), revision))
}

pub fn path_of(read: &Read) -> Path<'static> {
    match &read.selection {
        Selection::Path(path) => path.clone(),
        Selection::Pattern(_) => Path::ROOT,
    }
}

/// Returns the pages of a path in a tree that was made for this read.
pub fn pages(
    read: Read,
    (tree, path): (Snapshot, Path<'static>),
    revision: Revision,
) -> Vec<Vec<ReadRow>> {
    let source = Source {
        tree,
        revision,
        path,
        top: None,
        is_own: true,
    };
    // These trees have no resolved values.
    let view = View::Stored;
    all_pages(&Read { view, ..read }, &source)
}

/// Looks up the node that is now at `path` in the historical tree `past`, and returns its path there. `None`: in
/// `past`, another node was at `path`, or the node did not exist.
fn path_in(present: &Tree, past: &Snapshot, path: &Path<'static>) -> Option<Path<'static>> {
    let (now, query) = path
        .as_str()
        .split_at_checked(path.without_query().as_str().len())?;
    let now = Path::parse(now).ok()?;
    if past.node(&now).is_some() {
        return None;
    }
    let node = past.node_by_id(present.node(&now)?.id())?;
    format!("{}{query}", node.path()).parse().ok()
}
