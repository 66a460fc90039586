//! Chooses the data directory of a node that is not a member of a cluster.

use std::path::{Path, PathBuf};

use dhlrs::cluster::default_data;
use dhlrs_path::NodeName;
use dhlrs_storage::escaped_name;
use dhlrs_storage::file_names::{FORMAT, IDENTITY, LOCK, STORES};

use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::output::notes::{note, remark};

/// The folder of the node without `--name`.
const UNNAMED: &str = "main";
/// Stands for the machine `main`, whose nodes must not lie inside [`UNNAMED`]. No escaped name has a dot.
const MACHINE_MAIN: &str = "main.machine";

/// Returns the directory of `--data`, or else the folder for this `--name`.
pub(crate) fn given_or_default(data: Option<PathBuf>, name: Option<&NodeName>) -> PathBuf {
    data.unwrap_or_else(|| {
        let mut dir = default_data();
        let Some(name) = name else {
            return dir.join(UNNAMED);
        };
        if name.machine() == UNNAMED {
            dir.push(MACHINE_MAIN);
        } else {
            dir.extend(escaped_name(name.machine()).unwrap_or_default());
        }
        dir.extend(escaped_name(name.process()).unwrap_or_default());
        dir
    })
}

/// Refuses a path that the user cannot have meant as the directory of this node.
pub(super) fn check(dir: &Path, args: &ServeArgs, json: bool) -> Result<(), Failure> {
    let refusal =
        |kind, why: &str, hint: &str| Err(Failure::new(kind, why).at(dir.display()).hint(hint));
    if dir.is_file() {
        return refusal(
            FailureKind::File,
            "the path is a file, not a directory",
            "--data needs a directory, which is created if it is missing",
        );
    }
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let names: Vec<_> = files.map(|file| file.file_name()).collect();
    if args.restored && args.root_key.is_none() && names.is_empty() {
        return refusal(
            FailureKind::File,
            "the directory has no restored data",
            "--restored is for a --data directory that was restored from a backup",
        );
    }
    if dhlrs::files::is_of_member(dir) && !dir.join(IDENTITY).exists() {
        return refusal(
            FailureKind::Node(dhlrs::NodeErrorKind::Corrupt),
            "the directory belongs to a member of a cluster: start the member with `dhlrs serve --cluster NAME`",
            "the directory must be located at DATA/NAME/1; a backup needs `dhlrs cluster recover` first",
        );
    }
    const EXPECTED: [&str; 5] = [LOCK, IDENTITY, STORES, "lost+found", "FORMAT.tmp"];
    let is_foreign = |name| !EXPECTED.iter().any(|expected| name == expected);
    if !names.iter().any(|name| name == FORMAT) && names.iter().any(is_foreign) {
        remark(
            "foreign_directory",
            &format!(
                "{} contains other files, and no dhlrs data yet",
                dir.display()
            ),
            "the node creates FORMAT, LOCK, identity, setup and stores next to those files",
            json,
        );
    }
    Ok(())
}

/// Names the directory, since the default depends on where the program was started.
pub(super) fn announce(dir: &Path) {
    let absolute = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    note(&format!("the data is kept in {}", absolute.display()));
}
