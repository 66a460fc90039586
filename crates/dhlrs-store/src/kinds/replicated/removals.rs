//! The effects of a write on removed records.

use dhlrs_bag::{Content, Edit};
use dhlrs_feed::Payload;
use dhlrs_reducer::Reducer;
use dhlrs_wire::Extra;

use crate::write::order::Edits;

/// Whether the edits empty a bag only to fill it again, as the first part of a large document does. Its records are not
/// meant to be removed.
pub(super) fn begins_rewrite(edits: Edits<'_>) -> bool {
    let mut edits = edits.edits.iter().map(|guarded| &guarded.edit);
    let emptied = edits.find(|edit| match edit {
        Edit::Set {
            content: Some(Content::Branch(branch)),
            ..
        }
        | Edit::Replace { branch, .. } => branch.is_empty(),
        _ => false,
    });
    emptied.is_some_and(|emptied| {
        edits.any(|edit| matches!(edit, Edit::Merge { path, .. } if path == emptied.path()))
    })
}

/// Returns the events that close conflicts of removed records.
pub(super) fn settling_events(reducer: &Reducer, extras: &[Extra]) -> Vec<Payload> {
    let mut events = Vec::new();
    if !reducer.may_have_overruled() {
        return events;
    }
    for extra in extras {
        if let Extra::Settle { path, is_all } = extra {
            let ops = reducer.settling_ops(path, *is_all);
            events.extend(ops.into_iter().map(Payload::Tree));
        }
    }
    events
}
