//! The parts of a query's answer that follow its rows.

use dhlrs_wire::{Search, Searched};
use serde_json::json;

/// The most records of a query that names no limit.
pub const DEFAULT_RECORDS_MAX: u32 = 1_000;

/// Makes the answer to a search tell whether further records match. The returned function reads that from the answer.
///
/// An answer with a limit of 0 has no cursor, so such a search counts. The function removes a count that was not asked for.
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

/// The members `"count","after","notes","more"`, without braces.
#[must_use]
pub fn summary_members(
    count: Option<u64>,
    after: Option<&str>,
    notes: &[String],
    more: bool,
) -> String {
    format!(
        r#""count":{},"after":{},"notes":{},"more":{more}"#,
        json!(count),
        json!(after),
        json!(notes)
    )
}
