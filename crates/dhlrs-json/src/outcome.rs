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
