//! `backup`: copies the files of a data directory.

use std::{fs, path::Path};

use dhlrs_storage::{DataDir, OsVfs, StorageError, StorageErrorKind};
use serde_json::json;

use crate::{
    Exit, Failure, FailureKind,
    command::BackupArgs,
    output::Output,
    past::{NODE_FOLDER, StoreFiles, data_dir, is_of_member},
    program::remark,
    progress::progress_bar,
    render::counted,
};

/// The files of a node beside its stores.
const NODE_FILES: [&str; 5] = ["identity", "names", "joined", "known-keys", NODE_FOLDER];
const NAMES_SHOWN_MAX: usize = 8;

pub(super) fn backup(args: &BackupArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let (data, target) = (
        DataDir::beside(OsVfs::new(), data_dir(&args.data)?.dir())?,
        &args.target,
    );
    let real = |path: &Path| {
        std::path::absolute(path)
            .ok()?
            .ancestors()
            .find_map(|dir| dir.canonicalize().ok())
    };
    if real(target)
        .zip(real(data.dir()))
        .is_some_and(|(target, data)| target.starts_with(data))
    {
        return Err(Failure::new(
            FailureKind::File,
            format!("{} lies in the data directory", target.display()),
        )
        .hint("name a place outside it, best on another disk"));
    }
    if target.is_file() || names_in(target).next().is_some() {
        return Err(Failure::new(
            FailureKind::File,
            format!("{} is not an empty directory", target.display()),
        )
        .hint("name a new one, so that no earlier backup is spoilt"));
    }
    let (bar, mut bytes) = (progress_bar(None), 0);
    let copied = data.back_up(target, &NODE_FILES, &mut |more| {
        bytes += more;
        bar.inc(more);
    });
    bar.finish_and_clear();
    copied.map_err(|cause| not_made(cause, target))?;

    let copy = data_dir(target)?;
    let (stores, mut revisions, mut damaged) = (copy.stores()?, serde_json::Map::new(), Vec::new());
    for store in &stores {
        damaged.extend(copy.inspect_blobs(store, |_| {})?.damaged);
        if let (true, Ok(name)) = (is_of_member(target), store.parse()) {
            let state = StoreFiles::open(&copy, &name, &dhlrs_path::Path::ROOT)?.state(None)?;
            revisions.insert(store.clone(), state.revision().number.into());
        }
    }
    if json {
        out.line(&json!({ "backup": target.to_string_lossy(), "stores": stores, "bytes": bytes, "revisions": revisions }).to_string())?;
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
    remark_other_files(data.dir(), target, json);
    let Some(first) = damaged.first() else {
        return Ok(Exit::Done);
    };
    out.flush()?;
    Err(Failure::new(
        FailureKind::CheckFailed,
        format!(
            "the backup has {}: {first}",
            counted(damaged.len() as u64, "damaged attachment")
        ),
    )
    .hint("the rest of it is whole; attach these files again"))
}

fn not_made(cause: StorageError, target: &Path) -> Failure {
    let remedy = match cause.kind() {
        StorageErrorKind::Full => "choose a disk with more room",
        StorageErrorKind::Denied => {
            "run it as the owner of the data directory, with a target that this user may write"
        }
        StorageErrorKind::Corrupt { .. } => {
            "the original may be damaged too: save the store with `dhlrs export --typed` before its node stops"
        }
        StorageErrorKind::Missing => {
            "put the missing files back, or delete the folder of a store that you do not need"
        }
        _ => "run it again",
    };
    Failure::from(cause).hint(format!(
        "there is no backup: delete what is left in {}; {remedy}",
        target.display()
    ))
}

fn remark_other_files(data: &Path, target: &Path, json: bool) {
    let is_left_out =
        |name: &String| name != "LOCK" && !name.ends_with(".tmp") && !target.join(name).exists();
    let names: Vec<String> = names_in(data)
        .filter(is_left_out)
        .take(NAMES_SHOWN_MAX)
        .collect();
    if !names.is_empty() {
        remark(
            "files_left_out",
            &format!(
                "the backup lacks other files of the directory: {}",
                names.join(", ")
            ),
            "copy them yourself",
            json,
        );
    }
}

fn names_in(dir: &Path) -> impl Iterator<Item = String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .filter(|name| name != "lost+found")
}
