//! `backup`: copies the files of a data directory.

use std::path::Path;

use dhlrs::files::{
    Backup, BackupReport, FileError, FileErrorKind, RemoteBackup, StorageErrorKind,
};
use serde_json::json;

use crate::client::Client;
use crate::error::{Exit, Failure, FailureKind};
use crate::maintenance::verify::SPOOL_HINT;
use crate::output::Output;
use crate::output::notes::remark;
use crate::output::progress::{follow_bytes, progress_bar};
use crate::render::{counted, word};

const NAMES_SHOWN_MAX: usize = 8;

/// Copies the directory `data` of this machine.
pub(crate) fn local(
    data: &Path,
    target: &Path,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let bar = progress_bar(None);
    let report = Backup::new(data, target).progress(follow_bytes(&bar)).run();
    bar.finish_and_clear();
    print(report, target, json, out)
}

/// Copies the directory of the node at `--via`.
pub(crate) async fn remote(
    client: &Client,
    target: &Path,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let bar = progress_bar(None);
    let backup = RemoteBackup::new(client.node(), client.via().clone(), target);
    let report = backup
        .timeout(client.timeout())
        .progress(follow_bytes(&bar))
        .run()
        .await;
    bar.finish_and_clear();
    print(report, target, json, out)
}

fn print(
    report: Result<BackupReport, FileError>,
    target: &Path,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let BackupReport {
        stores,
        bytes,
        revisions,
        damaged_attachments,
        damaged_spool_files,
        missing_attachments,
        unsearched,
        has_access_file,
        mut left_out,
        ..
    } = report.map_err(|cause| not_made(cause, target))?;
    let revisions: serde_json::Map<_, _> = revisions
        .into_iter()
        .map(|(store, revision)| (store, revision.number.into()))
        .collect();
    let missing = Vec::from_iter(
        missing_attachments
            .iter()
            .flat_map(|(store, paths)| paths.iter().map(move |path| format!("//{store}/{path}"))),
    );
    if json {
        let object = json!({
            "backup": target.to_string_lossy(),
            "stores": stores,
            "bytes": bytes,
            "revisions": revisions,
            "access_file": has_access_file,
            "missing_attachments": missing,
        });
        out.line(&object.to_string())?;
    } else {
        out.line(&format!(
            "{} and {} copied to {}",
            counted(stores.len() as u64, "store"),
            counted(bytes, "byte"),
            target.display()
        ))?;
        revisions.iter().try_for_each(|(store, revision)| {
            out.line(&format!("{store} up to revision {revision}"))
        })?;
    }
    remark_missing(&missing, &unsearched, json);
    if !left_out.is_empty() {
        left_out.truncate(NAMES_SHOWN_MAX);
        let message = format!(
            "the backup lacks these other files from the data directory: {}",
            left_out.join(", ")
        );
        remark("files_left_out", &message, "copy them yourself", json);
    }
    let (damaged, noun, hint) = match damaged_spool_files.is_empty() {
        true => (
            damaged_attachments,
            "damaged attachment",
            "the rest of the backup is intact; attach these files again",
        ),
        false => (damaged_spool_files, "damaged spool file", SPOOL_HINT),
    };
    let Some(first) = damaged.first() else {
        return Ok(Exit::Done);
    };
    out.flush()?;
    Err(Failure::new(
        FailureKind::CheckFailed,
        format!(
            "the backup has {}: {first}",
            counted(damaged.len() as u64, noun)
        ),
    )
    .hint(hint))
}

fn remark_missing(addresses: &[String], unsearched: &[FileError], json: bool) {
    if !addresses.is_empty() {
        let shown = Vec::from_iter(
            addresses
                .iter()
                .take(NAMES_SHOWN_MAX)
                .map(|address| word(address)),
        );
        let more = if addresses.len() > shown.len() {
            ", and others that --json lists"
        } else {
            ""
        };
        let message = format!(
            "the node and its backup lack {}: {}{more}",
            counted(addresses.len() as u64, "attachment"),
            shown.join(", ")
        );
        let hint = "to make a replica fetch all attachments, run `dhlrs store add NAME=replicated,attachments=all`";
        remark("attachments_missing", &message, hint, json);
    }
    for cause in unsearched {
        let message = format!("the backup may lack attachments: {cause}");
        let hint = "run `dhlrs attachments missing STORE` to see which attachments are missing on the running node";
        remark("attachments_unknown", &message, hint, json);
    }
}

fn not_made(cause: FileError, target: &Path) -> Failure {
    let FileErrorKind::Copy(kind) = cause.kind() else {
        return cause.into();
    };
    let remedy = match kind {
        StorageErrorKind::Full => "choose a disk with more free space",
        StorageErrorKind::Denied => {
            "run the backup as the owner of the data directory, and choose a target that is writable by that user"
        }
        StorageErrorKind::Corrupt { .. } => {
            "the source may be damaged too: save the store with `dhlrs export --typed` before its node stops"
        }
        StorageErrorKind::Missing => {
            "put the missing files back, or delete the directory of a store that you do not need"
        }
        _ => "run the command again",
    };
    Failure::from(cause).hint(format!(
        "there is no backup: delete what is left in {}; {remedy}",
        target.display()
    ))
}
