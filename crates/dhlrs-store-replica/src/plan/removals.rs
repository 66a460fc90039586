//! The effects of a write on removed records.

use dhlrs_bag::{Content, Edit};
use dhlrs_feed::{Payload, TreeOp};
use dhlrs_reducer::Reducer;
use dhlrs_store_core::write::order::Edits;
use dhlrs_wire::{Extra, Refusal, RefusalKind};

use crate::replica::writing::EVENT_HEAD_BYTES_MAX;

/// The maximum size of the Removes that follow a large removal. They join its commit group, and the log takes 64 MiB at once.
const LATER_REMOVES_BYTES_MAX: usize = 48 << 20;

/// Returns the events of the Removes that follow a large removal.
pub(crate) fn later_events(removes: Vec<Vec<TreeOp>>) -> Result<Vec<Vec<Payload>>, Refusal> {
    let count: usize = removes.iter().map(Vec::len).sum();
    let room = LATER_REMOVES_BYTES_MAX.saturating_sub(count * EVENT_HEAD_BYTES_MAX);
    if dhlrs_codec::encoded_bytes(&removes, room).is_err() {
        let message = format!(
            "removal too large: the paths of {count} records exceed {LATER_REMOVES_BYTES_MAX} bytes; remove some of them first"
        );
        return Err(Refusal::new(RefusalKind::TooLarge, message));
    }
    let events = |ops: Vec<TreeOp>| ops.into_iter().map(Payload::Tree).collect();
    Ok(removes.into_iter().map(events).collect())
}

/// Whether the edits empty a bag only to fill it again, as the first part of a large document does. Its records are not
/// meant to be removed.
pub(crate) fn begins_rewrite(edits: Edits<'_>) -> bool {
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
pub(crate) fn settling_events(reducer: &Reducer, extras: &[Extra]) -> Vec<Payload> {
    let mut events = Vec::new();
    if !reducer.removed_records().may_have_overruled() {
        return events;
    }
    for extra in extras {
        if let Extra::Settle { path, is_all } = extra {
            let ops = reducer.removed_records().settling_ops(path, *is_all);
            events.extend(ops.into_iter().map(Payload::Tree));
        }
    }
    events
}
