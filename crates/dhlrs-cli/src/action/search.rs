//! `query` with options, and `rm --where`.

use dhlrs::builders::SearchBuilder;
use dhlrs::{Hit, Hits};
use dhlrs_wire::SEARCH_RECORDS_MAX;
use serde_json::json;

use crate::client::Client;
use crate::command::{ChoiceArgs, QueryArgs, RemoveArgs};
use crate::output::Output;
use crate::program::remark;
use crate::render::counted;
use crate::{Exit, Failure, FailureKind, PatternTarget, WatchTarget};

const HINT: &str = "`dhlrs query --help` has examples";

pub(super) async fn query(
    client: &Client,
    args: &QueryArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (target, args) = (&args.target, &args.search);
    let mut search = args.cursor.iter().fold(
        chosen(client, target, &args.choice).fields(&args.fields),
        SearchBuilder::after,
    );
    if args.count {
        search = search.counted().limit(0);
    }
    if args.follow {
        return follow(search, args.choice.limit.is_some(), json, out).await;
    }
    if args.count {
        let hits = search.await.map_err(refused)?;
        out.line(&result_line(&hits, json))?;
        remark_notes(&hits.notes, json);
        return Ok(Exit::Done);
    }
    let line = |hit: &Hit| {
        if json {
            hit.row_json()
        } else {
            format!("{}\t{}", hit.path, hit.to_json())
        }
    };
    if let Some(cursor) = print_pages(search, args.choice.limit, line, json, out).await? {
        out.flush()?;
        remark(
            "more",
            "further records match",
            &format!("--cursor {cursor}"),
            json,
        );
    }
    Ok(Exit::Done)
}

/// A pattern without `--where` may be a slip, and a path has no matches.
pub(super) fn check_removal(args: &RemoveArgs) -> Result<(), Failure> {
    let has_revision = args
        .unchanged
        .if_rev
        .or(args.unchanged.if_unchanged_since)
        .is_some();
    let (kind, message, hint) = match args.target {
        WatchTarget::Pattern(_) if args.choice.filters.is_empty() => (
            FailureKind::BadAddress,
            "rm takes a pattern only with --where",
            "--where true removes all matches; write a star that belongs to a label as \\*",
        ),
        WatchTarget::Pattern(_) if has_revision || args.locked.if_locked.is_some() => (
            FailureKind::Usage,
            "--where takes no revision and no lock",
            "leave it out: each match is removed only if it is unchanged",
        ),
        WatchTarget::Path(_) if args.choice != ChoiceArgs::default() => (
            FailureKind::Usage,
            "these options choose among the matches of a pattern",
            "the records in a bag are '//main/orders.*'",
        ),
        _ => return Ok(()),
    };
    Err(Failure::new(kind, message).hint(hint))
}

pub(super) async fn remove(
    client: &Client,
    target: &PatternTarget,
    args: &RemoveArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let search = chosen(client, target, &args.choice);
    if args.dry_run {
        let line = |hit: &Hit| {
            if json {
                json!({ "path": hit.path.as_str() }).to_string()
            } else {
                hit.path.to_string()
            }
        };
        return print_pages(search.shallow(), args.choice.limit, line, json, out)
            .await
            .map(|_| Exit::Done);
    }
    let removed = search.remove().await.map_err(refused)?;
    out.line(&match json {
        true => json!({ "removed": removed.records, "changed": removed.changed }).to_string(),
        false => format!("removed {}", counted(removed.records, "record")),
    })?;
    remark_notes(&removed.notes, json);
    if removed.changed > 0 {
        remark(
            "changed",
            &format!(
                "{} had changed meanwhile",
                counted(removed.changed, "record")
            ),
            "run the command again to judge them anew",
            json,
        );
    }
    Ok(Exit::Done)
}

fn chosen(client: &Client, target: &PatternTarget, choice: &ChoiceArgs) -> SearchBuilder {
    let mut search = client
        .store(&target.store)
        .search(&target.pattern)
        .timeout(client.timeout());
    search = choice
        .filters
        .iter()
        .fold(search, |search, text| search.filter(text));
    search = choice
        .sort
        .iter()
        .fold(search, |search, text| search.sort(text));
    search = choice
        .arguments
        .iter()
        .fold(search, |search, (name, value)| {
            search.argument(name, value.clone())
        });
    search = choice.limit.into_iter().fold(search, SearchBuilder::limit);
    if choice.desc {
        search.descending()
    } else {
        search
    }
}

/// Returns the cursor behind the last printed record.
async fn print_pages(
    mut search: SearchBuilder,
    limit: Option<usize>,
    line: impl Fn(&Hit) -> String,
    json: bool,
    out: &mut Output,
) -> Result<Option<String>, Failure> {
    let mut left = limit.unwrap_or(usize::MAX);
    loop {
        let hits = search
            .clone()
            .limit(left.min(SEARCH_RECORDS_MAX))
            .await
            .map_err(refused)?;
        hits.records
            .iter()
            .try_for_each(|hit| out.line(&line(hit)))?;
        left = left.saturating_sub(hits.records.len());
        match hits.after {
            Some(cursor) if left > 0 => search = search.after(cursor),
            after => {
                remark_notes(&hits.notes, json);
                return Ok(after);
            }
        }
    }
}

async fn follow(
    search: SearchBuilder,
    has_limit: bool,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let mut results = search.follow().await.map_err(refused)?;
    let mut told = Vec::new();
    while let Some(result) = results.next().await {
        let notes = match result {
            Ok(mut hits) => {
                out.line(&result_line(&hits, json))?;
                out.flush()?;
                hits.notes.extend(
                    hits.after
                        .filter(|_| !has_limit)
                        .map(|_| "further records match; --limit shows up to 10000".to_owned()),
                );
                hits.notes
            }
            Err(error) => vec![format!("trying again: {error}")],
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

fn remark_notes(notes: &[String], json: bool) {
    notes
        .iter()
        .for_each(|note| remark("query", note, HINT, json));
}

fn refused(error: dhlrs::Error) -> Failure {
    match error.refusal() {
        Some(dhlrs::RefusalKind::Invalid) | None => Failure::from(error).hint(HINT),
        Some(_) => error.into(),
    }
}
