//! Notes: likely mistakes in a request that has succeeded.

mod kind;

use std::fmt;

use dhlrs_codec::bounded_string;
use dhlrs_path::Path;
pub use kind::{Interface, NoteKind};
use serde::{Deserialize, Serialize};

use crate::text;

/// The maximum number of notes of a write or a read. Each kind occurs at most once.
pub const NOTES_MAX: usize = 32;
/// The maximum length in bytes of a note's message, and of its remedy. A longer text is truncated.
const NOTE_BYTES_MAX: usize = 1_024;

/// A sign that a successful request did something else than its caller meant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Note {
    /// The kind, for programs.
    pub kind: NoteKind,
    /// The bag node that the note is about. A caller that may not read it does not get the note.
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// What happened, for people.
    #[serde(deserialize_with = "bounded_string::<_, NOTE_BYTES_MAX>")]
    pub message: String,
    /// What to do instead, worded for a Rust program.
    #[serde(deserialize_with = "bounded_string::<_, NOTE_BYTES_MAX>")]
    pub remedy: String,
}

#[doc(hidden)]
impl Note {
    /// Creates a note with the usual remedy of its kind.
    #[must_use]
    pub fn new(kind: NoteKind, path: &Path<'_>, message: impl fmt::Display) -> Self {
        Self {
            kind,
            path: path.without_query().into_owned(),
            message: truncated(message),
            remedy: kind.remedy().to_owned(),
        }
    }

    #[must_use]
    pub fn remedy_for(&self, interface: Interface) -> &str {
        self.kind.remedy_for(interface).unwrap_or(&self.remedy)
    }

    /// Adds the notes whose kinds the list lacks.
    pub fn merge(notes: &mut Vec<Self>, more: impl IntoIterator<Item = Self>) {
        for note in more {
            if notes.iter().all(|known| known.kind != note.kind) {
                notes.push(note);
            }
        }
    }

    /// The messages of the notes, without kinds and remedies.
    #[must_use]
    pub fn messages(notes: &[Self]) -> Vec<String> {
        notes.iter().map(|note| note.message.clone()).collect()
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.message, self.remedy)
    }
}

fn truncated(text: impl fmt::Display) -> String {
    let mut text = text.to_string();
    text.truncate(text.floor_char_boundary(NOTE_BYTES_MAX));
    text
}
