//! The JSON of a change in the history of a store that is not replicated.

use dhlrs_bag::Shown;
use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_wire::{HistoryBound, LoggedChange, PastPoint};

use crate::replicas::{moment, moment_or_age, time_text};

/// Formats a change as one JSON object. The fields that it shares with an event of a replica have the same names.
#[must_use]
pub fn logged_change_json(change: &LoggedChange) -> String {
    let text = |text: Option<&str>| text.map(text_to_json);
    let (old, old_nodes) = sides(&change.old);
    let (value, nodes) = sides(&change.new);
    let null = || "null".to_owned();
    let origin = change.origin.as_ref().map(|node| node.as_str());
    let fields = [
        ("stamp", text(Some(&change.position.to_string()))),
        ("revision", Some(change.position.revision.to_string())),
        ("time", text(Some(&time_text(change.wall_ms)))),
        ("kind", text(Some(change.kind.as_str()))),
        ("path", text(Some(change.path.as_str()))),
        (
            "attr",
            text(change.attribute.as_ref().map(|name| name.as_str())),
        ),
        (
            "old_path",
            text(change.old_path.as_ref().map(|path| path.as_str())),
        ),
        ("old", old),
        ("old_nodes", old_nodes),
        ("value", Some(value.unwrap_or_else(null))),
        ("nodes", nodes),
        ("node", Some(text(origin).unwrap_or_else(null))),
        ("principal", text(change.principal.as_deref())),
        ("reason", text(change.reason.as_deref())),
    ];
    let present = fields
        .iter()
        .filter_map(|(name, json)| Some(format!(r#""{name}":{}"#, json.as_ref()?)));
    format!("{{{}}}", Vec::from_iter(present).join(","))
}

/// Parses an RFC 3339 time, or the `stamp` of an event or a change.
#[must_use]
pub fn history_bound(text: &str) -> Option<HistoryBound> {
    HistoryBound::parse(text).or_else(|| moment(text).map(HistoryBound::Time))
}

/// Parses a revision, a time, an age, or the `stamp` of an event or a change. `now` is the time since 1970.
#[must_use]
pub fn past_point(text: &str, now: std::time::Duration) -> Option<PastPoint> {
    if let Some(HistoryBound::Change(position)) = HistoryBound::parse(text) {
        return Some(PastPoint::Revision(position.revision.into()));
    }
    let revision = text.parse().ok().map(PastPoint::Revision);
    revision.or_else(|| moment_or_age(text, now).map(PastPoint::Stamp))
}

/// Returns the JSON of a scalar, or that of a bag's number of descendants.
fn sides(shown: &Shown) -> (Option<String>, Option<String>) {
    match shown {
        Shown::Absent => (None, None),
        Shown::Scalar(value) => (Some(value_to_json(value)), None),
        Shown::Branch { nodes } => (None, Some(nodes.to_string())),
    }
}
