//! `query --csv`: prints the records of a query as a table.

use dhlrs::builders::SearchBuilder;
use dhlrs::files::QueryTable;

use crate::error::Failure;
use crate::output::Output;
use crate::read::search::{refused, remark_notes};

/// Prints the matching records, and returns the cursor for the next page.
pub(super) async fn print_table(
    search: SearchBuilder,
    json: bool,
    out: &mut Output,
) -> Result<Option<String>, Failure> {
    let (mut hits, mut table) = (search.all(), QueryTable::default());
    while let Some(hit) = hits.next().await.map_err(refused)? {
        table.record(&hit)?;
    }
    table.finish(out).map_err(super::export::stdout_error)?;
    remark_notes(hits.note_details(), json);
    Ok(hits.after().map(str::to_owned))
}
