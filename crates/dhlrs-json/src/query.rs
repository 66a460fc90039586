//! The parts of a query's response that follow its rows.

use dhlrs_wire::{Note, Search, Searched};
use serde_json::json;

/// Prepares a search so that its result reveals whether more records match. The returned function extracts this flag.
///
/// A response with a limit of 0 has no cursor, so such a search counts the matches instead. The returned function
/// removes the count unless the caller requested it.
pub fn ask_for_more(search: &mut Search) -> impl FnOnce(&mut Searched) -> bool + use<> {
    let wants_count = search.counts;
    let has_no_rows = search.limit == 0;
    search.counts |= has_no_rows;
    move |searched| {
        let more = searched.after.is_some() || has_no_rows && searched.count > Some(0);
        searched.count = searched.count.filter(|_| wants_count);
        more
    }
}

/// Returns the members `"count","after","notes","more"` and any `"note_details"`, without braces.
#[cfg(feature = "output")]
#[must_use]
pub fn summary_members(
    count: Option<u64>,
    after: Option<&str>,
    notes: &[Note],
    more: bool,
) -> String {
    format!(
        r#""count":{},"after":{},"notes":{},"more":{more}{}"#,
        json!(count),
        json!(after),
        json!(Note::messages(notes)),
        crate::notes_member("note_details", notes)
    )
}
