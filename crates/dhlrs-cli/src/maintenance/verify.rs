//! `verify`: checks every byte of a data directory. It changes nothing, except that `--cut` truncates an unreadable log tail.

use std::path::Path;

use dhlrs::files::{
    IncompleteFile, LooseTail, Repair, StorageError, StorageErrorKind, VerifiedStore, Verify,
};
use serde_json::{Value, json};

use crate::command::VerifyArgs;
use crate::directory::check_setup;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::progress::{follow_bytes, progress_bar};
use crate::render::counted;

pub(super) const SPOOL_HINT: &str = "the trees are intact, but the changes queued in these files cannot be forwarded \
 or published. When `dhlrs status` reports a gap, run `dhlrs forward repair`";

pub(crate) fn verify(args: &VerifyArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let bar = progress_bar(Some(0));
    let mut verify = Verify::new(&args.dir).progress(follow_bytes(&bar));
    if args.cut {
        verify = verify.cut_tails();
    }
    let report = verify.run_with(|store| {
        let text = match json {
            // The store is reported again after its log is truncated. Skip this first report, to print only one JSON
            // object per store.
            true if args.cut && has_tail(store) => return Ok(()),
            true => store_json(store).to_string(),
            false => verified_text(store),
        };
        bar.suspend(|| out.line(&text).and_then(|()| out.flush()))
    });
    bar.finish_and_clear();
    let report = report?;
    for file in &report.incomplete {
        out.line(&incomplete_line(file, json))?;
    }
    out.flush()?;
    let stores = report.stores;
    let damaged = stores
        .iter()
        .filter(|store| !store.log().damaged.is_empty())
        .count();
    let bad_blobs: usize = stores
        .iter()
        .map(|store| store.attachments.damaged.len())
        .sum();
    let bad_spool_files: usize = stores.iter().map(|store| store.spool.damaged.len()).sum();
    let tails = stores.iter().filter(|store| has_tail(store)).count();
    if stores.is_empty() && !json {
        out.line("there are no stores")?;
    }
    if !report.incomplete.is_empty()
        && (damaged > 0 || report.incomplete.len() > bad_blobs + bad_spool_files)
    {
        let files = counted(report.incomplete.len() as u64, "file");
        return Err(Failure::new(
            FailureKind::CheckFailed,
            format!("the backup is incomplete: {files} missing or truncated"),
        )
        .hint("copy the backup again from its source, or use another one"));
    }
    match (damaged, bad_blobs) {
        (0, _) if bad_spool_files > 0 => Err(Failure::new(
            FailureKind::CheckFailed,
            format!("damaged: {}", counted(bad_spool_files as u64, "spool file")),
        )
        .hint(SPOOL_HINT)),
        (0, 0) => match check_setup(&args.dir) {
            Ok(()) => Ok(Exit::Done),
            Err(failure) => Err(Failure::new(FailureKind::CheckFailed, failure.to_string()).hint("the stores are intact")),
        },
        (0, _) => Err(Failure::new(
            FailureKind::CheckFailed,
            format!("damaged: {}", counted(bad_blobs as u64, "blob")),
        )
        .hint(
            "the stores are intact. The next `dhlrs fetch` gets an intact copy from a node that has one; if no node \
             has one, attach the file again",
        )),
        _ if tails == damaged => Err(Failure::new(
            FailureKind::CheckFailed,
            format!("damaged: the end of the log in {damaged} of {}", counted(stores.len() as u64, "store")),
        )
        .hint(format!(
            "after a power cut, `dhlrs verify --cut {}` removes the damaged end of the log, and keeps its bytes in a file. If \
             there was no power cut, the damaged part may contain the last acknowledged write: check the disk and your backups",
            args.dir.display()
        ))),
        _ => Err(Failure::new(
            FailureKind::CheckFailed,
            format!("damaged: {damaged} of {}", counted(stores.len() as u64, "store")),
        )
        .hint("keep a copy of the directory. A replicated store repairs itself when its node starts, using its intact \
         events and other replicas. For an owned store, restore a backup and start with --restored")),
    }
}

fn incomplete_line(file: &IncompleteFile, json: bool) -> String {
    let path = file.path.display().to_string();
    match (json, file.bytes) {
        (true, bytes) => json!({ "ok": false, "file": path, "bytes": bytes }).to_string(),
        (false, None) => format!("{path}\tMISSING"),
        (false, Some(bytes)) => format!("{path}\tTRUNCATED\tto {}", counted(bytes, "byte")),
    }
}

fn damage(store: &VerifiedStore) -> impl Iterator<Item = &StorageError> + Clone {
    [
        &store.log().damaged,
        &store.attachments.damaged,
        &store.spool.damaged,
    ]
    .into_iter()
    .flatten()
}

fn has_tail(store: &VerifiedStore) -> bool {
    store.found.loose_tail.is_some() && store.cut.is_none() && !store.is_incomplete
}

fn verified_text(store: &VerifiedStore) -> String {
    let name = &store.name;
    let text = store_text(store);
    match (&store.cut, &store.found.loose_tail) {
        (Some(cut), _) => format!(
            "{name}\tcut\t{} contains the removed bytes\n{text}",
            cut.kept.display()
        ),
        (None, Some(tail)) => format!("{text}\n{}", tail_text(name, tail)),
        (None, None) => text,
    }
}

fn store_text(verified: &VerifiedStore) -> String {
    let VerifiedStore {
        name: store,
        attachments: blobs,
        spool,
        ..
    } = verified;
    let found = verified.log();
    let count = |count: usize, one: &str| counted(count as u64, one);
    let damaged = damage(verified);
    let state = match damaged.clone().next().is_none() && !verified.is_incomplete {
        true => "in order",
        false => "DAMAGED",
    };
    let mut text = format!(
        "{store}\t{state}\t{}, {}, batches {} to {}, {}",
        count(found.segments, "segment"),
        count(found.checkpoints, "checkpoint"),
        found.first,
        found.last,
        counted(found.bytes, "byte"),
    );
    if blobs.blobs + blobs.partial > 0 {
        let (whole, partial) = (count(blobs.blobs, "blob"), blobs.partial);
        text.push_str(&format!(
            ", {whole} and {partial} partial of {}",
            counted(blobs.bytes, "byte")
        ));
    }
    if spool.files > 0 {
        text.push_str(&format!(
            ", {} of {}",
            count(spool.files, "spool file"),
            counted(spool.bytes, "byte")
        ));
    }
    for error in damaged {
        text.push_str(&format!("\n{store}\tdamage\t{error}"));
    }
    // Do not list repairs for an incomplete backup: its partly copied log would be misreported as an unfinished write.
    for repair in found.repairs.iter().filter(|_| !verified.is_incomplete) {
        let told = match repair {
            Repair::TornTail {
                path,
                offset,
                bytes,
            } => format!(
                "{} ends in a write of {bytes} bytes that did not finish, from byte {offset} on; nothing in it was \
                 acknowledged, and the next start cuts it off",
                path.display()
            ),
            Repair::Leftover { path } => {
                format!(
                    "{} is an unfinished file; the next start removes it",
                    path.display()
                )
            }
            other => format!("{other:?}"),
        };
        text.push_str(&format!("\n{store}\tnote\t{told}"));
    }
    text
}

fn tail_text(store: &str, tail: &LooseTail) -> String {
    format!(
        "{store}\ttail\t{} ends in {} bytes, from byte {} on, of which only {} can be read. A power cut can cause \
         this; it is unknown whether any of these bytes were acknowledged",
        tail.path.display(),
        tail.bytes,
        tail.offset,
        counted(tail.records as u64, "record"),
    )
}

fn tail_json(tail: &LooseTail, kept: Option<&Path>) -> Value {
    json!({
        "file": tail.path.display().to_string(),
        "offset": tail.offset,
        "bytes": tail.bytes,
        "records": tail.records,
        "kept": kept.map(|kept| kept.display().to_string()),
    })
}

fn store_json(verified: &VerifiedStore) -> Value {
    let found = verified.log();
    let damaged = |error: &StorageError| {
        let offset = match error.kind() {
            StorageErrorKind::Corrupt { offset } => Some(offset),
            _ => None,
        };
        json!({ "file": error.path().display().to_string(), "offset": offset, "what": error.to_string() })
    };
    let unfinished = found.repairs.iter().filter_map(|repair| match repair {
        Repair::TornTail {
            path,
            offset,
            bytes,
        } => Some(json!({
            "file": path.display().to_string(), "offset": offset, "bytes": bytes,
        })),
        Repair::Leftover { path } => Some(json!({ "file": path.display().to_string() })),
        _ => None,
    });
    let kept = verified.cut.as_ref().map(|cut| cut.kept.as_path());
    json!({
        "store": verified.name,
        "ok": damage(verified).next().is_none() && !verified.is_incomplete,
        "segments": found.segments,
        "checkpoints": found.checkpoints,
        "bytes": found.bytes,
        "first": found.first.get(),
        "last": found.last.get(),
        "blobs": verified.attachments.blobs,
        "partial_blobs": verified.attachments.partial,
        "blob_bytes": verified.attachments.bytes,
        "spool_files": verified.spool.files,
        "spool_bytes": verified.spool.bytes,
        "damaged": damage(verified).map(damaged).collect::<Vec<_>>(),
        "unfinished": unfinished.collect::<Vec<_>>(),
        "tail": verified.found.loose_tail.as_ref().map(|tail| tail_json(tail, kept)),
    })
}
