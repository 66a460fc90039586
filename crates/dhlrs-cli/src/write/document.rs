//! `set --type json` and `append --type json`.

use dhlrs::builders::WriteBuilder;
use dhlrs::{RefusalKind, Revision, StoreHandle};
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_json::document::Document;
use dhlrs_path::Path;

use crate::client::Client;
use crate::command::{AppendArgs, Condition, SetArgs};
use crate::error::{Failure, FailureKind};
use crate::values::target::PathTarget;

pub(crate) fn parse(text: &str) -> Result<Document, Failure> {
    Document::parse(text).map_err(|cause| {
        Failure::new(FailureKind::BadValue, cause.to_string()).hint(
            "write JSON in single quotes, or read a file: dhlrs set ADDRESS - --type json < FILE",
        )
    })
}

pub(crate) async fn set(
    client: &Client,
    target: &PathTarget,
    text: &str,
    args: &SetArgs,
) -> Result<Revision, Failure> {
    let store = client.store(&target.store);
    let documents = store.documents(client.timeout());
    let mut edits = documents
        .plan()
        .set(&target.path, &parse(text)?, false)
        .await?;
    let write = |edits| with_options(&store, &target.path, edits, args).timeout(client.timeout());
    match write(edits.clone()).await {
        Err(cause) if cause.refusal() == Some(RefusalKind::TooLarge) && args.parts => {
            let parts = dhlrs_json::document::split(&mut edits).map_err(dhlrs::Error::from)?;
            Ok(documents
                .fill(
                    &target.path,
                    parts,
                    write(edits).await?.revision,
                    args.reason.as_deref(),
                )
                .await?)
        }
        Err(cause) if cause.refusal() == Some(RefusalKind::TooLarge) => Err(Failure::from(cause)
            .hint("--parts writes a large document in several transactions; one value has at most 256 KiB")),
        written => Ok(written?.revision),
    }
}

/// Returns the path of the new child too.
pub(crate) async fn append(
    client: &Client,
    target: &PathTarget,
    text: &str,
    args: &AppendArgs,
) -> Result<(Path<'static>, Revision), Failure> {
    let store = client.store(&target.store);
    let edits = store
        .documents(client.timeout())
        .plan()
        .append(&target.path, &parse(text)?)
        .await?;
    let path = edits
        .last()
        .map(|last| last.edit.path().clone())
        .unwrap_or_default();
    let mut write = args
        .reason
        .iter()
        .fold(store.transaction(edits), WriteBuilder::reason);
    if let Some(ttl) = args.ttl {
        write = write.expire(&path, ttl);
    }
    if let Some(holder) = &args.locked.if_locked {
        write = write.if_locked(holder);
    }
    Ok((path, write.timeout(client.timeout()).await?.revision))
}

fn with_options(
    store: &StoreHandle,
    path: &Path<'static>,
    mut edits: Vec<GuardedEdit>,
    args: &SetArgs,
) -> WriteBuilder {
    let mut incarnation = None;
    if let Some(GuardedEdit {
        edit: Edit::Set {
            position,
            overwrite,
            ..
        },
        precondition,
    }) = edits.first_mut()
    {
        (*position, *overwrite) = (args.position.clone(), args.overwrite);
        *precondition = match args.condition() {
            Some(Condition::Missing) => Some(Precondition::Missing),
            Some(Condition::Present) => Some(Precondition::Present),
            Some(Condition::Revision(revision)) => {
                incarnation = revision.incarnation;
                Some(Precondition::Revision(revision.number))
            }
            Some(Condition::NoBranch) | None => None,
        };
    }
    let mut write = args.reason.iter().fold(
        store.transaction(edits).incarnation(incarnation),
        WriteBuilder::reason,
    );
    if let Some(revision) = args.unchanged.if_unchanged_since {
        write = write.guard(path, revision);
    }
    if let Some(ttl) = args.time_to_live() {
        write = write.with_ttl(path, Some(ttl));
    }
    if let Some(holder) = &args.locked.if_locked {
        write = write.if_locked(holder);
    }
    if args.confirm { write.confirm() } else { write }
}
