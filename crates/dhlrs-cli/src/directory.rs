//! Chooses and checks the data directory of a node.

use std::path::{Path, PathBuf};

use dhlrs::Setup;
use dhlrs::cluster::{default_data, host_name};
use dhlrs_path::NodeName;
use dhlrs_storage::escaped_name;
use dhlrs_storage::file_names::{FORMAT, IDENTITY, LOCK, SETUP, STORES};

use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::output::notes::{note, remark};

/// The folder of the node without `--name`.
const UNNAMED: &str = "main";

/// Returns the directory of `--data`, or else the folder for this `--name`. A node has one folder, whether its name is
/// given or not.
pub(crate) fn given_or_default(data: Option<PathBuf>, name: Option<&NodeName>) -> PathBuf {
    if let Some(dir) = data {
        return dir;
    }
    let unnamed = default_data().join(UNNAMED);
    let of_host = NodeName::new(&host_name(), UNNAMED).ok();
    let (usual, other, name) = match (name, &of_host) {
        (Some(name), _) => (folder_of(name), unnamed, name),
        (None, Some(name)) => (unnamed, folder_of(name), name),
        (None, None) => return unnamed,
    };
    let has_name = |dir| Setup::read(dir).is_ok_and(|setup| setup.name().as_ref() == Some(name));
    if !usual.join(FORMAT).exists() && has_name(&other) {
        other
    } else {
        usual
    }
}

/// The suffixes keep the folder out of [`UNNAMED`], and apart from the folders `CLUSTER/N` of members. No escaped name has
/// a dot.
fn folder_of(name: &NodeName) -> PathBuf {
    let mut dir = default_data();
    dir.extend(escaped_name(name.machine()).unwrap_or_default());
    if name.machine() == UNNAMED {
        dir.set_extension("machine");
    }
    dir.extend(escaped_name(name.process()).unwrap_or_default());
    if name.process().parse::<u8>().is_ok() {
        dir.set_extension("process");
    }
    dir
}

/// Refuses a path that the user cannot have meant as the directory of this node.
pub(crate) fn check(dir: &Path, args: &ServeArgs, json: bool) -> Result<(), Failure> {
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
    check_setup(dir)?;
    const EXPECTED: [&str; 6] = [LOCK, IDENTITY, SETUP, STORES, "lost+found", "FORMAT.tmp"];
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

/// Refuses a damaged set-up. The usual hint for damage is about logs.
pub(crate) fn check_setup(dir: &Path) -> Result<(), Failure> {
    match Setup::read(dir) {
        Err(error) if error.kind() == dhlrs::NodeErrorKind::Corrupt => {
            Err(Failure::from(error).hint("the data of the stores does not depend on this file"))
        }
        // The node reports a directory that it cannot open.
        _ => Ok(()),
    }
}

/// Names the directory, since the default depends on where the program was started.
pub(crate) fn announce(dir: &Path, is_new: bool) {
    let absolute = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let lead = if is_new {
        "this is a new node, whose data"
    } else {
        "the data"
    };
    note(&format!("{lead} is kept in {}", absolute.display()));
}
