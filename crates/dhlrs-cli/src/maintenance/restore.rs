//! `restore`: puts an earlier state of one branch back.

use dhlrs::files::{Restore, RestoreReport};
use serde_json::json;

use crate::client::Client;
use crate::command::RestoreArgs;
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::output::notes::remark;
use crate::render::{counted, planned_line, remark_note};

pub(crate) async fn restore(
    client: &Client,
    args: RestoreArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target.store);
    let address = client.address(&args.target);
    let mut restore = Restore::new(&store, address.path(), args.from)
        .timeout(client.timeout())
        .on_note(move |note| remark_note(note, json));
    if args.dry_run {
        restore = restore.dry_run();
    }
    if let Some(at) = args.at {
        restore = restore.at(at);
    }
    let report = restore.run().await?;
    let from = report.from.number;
    if let Some(changes) = &report.planned {
        for change in changes {
            out.line(&planned_line(change, json))?;
        }
        out.flush()?;
        let message = format!(
            "restoring revision {from} would make {}, and set or end {}",
            counted(changes.len() as u64, "change"),
            counted(report.deadlines, "deadline")
        );
        remark("dry_run", &message, "nothing was written", json);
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
            "from_revision": from,
            "edits": edits,
            "inserted": inserted,
            "removed": removed,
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
    Ok(Exit::Done)
}
