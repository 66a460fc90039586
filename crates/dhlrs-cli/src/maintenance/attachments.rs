//! `attachments`: lists the attached files that a replica lacks, or deletes unreferenced files.

use dhlrs::BlobId;
use serde_json::json;

use crate::client::{Client, patience};
use crate::command::{AttachmentsAction, AttachmentsArgs};
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::output::notes::note;
use crate::render::counted;

pub(crate) async fn attachments(
    client: &Client,
    args: &AttachmentsArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    match args.action {
        AttachmentsAction::Prune => prune(client, args, json, out).await,
        AttachmentsAction::Missing => list_missing(client, args, json, out).await,
    }
}

async fn list_missing(
    client: &Client,
    args: &AttachmentsArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    let missing = store
        .missing_attachments(dhlrs_path::Path::ROOT)
        .timeout(client.timeout())
        .await?;
    for (path, BlobId { hash, size_bytes }) in &missing {
        out.line(&match json {
            true => json!({ "path": path.as_str(), "blob": hash.to_string(), "size": size_bytes })
                .to_string(),
            false => format!("{path}\t{hash}\t{size_bytes}"),
        })?;
    }
    out.flush()?;
    if !json {
        let files = counted(missing.len() as u64, "attachment");
        note(&format!("{} lacks {files}", store.address()));
    }
    Ok(Exit::Done)
}

async fn prune(
    client: &Client,
    args: &AttachmentsArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    let mut prune = store.prune_attachments().timeout(patience(client));
    if args.dry_run {
        prune = prune.dry_run();
    }
    let pruned = prune.await?;
    if json {
        let listed = pruned.listed.iter();
        let listed = listed.map(|id| json!({ "blob": id.hash.to_string(), "size": id.size_bytes }));
        let told = json!({
            "address": store.address().to_string(),
            "dry_run": args.dry_run,
            "files": pruned.blobs,
            "bytes": pruned.bytes,
            "listed": listed.collect::<Vec<_>>(),
        });
        out.line(&told.to_string())?;
        return Ok(Exit::Done);
    }
    for id in &pruned.listed {
        out.line(&format!("{}\t{}", id.hash, id.size_bytes))?;
    }
    out.flush()?;
    let done = match args.dry_run {
        true => "would delete",
        false => "deleted",
    };
    let unlisted = match pruned.blobs.saturating_sub(pruned.listed.len() as u64) {
        0 => String::new(),
        more => format!(" ({more} not listed)"),
    };
    let (files, bytes) = (counted(pruned.blobs, "file"), counted(pruned.bytes, "byte"));
    note(&format!("{done} {files}{unlisted}, {bytes}"));
    Ok(Exit::Done)
}
