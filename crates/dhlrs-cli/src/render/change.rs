//! Formats a change as a line of `watch` or `log`.

use std::fmt::Display;

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{AttributeChange, ChangeKind, Shown};
use dhlrs_json::document::last_label;
use dhlrs_wire::{Attribution, LoggedChange, WatchedChange, WatchedChanges};

use super::replica::attribution_suffix;

/// Formats a change as `REV KIND PATH OLD -> NEW`, followed by ` @ATTR OLD -> NEW` for each attribute that changed.
///
/// Values are compact typed JSON, with `-` for no value and `{"$branch":COUNT}` for a bag. OLD and NEW are labels for a rename,
/// and paths for a move. A path, label or name is quoted as a JSON string if it is empty, contains a space or starts with a
/// quote.
#[must_use]
pub fn change_line(revision: u64, change: &WatchedChange) -> String {
    let (old, new) = sides(change, word);
    let nothing = || "-".to_owned();
    let attributes: String = change
        .attributes
        .iter()
        .map(|attribute| {
            let (old, new) = attribute_sides(attribute);
            let name = word(&attribute.name);
            format!(
                " @{name} {} -> {}",
                old.unwrap_or_else(nothing),
                new.unwrap_or_else(nothing)
            )
        })
        .collect();
    let path = word(change.path.as_str());
    let (old, new) = (old.unwrap_or_else(nothing), new.unwrap_or_else(nothing));
    format!(
        "{revision} {} {path} {old} -> {new}{attributes}",
        change.kind
    )
}

/// Formats a change as one JSON object: `revision`, `incarnation`, `kind`, `path`, `old`, `new`, `attrs`, `index`,
/// `reason`, `origin`, `msg_id`. `old` or `new` is omitted if there is no such value.
#[must_use]
pub fn change_json(changes: &WatchedChanges, change: &WatchedChange) -> String {
    let meta = &changes.meta;
    let (old, new) = sides(change, text_to_json);
    let attributes: Vec<String> = change
        .attributes
        .iter()
        .map(|attribute| {
            format!(
                "{}:{{{}}}",
                text_to_json(&attribute.name),
                fields(attribute_sides(attribute))
            )
        })
        .collect();
    let sides = fields((old, new));
    let comma = if sides.is_empty() { "" } else { "," };
    format!(
        r#"{{"revision":{},"incarnation":"{}","kind":"{}","path":{}{comma}{sides},"attrs":{{{}}},"index":{},"reason":{},"origin":{},"msg_id":{}}}"#,
        changes.revision.number,
        changes.revision.incarnation,
        change.kind,
        text_to_json(change.path.as_str()),
        attributes.join(","),
        or_null(change.index),
        or_null(changes.reason(change).map(text_to_json)),
        or_null(
            meta.origin
                .as_ref()
                .map(|origin| text_to_json(&origin.to_string()))
        ),
        or_null(meta.msg_id.map(|id| text_to_json(&id.to_string()))),
    )
}

/// Formats a change as `STAMP TIME NODE KIND PATH OLD -> NEW # PRINCIPAL "REASON"`, with tabs between the columns. Values
/// are spelled as in [`change_line`]. For a move or a rename, OLD is a path, and NEW is `PATH = VALUE`.
pub(crate) fn logged_change_line(change: &LoggedChange) -> String {
    let [old, new] = match &change.old_path {
        Some(old) => {
            let value = shown(&change.new).map(|value| format!(" = {value}"));
            let new = word(change.path.as_str()) + &value.unwrap_or_default();
            [word(old.as_str()), new]
        }
        None => {
            [&change.old, &change.new].map(|side| shown(side).unwrap_or_else(|| "-".to_owned()))
        }
    };
    let attribute = change
        .attribute
        .as_ref()
        .map(|name| format!("@{} ", word(name.as_str())));
    let attribution = Attribution {
        principal: change.principal.clone(),
        reason: change.reason.clone(),
    };
    format!(
        "{}\t{}\t{}\t{}\t{}\t{}{old} -> {new}{}",
        change.position,
        dhlrs_json::time_text(change.wall_ms),
        change.origin.as_ref().map_or("-", |node| node.as_str()),
        change.kind,
        word(change.path.as_str()),
        attribute.unwrap_or_default(),
        attribution_suffix(&attribution),
    )
}

/// `REV lagged COUNT`: the watch missed COUNT revisions, and resumes at REV.
#[must_use]
pub fn lagged_line(revisions: u64, next: u64) -> String {
    format!("{next} lagged {revisions}")
}

/// The JSON form of [`lagged_line`].
#[must_use]
pub fn lagged_json(revisions: u64, next: u64) -> String {
    format!(r#"{{"revision":{next},"kind":"lagged","revisions":{revisions}}}"#)
}

/// Returns the text unchanged if it is a single word, and quoted as a JSON string otherwise.
pub(crate) fn word(text: &str) -> String {
    if text.is_empty() || text.starts_with('"') || text.contains(char::is_whitespace) {
        text_to_json(text)
    } else {
        text.to_owned()
    }
}

type Sides = (Option<String>, Option<String>);

fn sides(change: &WatchedChange, spell: fn(&str) -> String) -> Sides {
    match (change.kind, &change.old_path) {
        (ChangeKind::Rename, Some(old)) => (
            Some(spell(&last_label(old))),
            Some(spell(&last_label(&change.path))),
        ),
        (ChangeKind::Move, Some(old)) => {
            (Some(spell(old.as_str())), Some(spell(change.path.as_str())))
        }
        _ => (shown(&change.old), shown(&change.new)),
    }
}

fn shown(shown: &Shown) -> Option<String> {
    match shown {
        Shown::Absent => None,
        Shown::Scalar(value) => Some(value_to_json(value)),
        Shown::Branch { nodes } => Some(format!(r#"{{"$branch":{nodes}}}"#)),
    }
}

fn attribute_sides(attribute: &AttributeChange) -> Sides {
    (
        attribute.old.as_ref().map(value_to_json),
        attribute.new.as_ref().map(value_to_json),
    )
}

fn fields((old, new): Sides) -> String {
    let old = old.map(|old| format!("\"old\":{old}"));
    let new = new.map(|new| format!("\"new\":{new}"));
    old.into_iter().chain(new).collect::<Vec<_>>().join(",")
}

fn or_null(value: Option<impl Display>) -> String {
    value.map_or_else(|| "null".to_owned(), |value| value.to_string())
}
