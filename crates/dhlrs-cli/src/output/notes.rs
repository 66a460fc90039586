//! Errors and notes, on standard error.

use dhlrs_wire::{Interface, Note};
use serde_json::json;

use crate::error::{Failure, FailureKind};
use crate::output::{log, terminal};

/// Prints a failure to standard error.
pub(crate) fn tell(failure: &Failure, json: bool) {
    // Print no error: the program that reads our output, such as `head`, has closed the pipe on purpose.
    if failure.kind() == FailureKind::OutputClosed {
        return;
    }
    let text = if json {
        failure.to_json()
    } else {
        failure.to_text()
    };
    note(&text);
}

/// Prints lines to standard error.
pub(crate) fn note(text: &str) {
    log::write(&terminal::for_stderr(&format!("{text}\n")));
}

/// Prints a non-fatal note to standard error, as one line of text or as `{"note":{"kind","message","hint"}}`.
pub(crate) fn remark(kind: &str, message: &str, hint: &str, json: bool) {
    note(&match json {
        true => json!({ "note": { "kind": kind, "message": message, "hint": hint } }).to_string(),
        false => format!("note: {message}; {hint}"),
    });
}

pub(crate) fn remark_lacking_conflicts(time: &str, json: bool) {
    let message = format!(
        "this replica may lack conflicts up to {time}: it started from compacted history, or had no room to record them"
    );
    remark(
        "incomplete",
        &message,
        "ask an older replica, such as the root-key node",
        json,
    );
}

/// Prints notes of the library. As JSON, they also have a `path`.
pub(crate) fn remark_all(notes: &[Note], json: bool) {
    for own in notes {
        if json {
            note(
                &json!({ "note": dhlrs_json::note_value(own, Interface::CommandLine) }).to_string(),
            );
        } else {
            remark(
                own.kind.name(),
                &own.message,
                own.remedy_for(Interface::CommandLine),
                false,
            );
        }
    }
}
