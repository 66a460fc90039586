//! Prints the outcome of a write.

use dhlrs_wire::WriteOutcome;

use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::output::notes::remark_all;
use crate::render::written;

/// Prints the revision, and then the notes.
pub(crate) fn print(
    address: &str,
    outcome: &WriteOutcome,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    out.line(&line(address, outcome, "", json))?;
    remark_all(&outcome.notes, json);
    Ok(Exit::Done)
}

/// `more` contains further JSON members, each preceded by a comma.
pub(crate) fn line(address: &str, outcome: &WriteOutcome, more: &str, json: bool) -> String {
    let line = written(address, outcome.revision, json);
    let Some(members) = line.strip_suffix('}') else {
        return line;
    };
    let changed = outcome
        .changed
        .map(|changed| format!(r#","changed":{changed}"#));
    format!("{members}{more}{}}}", changed.unwrap_or_default())
}
