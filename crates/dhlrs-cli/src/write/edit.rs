//! `rm`, `mv` and `rename`.

use dhlrs::ErrorKind;
use dhlrs_path::Address;
use dhlrs_wire::RefusalKind;

use crate::arguments::misplaced::quoted;
use crate::client::{Client, patience};
use crate::command::{MoveArgs, RemoveArgs, RenameArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::values::target::{PathTarget, WatchTarget};
use crate::write::{outcome, remove_where};

pub(crate) async fn rm(
    client: &Client,
    args: RemoveArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let target = match &args.target {
        WatchTarget::Path(target) => target,
        WatchTarget::Pattern(target) => {
            return remove_where::remove(client, target, &args, json, out).await;
        }
    };
    let address = client.address(target);
    let mut remove = client
        .store(&target.store)
        .remove(target.path.clone())
        .timeout(client.timeout());
    if let Some(reason) = &args.reason {
        remove = remove.reason(reason);
    }
    if let Some(revision) = args.unchanged.if_rev {
        remove = remove.if_revision(revision);
    }
    if let Some(revision) = args.unchanged.if_unchanged_since {
        remove = remove.if_unchanged_since(revision);
    }
    if let Some(holder) = &args.locked.if_locked {
        remove = remove.if_locked(holder);
    }
    let done = remove.outcome().await?;
    outcome::print(&address.to_string(), &done, json, out)
}

pub(crate) async fn mv(
    client: &Client,
    args: MoveArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (from, to) = (client.address(&args.target), client.address(&args.to));
    if from.store() != to.store() {
        return to_other_store(client, args, json, out).await;
    }
    let mut moving = client
        .store(&args.target.store)
        .move_to(args.target.path.clone(), args.to.path.clone())
        .timeout(client.timeout());
    if let Some(position) = args.position {
        moving = moving.position(position);
    }
    if let Some(reason) = &args.reason {
        moving = moving.reason(reason);
    }
    if let Some(revision) = args.unchanged.if_rev {
        moving = moving.if_revision(revision);
    }
    if let Some(revision) = args.unchanged.if_unchanged_since {
        moving = moving.if_unchanged_since(revision);
    }
    let done = moving.outcome().await.map_err(|error| match error.kind() {
        ErrorKind::Refused(RefusalKind::Missing) => Failure::from(error).hint(
            "the bag node and its new parent bag must exist: `dhlrs set '//STORE/BAG' null` creates the parent, \
             and `dhlrs ls` lists the existing bag nodes",
        ),
        _ => Failure::from(error),
    })?;
    outcome::print(&to.to_string(), &done, json, out)
}

async fn to_other_store(
    client: &Client,
    args: MoveArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (from, to) = (client.address(&args.target), client.address(&args.to));
    if from.store().node() != to.store().node()
        || from.path() != to.path()
        || args.position.is_some()
    {
        return Err(Failure::new(
            FailureKind::Usage,
            format!("{from} cannot be moved to {to}: a move to another store keeps the node and the path, and has no position"),
        )
        .hint("move the bag node in two steps; for another node, export it, import it there, then remove the original"));
    }
    let mut moving = client
        .store(&args.target.store)
        .move_to_store(args.target.path, args.to.store.store.as_str())
        .timeout(patience(client));
    if let Some(reason) = args.reason {
        moving = moving.reason(reason);
    }
    if let Some(revision) = args.unchanged.if_rev.or(args.unchanged.if_unchanged_since) {
        moving = moving.if_unchanged_since(revision);
    }
    // The revision is that of the source.
    outcome::print(&from.to_string(), &moving.await?, json, out)
}

pub(crate) async fn rename(
    client: &Client,
    args: RenameArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let mut rename = client
        .store(&args.target.store)
        .rename(args.target.path.clone(), args.label.as_str())
        .timeout(client.timeout());
    if let Some(reason) = &args.reason {
        rename = rename.reason(reason);
    }
    if let Some(revision) = args.unchanged.if_rev {
        rename = rename.if_revision(revision);
    }
    if let Some(revision) = args.unchanged.if_unchanged_since {
        rename = rename.if_unchanged_since(revision);
    }
    let done = rename.outcome().await?;
    let now = renamed(&address, args.label.as_str());
    outcome::print(&now, &done, json, out)?;
    let label = args.label.as_str();
    let is_address = label.parse::<PathTarget>().is_ok_and(|target| {
        label.starts_with("//") || target.store.at(client.via()) == *address.store()
    });
    if is_address {
        let message = format!(
            "the new label is `{label}`, with its slashes, because rename takes a label, not an address"
        );
        let hint = format!(
            "to move the bag node there: dhlrs mv {} {}",
            quoted(&now),
            quoted(label)
        );
        remark("label", &message, &hint, json);
    }
    Ok(Exit::Done)
}

// Returns the bag node's address after the rename. A path with steps other than labels, such as `#0`, is returned
// unchanged.
fn renamed(address: &Address, label: &str) -> String {
    let path = address.path();
    let now = path
        .labels_only()
        .then(|| path.parent())
        .flatten()
        .and_then(|above| above.child(label).ok());
    match now {
        Some(now) => address.store().clone().at(now).to_string(),
        None => address.to_string(),
    }
}
