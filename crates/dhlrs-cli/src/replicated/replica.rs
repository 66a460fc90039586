//! `feeds`, `drafts` and `emit`.

use dhlrs_bag::Value;
use dhlrs_path::Path;
use dhlrs_wire::views;

use crate::client::Client;
use crate::client::names::learn;
use crate::command::{DraftsAction, DraftsArgs, EmitArgs, FeedsArgs};
use crate::error::refusal::unexpected_reply;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::note;
use crate::render::{
    Names, applied_json, applied_text, counted, draft_json, draft_line, feeds_json, feeds_text,
    replica_text, written,
};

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
    let (events, is_known) = unconfirmed(client, args).await?;
    if json {
        let object = feeds_json(&status, &names, &roots);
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
    if !status.peers.iter().any(|peer| peer.is_known) {
        let doubt = match events > 0 && !is_known {
            true => " (no peer has confirmed any since this node started)",
            false => "",
        };
        let events = counted(events, "own change");
        out.line(&format!(
            "offline  {events} that no other replica is known to have{doubt}"
        ))?;
    }
    Ok(Exit::Done)
}

/// Returns the number of local events that no peer has acknowledged, and whether any acknowledgement has arrived since
/// the node started.
async fn unconfirmed(client: &Client, args: &FeedsArgs) -> Result<(u64, bool), Failure> {
    let read = client.store(&args.store.target).read(Path::ROOT);
    let read = read
        .reduced_by(views::UNCONFIRMED)
        .timeout(client.timeout());
    let rows = read.await?.collect().await?;
    let row = rows.last().ok_or_else(unexpected_reply)?;
    let Some(Value::Int(events)) = row.value else {
        return Err(unexpected_reply());
    };
    let is_known = row.attributes.get(views::KNOWN) == Some(&Value::Bool(true));
    Ok((events.unsigned_abs(), is_known))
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
        "-" => crate::write::set::stdin(None, true).await?,
        _ => args.payload,
    };
    check_json(&payload)?;
    let store = client.store(&args.target);
    let emit = store.emit(&args.kind, payload.trim());
    let done = emit.timeout(client.timeout()).await?;
    out.line(&written(&store.address().to_string(), done.revision, json))?;
    Ok(Exit::Done)
}
