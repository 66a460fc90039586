//! Formats events as human-readable rows.

use dhlrs_bag::{Bytes, Tree, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, Event, HomePath, HomeStep, Payload, TreeOp};
use dhlrs_path::Path;
use dhlrs_reducer::{PastPaths, Reducer};
use dhlrs_wire::{EVENT_PATH_BYTES_MAX, EventAction, EventRow, EventVerdict};

/// Returns a row for each of the event's [parts](TreeOp::parts) that is wanted, with the current path of its bag node.
/// `is_wanted` gets the timestamp of the row, and the bag node if the event has one.
pub(crate) fn event_rows<'a>(
    bag: &'a Tree,
    event: &'a Event,
    verdict: EventVerdict,
    is_wanted: impl Fn(Stamp, Option<&HomePath>) -> bool + 'a,
) -> impl Iterator<Item = EventRow> + 'a {
    let row = move |stamp, path, (action, value)| EventRow {
        dot: event.dot,
        stamp,
        following: event.following,
        action,
        path,
        value,
        verdict,
    };
    let (op, other) = match &event.payload {
        Payload::Tree(op) => (Some(op), None),
        Payload::Other { kind, bytes } => {
            let value = match std::str::from_utf8(bytes) {
                Ok(text) => Value::from(text),
                Err(_) => Value::Bytes(Bytes::new(bytes)),
            };
            let kind = kind.clone();
            (None, Some((EventAction::Emit { kind }, Some(value))))
        }
        Payload::Seen => (None, Some((EventAction::Seen, None))),
    };
    let other = other.filter(|_| is_wanted(event.stamp, None));
    let stamps = (event.first_stamp().to_bits()..=u64::MAX).map(Stamp::from_bits);
    let parts = op.into_iter().flat_map(TreeOp::parts).zip(stamps);
    let wanted = parts.filter(move |(part, stamp)| is_wanted(*stamp, Some(part.node())));
    let rows =
        wanted.map(move |(part, stamp)| row(stamp, path_of(bag, part.node()), of_tree(bag, &part)));
    rows.chain(other.map(|other| row(event.stamp, String::new(), other)))
}

/// Returns a row of an event as a caller with a scope sees it. `None`: the bag node was outside of the scope when the event
/// was written, or the row would name a path outside of it.
pub(crate) fn row_in_scope(
    paths: &PastPaths,
    event: &Event,
    mut row: EventRow,
    scope: &Path<'_>,
) -> Option<EventRow> {
    let Payload::Tree(op) = &event.payload else {
        return None;
    };
    let index = row
        .stamp
        .to_bits()
        .checked_sub(event.first_stamp().to_bits())?;
    let part = op.parts().nth(index.try_into().ok()?)?;
    let labels = paths.labels_at(part.node(), event.stamp)?;
    let then = Path::from_labels(labels.iter().map(|label| label.as_str())).ok()?;
    let is_within = |path: &str| Path::parse(path).is_ok_and(|path| path.starts_with(scope));
    if !then.starts_with(scope) {
        return None;
    }
    match &row.action {
        // Until the Rename that may follow a Move, the bag node has its label from outside.
        EventAction::Move { to } if !is_within(to) || !is_within(&row.path) => return None,
        _ if !is_within(&row.path) => row.path = then.to_string(),
        _ => {}
    }
    Some(row)
}

fn of_tree(bag: &Tree, op: &TreeOp) -> (EventAction, Option<Value>) {
    match op {
        TreeOp::Create { .. } | TreeOp::Record { .. } => (EventAction::Create, None),
        TreeOp::Write { node, value, .. } if let Some(words) = words_of_edit(node, value) => {
            (EventAction::Set, Some(words.into()))
        }
        TreeOp::Write { cell, value, .. } => {
            let action = match cell {
                Cell::Scalar => EventAction::Set,
                Cell::Attribute(name) => EventAction::SetAttribute { name: name.clone() },
            };
            (action, Some(value.clone()))
        }
        TreeOp::Move { parent, .. } => {
            let to = path_of(bag, parent);
            (EventAction::Move { to }, None)
        }
        TreeOp::Rename { label, .. } => {
            let label = label.clone();
            (EventAction::Rename { label }, None)
        }
        TreeOp::Reorder { .. } => (EventAction::Reorder, None),
        TreeOp::Remove { .. } => (EventAction::Remove, None),
        TreeOp::Clear { .. } => (EventAction::Clear, None),
    }
}

/// Returns the words that a write inserts into a merged text. `None`: it writes no share of a text.
fn words_of_edit(node: &HomePath, value: &Value) -> Option<String> {
    Reducer::as_share(node).filter(|(label, _)| label.is_text())?;
    dhlrs_policy::inserted_text(value)
}

/// Returns the path of a bag node. If the node is not visible, this is the path of its nearest visible ancestor,
/// followed by the remaining steps.
pub(crate) fn path_of(bag: &Tree, node: &HomePath) -> String {
    let mut at = node;
    let mut gone: Vec<String> = Vec::new();
    let mut text = loop {
        if let Some(shown) = bag.node_by_id(at.id()) {
            break shown.path().as_str().to_owned();
        }
        let Some((parent, step)) = at.home() else {
            break String::new();
        };
        gone.push(match step {
            HomeStep::Labelled { label, .. } => Path::from_labels([label.as_str()]).map_or_else(
                |_| label.as_str().to_owned(),
                |path| path.as_str().to_owned(),
            ),
            HomeStep::Anonymous(_) => format!("~{}", at.id()),
        });
        at = parent;
    };
    for step in gone.iter().rev() {
        if !text.is_empty() {
            text.push('.');
        }
        text.push_str(step);
    }
    if text.len() > EVENT_PATH_BYTES_MAX {
        let end = text.floor_char_boundary(EVENT_PATH_BYTES_MAX);
        text.truncate(end);
    }
    text
}
