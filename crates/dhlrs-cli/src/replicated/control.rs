//! `grant`, `revoke`, `evict` and `control`: write access to stores that have a root key.

use dhlrs::{PublicKey, builders::DecideBuilder, feed::Capability};

use super::author::{Among, key_of, note_reading};
use crate::client::Client;
use crate::command::{AuthorArgs, ControlAction, ControlArgs, GrantArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::render::{control_json, control_text};

/// Validates the arguments before connecting to a node.
pub(crate) fn check(args: &ControlArgs) -> Result<(), Failure> {
    if (args.alone || args.yes) && args.action != ControlAction::Adopt {
        return Err(Failure::new(
            FailureKind::Usage,
            format!(
                "--{} applies only to `control adopt`",
                if args.alone { "alone" } else { "yes" }
            ),
        )
        .hint("omit the option, or write: dhlrs control adopt --alone '//STORE'"));
    }
    Ok(())
}

pub(crate) async fn grant(
    client: &Client,
    args: GrantArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let all = Capability::default();
    let capability = Capability {
        prefix: args.prefix.0,
        operations: args.ops.unwrap_or(all.operations),
        depth_max: args.depth.unwrap_or(all.depth_max),
        feed_bytes_max: args.bytes,
    };
    let author = key_of(client, &args.target, &args.author, Among::Listed).await?;
    let grant = client.store(&args.target).grant(author, capability);
    decide(client, grant, &author, json, out).await
}

pub(crate) async fn revoke(
    client: &Client,
    args: &AuthorArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let author = key_of(client, &args.target, &args.author, Among::ListedOrRemoved).await?;
    let revoke = client.store(&args.target).revoke(author);
    let exit = decide(client, revoke, &author, json, out).await?;
    note_reading(client, &args.target, author, json).await;
    Ok(exit)
}

pub(crate) async fn evict(
    client: &Client,
    args: &AuthorArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let author = key_of(client, &args.target, &args.author, Among::ListedOrRemoved).await?;
    let evict = client.store(&args.target).evict(author);
    decide(client, evict, &author, json, out).await
}

async fn decide(
    client: &Client,
    decision: DecideBuilder,
    author: &PublicKey,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    decision.timeout(client.timeout()).await?;
    if json {
        out.line(&format!(r#"{{"author":"{author}"}}"#))?;
    }
    Ok(Exit::Done)
}

pub(crate) async fn control(
    client: &Client,
    args: &ControlArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    if args.action == ControlAction::Adopt {
        super::adoption::adopt(client, args, json).await?;
    }
    let status = store.control().timeout(client.timeout()).await?;
    out.line(&match json {
        true => control_json(&status),
        false => control_text(&status),
    })?;
    Ok(Exit::Done)
}
