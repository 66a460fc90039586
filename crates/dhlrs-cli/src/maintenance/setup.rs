//! `setup list` and `setup drop`: the options that a data directory has saved.

use std::path::Path;

use dhlrs::{NodeError, NodeErrorKind, Setup, SetupKind, SetupPart};
use dhlrs_storage::file_names::{FORMAT, NODE_FOLDER};
use dhlrs_storage::{DataDir, OsVfs};
use serde_json::json;

use crate::command::{SetupAction, SetupArgs};
use crate::directory::given_or_default;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;

pub(crate) fn setup(args: SetupArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let dir = given_or_default(args.data, args.name.as_ref());
    if !dir.join(FORMAT).is_file() {
        return Err(Failure::new(FailureKind::File, "there is no data directory")
            .at(dir.display())
            .hint("give the --data or the --name of `dhlrs serve`; for a member of a cluster, give --data DATA/NAME/N"));
    }
    let lines = match args.action {
        SetupAction::List => list(&dir)?,
        SetupAction::Drop { kind, value } => remove(&dir, kind, value.as_deref(), json)?,
    };
    for (kind, value) in lines {
        if json {
            out.line(&json!({ "kind": kind, "value": value }).to_string())?;
        } else {
            out.line(&format!("{kind}\t{}", value.replace(['\n', '\r'], " ")))?;
        }
    }
    Ok(Exit::Done)
}

/// A kind and a value.
type Line = (&'static str, String);

fn list(dir: &Path) -> Result<Vec<Line>, NodeError> {
    let mut lines = Vec::from_iter(Setup::read(dir)?.parts().iter().map(line));
    let of_member = dir.join(NODE_FOLDER);
    for dir in [dir, &of_member]
        .into_iter()
        .filter(|dir| dir.join(FORMAT).is_file())
    {
        let stores = DataDir::beside(OsVfs::read_only(), dir)?.stores()?;
        lines.extend(stores.into_iter().map(|store| ("store", store)));
    }
    Ok(lines)
}

fn remove(
    dir: &Path,
    kind: SetupKind,
    value: Option<&str>,
    json: bool,
) -> Result<Vec<Line>, Failure> {
    let removed = Setup::remove(dir, kind, value).map_err(|error| match error.kind() {
        NodeErrorKind::Config => {
            Failure::from(error).hint("add one of these values to the command")
        }
        _ => error.into(),
    })?;
    if removed.is_empty() {
        let what = value.map_or(kind.to_string(), |value| format!("{kind} {value}"));
        return Err(
            Failure::new(FailureKind::Missing, format!("the set-up has no {what}"))
                .at(dir.display())
                .hint("`dhlrs setup list` prints the saved options"),
        );
    }
    let hint = if dhlrs::files::is_of_member(dir) {
        "repeat the command for each member of the cluster, and restart each without the option"
    } else {
        "restart the node without the option"
    };
    remark(
        "restart_needed",
        "the option ends at the next start that omits it",
        hint,
        json,
    );
    Ok(removed.iter().map(line).collect())
}

fn line(part: &SetupPart) -> Line {
    (part.kind().as_str(), part.value())
}
