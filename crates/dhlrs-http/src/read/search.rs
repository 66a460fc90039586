//! Queries: a pattern with options.

use std::io::Write;
use std::time::Duration;

use dhlrs_json::document::Document;
use dhlrs_json::query::summary_members;
use dhlrs_node_core::{Hits, SearchBuilder, StoreHandle};
use dhlrs_wire::View;
use serde_json::json;

use crate::read::{self, Reader};
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::spool::Spool;

pub(crate) const OPTIONS: [&str; 8] = [
    "where", "args", "sort", "desc", "limit", "fields", "count", "after",
];
/// The timeout of a query, including the time that it is queued.
const QUERY_MS_MAX: u64 = 30_000;

/// Parses the search, if the request contains one of the [`OPTIONS`]. `others` lists the other allowed options.
pub(crate) fn of(
    store: &StoreHandle,
    target: &Target,
    parameters: &Parameters,
    others: &[&str],
) -> Result<Option<SearchBuilder>, Failure> {
    is_wanted(parameters)
        .then(|| with_options(store.search(target.selection.clone()), parameters, others))
        .transpose()
}

pub(crate) fn is_wanted(parameters: &Parameters) -> bool {
    OPTIONS.iter().any(|name| parameters.text(name).is_some())
}

pub(crate) fn with_options(
    search: SearchBuilder,
    parameters: &Parameters,
    others: &[&str],
) -> Result<SearchBuilder, Failure> {
    parameters.only(&[&OPTIONS, others].concat())?;
    shaped(search, parameters)
}

/// Like [`with_options`], for a caller that has checked the names of the parameters.
pub(super) fn shaped(
    search: SearchBuilder,
    parameters: &Parameters,
) -> Result<SearchBuilder, Failure> {
    let mut search = search.timeout(Duration::from_millis(QUERY_MS_MAX));
    if let Some(expression) = parameters.text("where") {
        search = search.filter(expression);
    }
    if let Some(expression) = parameters.text("sort") {
        search = search.sort(expression);
    }
    if let Some(cursor) = parameters.text("after") {
        search = search.after(cursor);
    }
    if let Some(limit) = parameters.parsed("limit")? {
        search = search.limit(limit);
    }
    search = search.fields(
        parameters
            .text("fields")
            .into_iter()
            .flat_map(|list| list.split(',').map(str::trim)),
    );
    if parameters.flag("desc")? {
        search = search.descending();
    }
    if parameters.flag("count")? {
        search = search.counted();
    }
    let wrong = || {
        Failure::usage(
            r#"the option `args` must be a JSON object of scalars and flat lists, such as {"least":100}"#,
        )
    };
    let Ok(Document::Object(arguments)) = Document::parse(parameters.text("args").unwrap_or("{}"))
    else {
        return Err(wrong());
    };
    for (name, argument) in arguments {
        search = search.argument(&name, argument.into_value().ok_or_else(wrong)?);
    }
    Ok(search)
}

/// Writes `{"rows","count","after","notes","more"}`. A stream omits the cursor, because the cursor also depends on
/// records outside of the result.
pub(crate) fn document(
    hits: Hits,
    reader: &Reader,
    mut out: Spool,
) -> Result<read::Document, Failure> {
    out.write_all(br#"{"rows":["#)?;
    out.write_all(&hits.json_rows)?;
    for (at, hit) in hits.records.iter().enumerate() {
        let comma = if at == 0 { "" } else { "," };
        write!(out, "{comma}{}", hit.row_json())?;
    }
    let is_stream = reader.view != View::Resolve;
    let after = hits.after.filter(|_| !is_stream);
    let summary = summary_members(hits.count, after.as_deref(), &hits.note_details, hits.more);
    write!(out, "],{summary}}}")?;
    Ok(read::Document {
        json: out,
        revision: hits.revision,
        is_there: true,
    })
}

/// Handles `DELETE` for a pattern. The response is `{"removed","changed","notes"}`.
pub(crate) async fn remove(
    search: SearchBuilder,
    parameters: &Parameters,
) -> Result<String, Failure> {
    // `limit` is not allowed, because a retry would remove further records.
    parameters.only(&["where", "args", "reason"])?;
    if parameters.text("where").is_none() {
        return Err(
            Failure::usage("deleting by pattern needs the option `where`")
                .hint("`where=true` removes all matches"),
        );
    }
    let removed = search.remove_with_reason(parameters.text("reason")).await?;
    Ok(format!(
        r#"{{"removed":{},"changed":{},"notes":{}{}}}"#,
        removed.records,
        removed.changed,
        json!(dhlrs_wire::Note::messages(&removed.note_details)),
        dhlrs_json::notes_member("note_details", &removed.note_details)
    ))
}
