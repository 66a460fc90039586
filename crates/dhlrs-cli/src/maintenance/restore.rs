//! `restore`: point-in-time recovery of one branch.

use dhlrs::files::{BranchChange, Restore, RestoreReport};
use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::{ChangeKind, Meta, Timestamp};
use dhlrs_path::Path;
use serde_json::{Value, json};

use crate::client::Client;
use crate::command::RestoreArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::render::{counted, planned_line, remark_note};
use crate::values::target::PathTarget;

pub(crate) async fn restore(
    client: &Client,
    args: RestoreArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target.store);
    let mut address = client.address(&args.target);
    let restore = match &args.from {
        Some(dir) => Restore::new(&store, address.path(), dir),
        None => Restore::from_history(&store, address.path()),
    };
    let mut restore = restore
        .timeout(client.timeout())
        .on_note(move |note| remark_note(note, json));
    if args.dry_run {
        restore = restore.dry_run();
    }
    if let Some(at) = args.at {
        restore = restore.at(at);
    }
    if let Some(to) = &args.to {
        address = client.address(&destination(to, &args.target)?);
        restore = restore.to(address.path());
    }
    if args.react {
        restore = restore.react();
    }
    let report = restore.run().await?;
    remark_rules(&report.rules, args.react, json);
    if address.path() != &args.target.path {
        remark_copy(&report, address.path(), json);
    }
    let from_time = report.from_time.map(|time| time.to_string());
    let from = match &from_time {
        Some(time) => format!("{} of {time}", report.from.number),
        None => report.from.number.to_string(),
    };
    if let Some(changes) = &report.planned {
        for change in changes {
            out.line(&planned_line(change, json))?;
        }
        out.flush()?;
        let message = format!(
            "restoring revision {from} would make {}, and set or remove {}",
            counted(changes.len() as u64, "change"),
            counted(report.deadlines, "deadline")
        );
        remark("dry_run", &message, "nothing was written", json);
        remark_last_changes(&report.last_changes, json);
        return Ok(Exit::Done);
    }
    let edits = report.edits + report.deadlines;
    let RestoreReport {
        inserted,
        removed,
        revision,
        ..
    } = report;
    out.line(&match (json, edits == 0) {
        (true, _) => json!({
            "address": address.to_string(),
            "from_revision": report.from.number,
            "from_time": from_time,
            "edits": edits,
            "inserted": inserted,
            "removed": removed,
            "rules": report.rules,
            "last_changes": Vec::from_iter(report.last_changes.iter().map(change_json)),
            "revision": revision.number,
            "incarnation": revision.incarnation.to_string(),
        })
        .to_string(),
        (false, true) => format!("no difference from revision {from}; --at names an earlier state"),
        (false, false) => format!(
            "restored from revision {from} by {}: {} inserted, {removed} removed, revision {}",
            counted(edits, "edit"),
            counted(inserted, "node"),
            revision.number
        ),
    })?;
    out.flush()?;
    remark_last_changes(&report.last_changes, json);
    Ok(Exit::Done)
}

/// Parses `--to`: a path, or an address in the same store as the branch.
fn destination(text: &str, branch: &PathTarget) -> Result<PathTarget, Failure> {
    let wrong = |why: String| {
        Failure::new(FailureKind::Usage, format!("--to {text}: {why}"))
            .hint("specify a path in the same store as the branch, as in --to old_orders")
    };
    let to = match text.contains('/') {
        true => text.parse()?,
        false => PathTarget {
            store: branch.store.clone(),
            path: Path::parse(text)
                .map_err(|cause| wrong(cause.to_string()))?
                .into_owned(),
        },
    };
    if to.store != branch.store {
        return Err(wrong("the target is in another store".to_owned()));
    }
    if to.path.query().is_some() {
        return Err(wrong("an attribute cannot hold a branch".to_owned()));
    }
    if to.path != branch.path && branch.path.starts_with(&to.path) {
        return Err(wrong(
            "the restore would replace the bag that contains the branch".to_owned(),
        ));
    }
    Ok(to)
}

/// Prints the notes for a restore with `--to`.
fn remark_copy(report: &RestoreReport, to: &Path<'_>, json: bool) {
    if report.has_replaced {
        let hint = match report.planned {
            Some(_) => "specify a new path to keep the existing content",
            None => "to recover the former content, restore that path with --at",
        };
        remark(
            "replaced",
            &format!("--to replaces the former content of {to}"),
            hint,
            json,
        );
    }
    if report.edits > 0 {
        remark(
            "restored_elsewhere",
            &format!(
                "if you later move or copy records back from {to}, rules will react as they do to any other write"
            ),
            "to bring a record back without triggering rules, restore it at its original path, without --to",
            json,
        );
    }
}

fn remark_rules(rules: &[String], reacts: bool, json: bool) {
    if rules.is_empty() {
        return;
    }
    let (kind, effect, hint) = match reacts {
        true => (
            "rules_react",
            "react to restored matches",
            "without --react, the rules do not react to them",
        ),
        false => (
            "rules_skipped",
            "treat restored matches as already handled",
            "that includes matches whose `after` had not ended, but not matches that begin later; a restore with --react \
             lets the rules react",
        ),
    };
    remark(
        kind,
        &format!("these rules {effect}: {}", rules.join(", ")),
        hint,
        json,
    );
}

fn remark_last_changes(changes: &[BranchChange], json: bool) {
    let Some(last) = changes.first() else { return };
    let texts = Vec::from_iter(changes.iter().map(change_text));
    let message = format!("the last changes of the branch: {}", texts.join("; "));
    let (suspect, name) = match changes
        .iter()
        .find(|change| change.kind == ChangeKind::Remove)
    {
        Some(removal) => (removal, format!("the removal of {}", removal.path)),
        None => (last, "the last one".to_owned()),
    };
    let mut hint = format!(
        "--at {} is the state before {name}",
        suspect.meta.revision.saturating_sub(1)
    );
    if suspect.meta.revision != last.meta.revision {
        hint.push_str("; restoring it also undoes the later changes, as --dry-run shows");
    }
    remark("last_changes", &message, &hint, json);
}

fn change_text(change: &BranchChange) -> String {
    let further = (change.further > 0).then(|| format!(" and {} more", change.further));
    let time = time_of(&change.meta).map(|time| format!(" at {time}"));
    let reason = change
        .meta
        .reason
        .as_ref()
        .map(|reason| format!(" ({})", text_to_json(reason)));
    format!(
        "revision {}{}{}: {} {}{}",
        change.meta.revision,
        time.unwrap_or_default(),
        reason.unwrap_or_default(),
        change.kind,
        change.path,
        further.unwrap_or_default()
    )
}

fn change_json(change: &BranchChange) -> Value {
    json!({
        "revision": change.meta.revision,
        "time": time_of(&change.meta),
        "reason": change.meta.reason.as_deref(),
        "kind": change.kind.to_string(),
        "path": change.path.to_string(),
        "further": change.further,
    })
}

fn time_of(change: &Meta) -> Option<String> {
    let (wall_ms, _) = change.stamp?;
    Some(Timestamp::from_ms(wall_ms).to_string())
}
