//! `attach`, `fetch` and `attachments`.

use std::{
    convert::Infallible,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use dhlrs::{BlobId, NodeHandle, Revision};
use indicatif::ProgressBar;
use serde_json::json;
use tokio::{fs::File, time::sleep};

use crate::{
    Exit, Failure, FailureKind,
    client::Client,
    command::{AttachArgs, AttachmentsAction, AttachmentsArgs, FetchArgs},
    output::{Output, WholeFile, file_failure, is_stdout, stdout_failure},
    program::note,
    progress::progress_bar,
    render::counted,
};

/// A transfer that has broken off is tried again for so long, however short `--timeout` is.
const PATIENCE_MS_MIN: u64 = 30_000;
/// The time between two looks at a piece that is arriving.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Whether the file can be read at all.
pub(super) fn check(args: &AttachArgs) -> Result<(), Failure> {
    let opened = fs::File::open(&args.file).and_then(|file| file.metadata());
    match opened {
        Ok(found) if found.is_file() => Ok(()),
        Ok(_) => {
            let failure =
                Failure::new(FailureKind::File, "not a regular file").at(args.file.display());
            Err(failure.hint("name a file; save the output of a pipe to a file first"))
        }
        Err(cause) => Err(unreadable(&args.file, cause)),
    }
}

pub(super) async fn attach(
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
    let name = args.file.file_name().and_then(|name| name.to_str());
    if let Some(name) = name {
        attach = attach.file_name(name);
    }
    let by_name = mime_guess::from_path(&args.file).first_raw();
    if let Some(mime) = args.mime.as_deref().or(by_name) {
        attach = attach.mime(mime);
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

pub(super) async fn fetch(
    client: &Client,
    args: FetchArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let store = client.store(&args.target.store);
    if is_stdout(&args.file) {
        return fetch_to_stdout(client, &args, out).await;
    }
    let mut whole = WholeFile::create(&args.file)?;
    let draft = Draft(whole.draft().to_owned());
    let file = whole.out().get_ref().try_clone();
    let file = file.map_err(|cause| file_failure(&draft.0, cause))?;
    let bar = progress_bar(Some(0));
    let shown = bar.clone();
    let fetch = store
        .fetch(args.target.path.clone(), File::from_std(file))
        .patience(patience(client))
        .progress(move |bytes, size_bytes| {
            shown.set_length(size_bytes);
            shown.set_position(bytes);
        });
    let fetched = tokio::select! {
        fetched = fetch.into_future() => fetched,
        never = show_slices(client, &bar), if !bar.is_hidden() => match never {},
    };
    bar.finish_and_clear();
    let fetched = fetched?;
    whole.finish()?;
    let BlobId { hash, size_bytes } = fetched.blob;
    out.line(&match json {
        true => json!({
            "address": address.to_string(),
            "blob": hash.to_string(),
            "size": size_bytes,
            "mime": fetched.mime,
            "file": fetched.file_name,
            "written": args.file.display().to_string(),
        })
        .to_string(),
        false => hash.to_string(),
    })?;
    Ok(Exit::Done)
}

/// Moves the bar within a piece, which takes minutes on a thin line. That line ends at this process or at the node of `--via`.
/// Beside other downloads of that node, the position is an estimate.
async fn show_slices(client: &Client, bar: &ProgressBar) -> Infallible {
    let (node, piece_bytes) = (
        NodeHandle::from(client.node()),
        dhlrs_blob::PIECE_BYTES as u64,
    );
    loop {
        sleep(LOOK_EVERY).await;
        let mut lines = node.lines_of(node.name(), client.timeout()).await;
        if lines
            .values()
            .all(|line| line.piece_bytes == 0 && !line.is_slow)
        {
            lines = node.lines_of(client.via(), client.timeout()).await;
        }
        let arrived = lines
            .values()
            .map(|line| line.piece_bytes)
            .max()
            .unwrap_or(0);
        let position = bar.position() / piece_bytes * piece_bytes + arrived.min(piece_bytes - 1);
        bar.set_position(position.max(bar.position()).min(bar.length().unwrap_or(0)));
    }
}

/// Writes the bytes of the attachment, and nothing else.
async fn fetch_to_stdout(client: &Client, args: &FetchArgs, out: &Output) -> Result<Exit, Failure> {
    if out.is_terminal() {
        let message =
            "standard output is a terminal, which would take bytes of the file for commands";
        return Err(Failure::new(FailureKind::Usage, message)
            .hint("name a file, or add `| less` or `> FILE`"));
    }
    let store = client.store(&args.target.store);
    let fetch = store.fetch(args.target.path.clone(), tokio::io::stdout());
    fetch.patience(patience(client)).await.map_err(|cause| {
        let source =
            std::error::Error::source(&cause).and_then(|source| source.downcast_ref::<io::Error>());
        match source {
            Some(source) => stdout_failure(io::Error::new(source.kind(), source.to_string())),
            None => cause.into(),
        }
    })?;
    Ok(Exit::Done)
}

pub(super) async fn attachments(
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

/// A file that is not whole is taken away again, also after Ctrl-C.
struct Draft(PathBuf);

impl Drop for Draft {
    fn drop(&mut self) {
        // Once it is whole it has another name.
        let _ = fs::remove_file(&self.0);
    }
}

fn patience(client: &Client) -> Duration {
    client.timeout().max(Duration::from_millis(PATIENCE_MS_MIN))
}

fn unreadable(path: &Path, cause: io::Error) -> Failure {
    Failure::new(FailureKind::File, format!("cannot be read: {cause}"))
        .at(path.display())
        .hint("is there such a file, and may you read it?")
        .caused_by(cause)
}
