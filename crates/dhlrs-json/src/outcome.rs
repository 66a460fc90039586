//! The JSON of notes, and of the outcome of a write.

use dhlrs_wire::{Interface, Note, Revision, WriteOutcome};
use serde_json::{Value as Json, json};

/// Returns `{"kind","message","hint","path"}`.
#[must_use]
pub fn note_value(note: &Note, interface: Interface) -> Json {
    json!({
        "kind": note.kind.name(),
        "message": note.message,
        "hint": note.remedy_for(interface),
        "path": note.path.as_str(),
    })
}

/// Formats a member with a list of notes, preceded by a comma. Without notes, the result is empty.
#[must_use]
pub fn notes_member(name: &str, notes: &[Note]) -> String {
    if notes.is_empty() {
        return String::new();
    }
    let notes = Json::from_iter(notes.iter().map(|note| note_value(note, Interface::Json)));
    format!(r#","{name}":{notes}"#)
}

/// Formats the answer to a write. `more` contains further members, each preceded by a comma. An unknown `changed` and
/// empty lists are left out.
#[must_use]
pub fn outcome_json(outcome: &WriteOutcome, more: &str) -> String {
    let Revision {
        incarnation,
        number,
    } = outcome.revision;
    let changed = outcome.changed.map_or("", |changed| {
        if changed {
            r#","changed":true"#
        } else {
            r#","changed":false"#
        }
    });
    let mut replaced = String::new();
    if !outcome.replaced.is_empty() {
        let bags = outcome
            .replaced
            .iter()
            .map(|bag| json!({ "path": bag.path, "nodes": bag.nodes }));
        replaced = format!(r#","replaced":{}"#, Json::from_iter(bags));
    }
    let notes = notes_member("notes", &outcome.notes);
    format!(
        r#"{{"revision":{number},"incarnation":"{incarnation}"{more}{changed}{replaced}{notes}}}"#
    )
}

/// Returns the members `label` and `path` of the answer to an insertion or a move, each preceded by a comma.
#[must_use]
pub fn placed_members(list: &dhlrs_path::Path<'_>, label: &str) -> String {
    let path = list.child(label).unwrap_or_default();
    let [label, path] = [label, path.as_str()].map(dhlrs_bag::formats::text_to_json);
    format!(r#","label":{label},"path":{path}"#)
}

/// Returns the member `value` of the answer to an add, preceded by a comma. Only a write with an idempotency key has it.
#[must_use]
pub fn sum_member(outcome: &WriteOutcome) -> String {
    let sum = outcome.receipt.as_deref().filter(|sum| !sum.is_empty());
    sum.map(|sum| format!(r#","value":{sum}"#))
        .unwrap_or_default()
}
