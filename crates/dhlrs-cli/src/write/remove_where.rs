//! `rm --where`: removes the records that match a filter.

use dhlrs::Hit;
use serde_json::json;

use crate::client::Client;
use crate::command::{ChoiceArgs, RemoveArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::read::search::{print_all, refused, remark_notes, with_choice};
use crate::render::counted;
use crate::values::target::{PatternTarget, WatchTarget};

/// Requires a pattern and `--where` to be used together. A pattern without `--where` may be a typo, and a plain path
/// has nothing to filter.
pub(crate) fn check_removal(args: &RemoveArgs) -> Result<(), Failure> {
    let has_revision = args
        .unchanged
        .if_rev
        .or(args.unchanged.if_unchanged_since)
        .is_some();
    let (kind, message, hint) = match args.target {
        WatchTarget::Pattern(_) if args.choice.filters.is_empty() => (
            FailureKind::BadAddress,
            "rm accepts a pattern only with --where",
            "--where true removes all matches; write a star that belongs to a label as \\*",
        ),
        WatchTarget::Pattern(_) if has_revision || args.locked.if_locked.is_some() => (
            FailureKind::Usage,
            "--where cannot be combined with a revision or lock precondition",
            "omit the precondition: each match is removed only if it is unchanged",
        ),
        WatchTarget::Path(_) if args.choice != ChoiceArgs::default() => (
            FailureKind::Usage,
            "these options require a pattern, because they filter its matches",
            "to match the records in a bag, write '//main/orders.*'",
        ),
        _ => return Ok(()),
    };
    Err(Failure::new(kind, message).hint(hint))
}

pub(crate) async fn remove(
    client: &Client,
    target: &PatternTarget,
    args: &RemoveArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let search = client.store(&target.store).search(&target.pattern);
    let search = with_choice(client, search, &args.choice);
    if args.dry_run {
        let line = |hit: &Hit| {
            if json {
                json!({ "path": hit.path.as_str() }).to_string()
            } else {
                hit.path.to_string()
            }
        };
        return print_all(
            search.for_removal().await.map_err(refused)?,
            line,
            json,
            out,
        )
        .await
        .map(|_| Exit::Done);
    }
    let removed = search
        .remove_with_reason(args.reason.as_deref())
        .await
        .map_err(refused)?;
    out.line(&match json {
        true => json!({ "removed": removed.records, "changed": removed.changed }).to_string(),
        false => format!("removed {}", counted(removed.records, "record")),
    })?;
    remark_notes(&removed.note_details, json);
    if removed.changed > 0 {
        remark(
            "changed",
            &format!(
                "{} had changed meanwhile",
                counted(removed.changed, "record")
            ),
            "run the command again to re-evaluate the changed records",
            json,
        );
    }
    Ok(Exit::Done)
}
