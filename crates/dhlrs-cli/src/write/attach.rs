//! `attach`: uploads a file to a bag node.

use std::path::Path;
use std::{fs, io};

use dhlrs::{Attachment, BlobId, Revision, StoreHandle};
use serde_json::json;
use tokio::fs::File;

use crate::client::{Client, patience};
use crate::command::AttachArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::progress::progress_bar;

/// Checks that the file is readable before connecting to a node.
pub(crate) fn check(args: &AttachArgs) -> Result<(), Failure> {
    let opened = fs::File::open(&args.file).and_then(|file| file.metadata());
    match opened {
        Ok(found) if found.is_file() => Ok(()),
        Ok(_) => {
            let failure =
                Failure::new(FailureKind::File, "not a regular file").at(args.file.display());
            Err(failure.hint("specify a file; save the output of a pipe to a file first"))
        }
        Err(cause) => Err(unreadable(&args.file, cause)),
    }
}

pub(crate) async fn attach(
    client: &Client,
    args: AttachArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let store = client.store(&args.target.store);
    let opened = File::open(&args.file).await;
    let file = opened.map_err(|cause| unreadable(&args.file, cause))?;
    let mut attach = store
        .attach(args.target.path.clone(), file)
        .patience(patience(client));
    attach = attach.file_name(name_of(&args.file));
    if let Some(mime) = &args.mime {
        attach = attach.mime(mime);
    }
    if args.if_missing {
        attach = attach.if_missing();
    }
    if args.if_present {
        attach = attach.if_present();
    }
    let revisions = [args.unchanged.if_rev, args.unchanged.if_unchanged_since];
    if let Some(revision) = revisions.into_iter().flatten().min_by_key(|own| own.number) {
        attach = attach.if_revision(revision);
    }
    if let Some(holder) = &args.locked.if_locked {
        attach = attach.if_locked(holder);
    }
    let size_bytes = fs::metadata(&args.file).map_or(0, |found| found.len());
    let bar = progress_bar(Some(size_bytes));
    let shown = bar.clone();
    let attached = attach
        .progress(move |bytes, _| shown.set_position(bytes))
        .await;
    bar.finish_and_clear();
    let attached = attached?;
    let BlobId { hash, size_bytes } = attached.blob;
    let Revision {
        incarnation,
        number,
    } = attached.revision;
    out.line(&match json {
        true => json!({
            "address": address.to_string(),
            "blob": hash.to_string(),
            "size": size_bytes,
            "revision": number,
            "incarnation": incarnation.to_string(),
        })
        .to_string(),
        false => hash.to_string(),
    })?;
    Ok(Exit::Done)
}

/// Uploads a file, and returns the document that attaches it.
pub(super) async fn upload(
    client: &Client,
    store: &StoreHandle,
    file: &Path,
    mime: &str,
) -> Result<Attachment, Failure> {
    let opened = File::open(file).await;
    let upload = store.upload(opened.map_err(|cause| unreadable(file, cause))?);
    let upload = upload.file_name(name_of(file)).mime(mime);
    Ok(upload.patience(patience(client)).await?)
}

fn name_of(file: &Path) -> String {
    file.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into()
}

pub(super) fn unreadable(path: &Path, cause: io::Error) -> Failure {
    Failure::new(FailureKind::File, format!("cannot be read: {cause}"))
        .at(path.display())
        .hint("check that the file exists and is readable")
        .caused_by(cause)
}
