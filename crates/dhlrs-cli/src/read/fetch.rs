//! `fetch`: downloads the attachment of a bag node.

use std::convert::Infallible;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use dhlrs::{BlobId, NodeHandle};
use indicatif::ProgressBar;
use serde_json::json;
use tokio::fs::File;
use tokio::time::sleep;

use crate::client::{Client, patience};
use crate::command::FetchArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::progress::progress_bar;
use crate::output::{Output, WholeFile, file_failure, is_stdout, stdout_failure};
use crate::read::export::output_error;

/// The interval at which the download progress of the current file chunk is polled.
const LOOK_EVERY: Duration = Duration::from_secs(2);

pub(crate) async fn fetch(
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
        .blob(args.blob)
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

/// Updates the progress bar while one chunk downloads, which can take minutes on a slow link. The receiver on that link
/// may be this process or the `--via` node. If the node is also downloading other files, the progress is an estimate.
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

/// Writes only the attachment's bytes to standard output, without a summary line.
async fn fetch_to_stdout(client: &Client, args: &FetchArgs, out: &Output) -> Result<Exit, Failure> {
    if out.is_terminal() {
        let message = "standard output is a terminal, which would interpret bytes of the file as control codes";
        return Err(Failure::new(FailureKind::Usage, message)
            .hint("specify a file, or add `| less` or `> FILE`"));
    }
    let store = client.store(&args.target.store);
    let fetch = store
        .fetch(args.target.path.clone(), tokio::io::stdout())
        .blob(args.blob);
    let fetched = fetch.patience(patience(client)).await;
    fetched.map_err(|cause| match output_error(&cause) {
        Some(source) => stdout_failure(source),
        None => cause.into(),
    })?;
    Ok(Exit::Done)
}

/// A guard that deletes an incomplete file on drop, including after Ctrl-C.
struct Draft(PathBuf);

impl Drop for Draft {
    fn drop(&mut self) {
        // A completed file has already been renamed, so only an incomplete file is deleted here.
        let _ = fs::remove_file(&self.0);
    }
}
