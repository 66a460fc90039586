//! `query` with options that filter, sort or paginate records.

use dhlrs::builders::SearchBuilder;
use dhlrs::{Hit, Hits};
use dhlrs_wire::{Note, SEARCH_RECORDS_MAX};
use serde_json::json;

use crate::client::Client;
use crate::command::{ChoiceArgs, QueryArgs};
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::output::notes::{note, remark};
use crate::read::reports::remark_reports;

const HINT: &str = "`dhlrs query --help` has examples";

pub(crate) async fn query(
    client: &Client,
    args: &QueryArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (target, prefix) = (&args.target.address, args.target.prefix.as_ref());
    let args = &args.search;
    let search = match prefix {
        Some(prefix) => client.group(&target.store, prefix).search(&target.pattern),
        None => client.store(&target.store).search(&target.pattern),
    };
    let mut search = args.cursor.iter().fold(
        with_choice(client, search, &args.choice).fields(&args.fields),
        SearchBuilder::after,
    );
    if args.count {
        search = search.counted().limit(0);
    }
    if args.follow {
        return follow(search, json, out).await;
    }
    if args.count {
        let hits = search.ask().await.map_err(refused)?;
        out.line(&result_line(&hits, json))?;
        remark_notes(&hits.note_details, json);
    } else {
        print_page(search, args.csv, json, out).await?;
    }
    out.flush()?;
    if prefix.is_none() {
        remark_reports(client, client.store(&target.store).address(), json).await;
    }
    Ok(Exit::Done)
}

async fn print_page(
    search: SearchBuilder,
    csv: bool,
    json: bool,
    out: &mut Output,
) -> Result<(), Failure> {
    let line = |hit: &Hit| {
        if json {
            hit.row_json()
        } else if let Some(store) = &hit.store {
            format!("//{store}/{}\t{}", hit.path, hit.to_json())
        } else {
            format!("{}\t{}", hit.path, hit.to_json())
        }
    };
    let next = if csv {
        super::query_table::print_table(search, json, out).await?
    } else {
        print_all(search, line, json, out).await?
    };
    if let Some(cursor) = next {
        out.flush()?;
        remark(
            "more",
            "further records match",
            &format!("--cursor {cursor}"),
            json,
        );
    }
    Ok(())
}

pub(crate) fn with_choice(
    client: &Client,
    search: SearchBuilder,
    choice: &ChoiceArgs,
) -> SearchBuilder {
    let mut search = search.timeout(client.timeout());
    for expression in &choice.filters {
        search = search.filter(expression);
    }
    for expression in &choice.sort {
        search = search.sort(expression);
    }
    for (name, value) in &choice.arguments {
        search = search.argument(name, value.clone());
    }
    search = choice.limit.into_iter().fold(search, SearchBuilder::limit);
    if choice.desc {
        search.descending()
    } else {
        search
    }
}

/// Prints the matching records, and returns the cursor for the next page.
pub(crate) async fn print_all(
    search: SearchBuilder,
    line: impl Fn(&Hit) -> String,
    json: bool,
    out: &mut Output,
) -> Result<Option<String>, Failure> {
    let mut hits = search.all();
    while let Some(hit) = hits.next().await.map_err(refused)? {
        out.line(&line(&hit))?;
    }
    remark_notes(hits.note_details(), json);
    Ok(hits.after().map(str::to_owned))
}

async fn follow(search: SearchBuilder, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let mut results = search.follow_patiently().await.map_err(refused)?;
    let mut told = Vec::new();
    let mut was_cut = false;
    let mut outage = None;
    while let Some(result) = results.next().await {
        let notes = match result {
            Ok(hits) => {
                out.line(&result_line(&hits, json))?;
                out.flush()?;
                let is_cut = hits.more && hits.count.is_none();
                // With `--json`, print a note for every truncated result. Otherwise print it only if the previous
                // result was complete.
                if is_cut && (json || !was_cut) {
                    let hint = format!("to see more, raise --limit (at most {SEARCH_RECORDS_MAX})");
                    remark("more", "further records match", &hint, json);
                }
                was_cut = is_cut;
                outage = None;
                hits.note_details
            }
            Err(error) => {
                let message = format!("trying again: {error}");
                if outage.as_ref() != Some(&message) {
                    remark(
                        "outage",
                        &message,
                        "the query resumes when the store answers",
                        json,
                    );
                    outage = Some(message);
                }
                continue;
            }
        };
        if told != notes {
            remark_notes(&notes, json);
            told = notes;
        }
    }
    Ok(Exit::Done)
}

fn result_line(hits: &Hits, json: bool) -> String {
    match hits.count {
        Some(count) if json => json!({ "count": count }).to_string(),
        Some(count) => count.to_string(),
        None => format!(
            "[{}]",
            Vec::from_iter(hits.records.iter().map(Hit::row_json)).join(",")
        ),
    }
}

/// Prints the notes of a query. Released scripts know their kind as `query`, so the exact kind is in `detail`.
pub(crate) fn remark_notes(notes: &[Note], json: bool) {
    for own in notes {
        if json {
            let fields = json!({ "kind": "query", "message": own.message, "hint": HINT, "path": own.path.as_str(), "detail": own.kind.name() });
            note(&json!({ "note": fields }).to_string());
        } else {
            remark("query", &own.message, HINT, false);
        }
    }
}

pub(crate) fn refused(error: dhlrs::Error) -> Failure {
    match error.refusal() {
        Some(dhlrs::RefusalKind::Invalid) | None => Failure::from(error).hint(HINT),
        Some(_) => error.into(),
    }
}
