//! The notes of an answer whose body cannot hold them.

use std::fmt::Write;

use axum::http::HeaderName;
use axum::response::Response;
use dhlrs_json::note_value;
use dhlrs_path::Path;
use dhlrs_wire::{Interface, Note};

pub(crate) const HEADER: HeaderName = HeaderName::from_static("dhlrs-notes");
/// The maximum length in bytes of one note in the header. A proxy may allow only 4 KiB for all headers.
const NOTE_BYTES_MAX: usize = 1_024;
const HEADER_NOTES_MAX: usize = 3;

/// Adds the header `Dhlrs-Notes`: a list of notes, as JSON in ASCII.
pub(crate) fn with_notes(mut answer: Response, notes: &[Note]) -> Response {
    if notes.is_empty() {
        return answer;
    }
    let list = format!(
        "[{}]",
        Vec::from_iter(notes.iter().take(HEADER_NOTES_MAX).map(short_json)).join(",")
    );
    if let Ok(list) = list.try_into() {
        answer.headers_mut().insert(HEADER, list);
    }
    answer
}

fn short_json(note: &Note) -> String {
    let json = ascii_json(note);
    if json.len() <= NOTE_BYTES_MAX {
        return json;
    }
    ascii_json(&Note::new(
        note.kind,
        &Path::ROOT,
        "the path of this note is too long for a header",
    ))
}

fn ascii_json(note: &Note) -> String {
    let mut ascii = String::new();
    for unit in note_value(note, Interface::Json).to_string().encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ ..0x7f) => ascii.push(byte.into()),
            _ => _ = write!(ascii, "\\u{unit:04x}"),
        }
    }
    ascii
}

#[cfg(test)]
mod tests {
    use dhlrs_wire::NoteKind;

    use super::*;

    fn through_a_header(label: &str) -> serde_json::Value {
        let note = Note::new(NoteKind::UnknownField, &label.parse().unwrap(), "a\r\nb");
        let answer = with_notes(Response::default(), &[note]);
        serde_json::from_str(answer.headers()["dhlrs-notes"].to_str().unwrap()).unwrap()
    }

    #[test]
    fn any_text_survives_the_header() {
        let notes = through_a_header("Köln😀");
        assert_eq!(notes[0]["path"], "Köln😀");
        assert_eq!(notes[0]["message"], "a\r\nb");
    }

    #[test]
    fn a_note_is_in_the_list_and_in_no_other_header() {
        let note = Note::new(NoteKind::UnknownField, &Path::ROOT, "no field");
        let answer = with_notes(Response::default(), &[note]);
        assert_eq!(Vec::from_iter(answer.headers().keys()), [&HEADER]);
        assert!(
            answer.headers()[HEADER]
                .to_str()
                .unwrap()
                .contains("no field")
        );
    }

    #[test]
    fn a_long_note_keeps_its_kind() {
        let notes = through_a_header(&["öööööööööö"; 30].join("."));
        assert_eq!(notes[0]["kind"], "unknown_field");
        assert!(notes.to_string().len() < 300);
    }
}
