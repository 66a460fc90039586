//! `feeds`, `log`, `drafts` and `emit`.

use dhlrs_bag::Value;
use dhlrs_json::attributed_event_json;
use dhlrs_path::Path;
use dhlrs_wire::{Attribution, EventVerdict, RefusalCause, views};
use tokio::io::AsyncReadExt;

use crate::client::Client;
use crate::command::{DraftsAction, DraftsArgs, EmitArgs, FeedsArgs, LogArgs};
use crate::error::refusal::history_failure;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{note, remark};
use crate::render::{
    Names, applied_json, applied_text, attribution_suffix, counted, draft_json, draft_line,
    event_line, feeds_json, feeds_text, replica_text, written,
};
use crate::replicated::merging::remark_lacking_conflicts;
use crate::replicated::names::learn;

/// The maximum size of an event payload read from stdin. Every node would refuse a larger payload.
const PAYLOAD_BYTES_MAX: u64 = 1024 * 1024;

/// Validates the arguments before connecting to a node.
pub(crate) fn check_drafts(args: &DraftsArgs) -> Result<(), Failure> {
    if args.newer && args.action != DraftsAction::Apply {
        return Err(
            Failure::new(FailureKind::Usage, "--newer applies only to `drafts apply`")
                .hint("omit the option, or write: dhlrs drafts apply --newer '//STORE'"),
        );
    }
    Ok(())
}

/// Validates the arguments before connecting to a node.
pub(crate) fn check_emit(args: &EmitArgs) -> Result<(), Failure> {
    match args.payload.as_str() {
        "-" => Ok(()),
        text => check_json(text),
    }
}

fn check_json(text: &str) -> Result<(), Failure> {
    let parsed: Result<serde_json::Value, _> = serde_json::from_str(text);
    parsed.map(drop).map_err(|cause| {
        Failure::new(FailureKind::BadValue, format!("not JSON: {cause}"))
            .hint("write JSON in single quotes: '{\"coins\":3}', or '\"a text\"'")
            .caused_by(cause)
    })
}

pub(crate) async fn feeds(
    client: &Client,
    args: &FeedsArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let feeds = client.store(&args.store.target).feeds();
    let status = feeds.timeout(client.timeout()).await?;
    let mut names = Names::default();
    for peer in &status.peers {
        names.insert(peer.key, peer.node.clone());
    }
    if let Some(own) = &status.own {
        let target = args.store.target.at(client.via());
        names.insert(own.author, target.node().clone());
    }
    let roster = client.store(&args.store.target).roster();
    let roster = roster.timeout(client.timeout()).await?;
    // Skip the name lookup for `--json`: scripts poll this command, and should not be delayed.
    if !json {
        let authors = status.rows.iter().map(|row| row.feed.author);
        let authors = authors.chain(roster.iter().map(|row| row.key));
        learn(client, &mut names, authors).await;
    }
    let address = args.store.target.at(client.via());
    let here = dhlrs::NodeHandle::from(client.node());
    let roots = here.other_roots(address.store(), &status).await;
    let unconfirmed = unconfirmed(client, args).await?;
    if json {
        let object = feeds_json(&status, &names, &roots);
        let events = serde_json::json!(unconfirmed.map(|(events, _)| events));
        let fields = object.strip_suffix('}').unwrap_or(&object);
        let copies = dhlrs_json::roster_value(&roster, &names);
        out.line(&format!(
            r#"{fields},"copies":{copies},"unconfirmed":{events}}}"#
        ))?;
        return Ok(Exit::Done);
    }
    out.line(&feeds_text(&status, args.all, &names, &roots))?;
    for row in &roster {
        out.line(&format!("copy     {}", replica_text(row, &names)))?;
    }
    // Print the number of unsent events only if there is no peer, because each peer's line already includes that
    // number.
    if let Some((events, is_known)) =
        unconfirmed.filter(|_| !status.peers.iter().any(|peer| peer.is_known))
    {
        let doubt = match events > 0 && !is_known {
            true => " (no peer has confirmed any since this node started)",
            false => "",
        };
        let events = counted(events, "own change");
        out.line(&format!(
            "offline  {events} that no other copy is known to have{doubt}"
        ))?;
    }
    Ok(Exit::Done)
}

/// Returns the number of local events that no peer has acknowledged, and whether any acknowledgement has arrived since
/// the node started. Returns `None` if the node is too old to report the number.
async fn unconfirmed(client: &Client, args: &FeedsArgs) -> Result<Option<(u64, bool)>, Failure> {
    let read = client.store(&args.store.target).read(Path::ROOT);
    let rows = match read
        .reduced_by(views::UNCONFIRMED)
        .timeout(client.timeout())
        .await
    {
        Ok(rows) => rows.collect().await?,
        Err(cause) if cause.refusal_cause() == Some(RefusalCause::NoReducer) => return Ok(None),
        Err(cause) => return Err(cause.into()),
    };
    Ok(rows.last().and_then(|row| match row.value {
        Some(Value::Int(events)) => {
            let is_known = row.attributes.get(views::KNOWN) == Some(&Value::Bool(true));
            Some((events.unsigned_abs(), is_known))
        }
        _ => None,
    }))
}

const KEEP_HISTORY_HINT: &str =
    "a node with `serve --keep-history 30d` keeps the compacted events of 30 days";

pub(crate) async fn log(
    client: &Client,
    args: &LogArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let store = client.store(&args.target.store);
    let mut history = store
        .history(args.target.path.clone())
        .timeout(client.timeout());
    if let Some(limit) = args.limit {
        history = history.limit(usize::try_from(limit).unwrap_or(usize::MAX));
    }
    if let Some(before) = args.before {
        history = history.before(before);
    }
    if args.siblings {
        history = history.siblings();
    }
    let listing = history.listing().await.map_err(history_failure)?;
    let cut_time = listing.cut_time();
    let rows = listing.rows;
    if rows.is_empty() && args.siblings {
        let message = format!("{address}: no value was written to it");
        return Err(Failure::new(FailureKind::Missing, message).hint(
            "--siblings needs the address of a single value, or of an attribute: '//STORE/PATH?NAME'",
        ));
    }
    if rows.is_empty() {
        let (why, hint) = match cut_time.is_some() {
            true => (
                "no event has referred to it since history was compacted",
                KEEP_HISTORY_HINT,
            ),
            false => (
                "no event refers to it",
                "`dhlrs log '//STORE'` shows the whole history of the store",
            ),
        };
        let failure = Failure::new(FailureKind::Missing, format!("{address}: {why}"));
        return Err(failure.hint(hint));
    }
    let mut names = Names::default();
    let mut attributions = vec![Attribution::default(); rows.len()];
    // Omit node names from piped text output by default, because scripts that parse it expect a bare key.
    if args.names || json || out.is_terminal() {
        let authors = rows.iter().map(|row| row.dot.feed.author);
        learn(client, &mut names, authors).await;
        attributions = store.attributions(&rows).timeout(client.timeout()).await?;
    }
    for (row, attribution) in rows.iter().zip(&attributions) {
        let suffix = attribution_suffix(attribution);
        out.line(&match row.verdict {
            _ if json => attributed_event_json(row, &names, attribution),
            // The event had no effect, for example because it is a move that would have created a cycle.
            EventVerdict::Void => format!("{} (without effect){suffix}", event_line(row, &names)),
            _ => event_line(row, &names) + &suffix,
        })?;
    }
    match cut_time {
        Some(time) if args.siblings => remark_lacking_conflicts(&time, json),
        Some(time) => {
            let message = format!(
                "events up to {time} may be missing: this replica has compacted them, or never had them"
            );
            remark("incomplete", &message, KEEP_HISTORY_HINT, json);
        }
        None => {}
    }
    Ok(Exit::Done)
}

pub(crate) async fn drafts(
    client: &Client,
    args: &DraftsArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    match args.action {
        DraftsAction::List => {
            for draft in store.drafts().timeout(client.timeout()).await? {
                out.line(&if json {
                    draft_json(&draft)
                } else {
                    draft_line(&draft)
                })?;
            }
            Ok(Exit::Done)
        }
        DraftsAction::Apply => {
            let mut apply = store.apply_drafts().timeout(client.timeout());
            if args.newer {
                apply = apply.newer();
            }
            let applied = apply.await?;
            out.line(&if json {
                applied_json(&applied)
            } else {
                applied_text(&applied)
            })?;
            for refusal in applied.first_left_out.iter().filter(|_| !json) {
                note(&format!("left out: {refusal}"));
            }
            Ok(match applied.left_out {
                0 => Exit::Done,
                _ => Exit::Missing,
            })
        }
        DraftsAction::Drop => {
            let dropped = store.drop_drafts().timeout(client.timeout()).await?;
            out.line(&if json {
                format!(r#"{{"dropped":{dropped}}}"#)
            } else {
                dropped.to_string()
            })?;
            Ok(Exit::Done)
        }
    }
}

pub(crate) async fn emit(
    client: &Client,
    args: EmitArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let payload = match args.payload.as_str() {
        "-" => stdin().await?,
        _ => args.payload,
    };
    check_json(&payload)?;
    let store = client.store(&args.target);
    let emit = store.emit(&args.kind, payload.trim());
    let done = emit.timeout(client.timeout()).await?;
    out.line(&written(&store.address().to_string(), done.revision, json))?;
    Ok(Exit::Done)
}

async fn stdin() -> Result<String, Failure> {
    let mut text = String::new();
    tokio::io::stdin()
        .take(PAYLOAD_BYTES_MAX + 1)
        .read_to_string(&mut text)
        .await
        .map_err(|cause| {
            Failure::new(
                FailureKind::File,
                format!("standard input cannot be read: {cause}"),
            )
            .hint("give the JSON on the command line, or from a file: dhlrs emit '//STORE' KIND - < FILE")
            .caused_by(cause)
        })?;
    Ok(text)
}
