//! `cluster recover`: rebuilds a cluster from one member's data.

use std::path::Path;

use serde_json::json;

use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::output::notes::remark;

pub(crate) fn recover(dir: &Path, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let recovery = dhlrs::cluster::recover(dir)?;
    let name = recovery.name;
    if recovery.was_rolled_back {
        remark(
            "disk_rolled_back",
            "the disk of this member was rolled back, and lacks acknowledged writes",
            "if another member has survived, it may have more of the writes: recover that member instead",
            json,
        );
    }
    remark(
        "writes_lost",
        "any writes that this member had not received are lost",
        &format!(
            "place this directory at DATA/{name}/N, and run `dhlrs serve --cluster {name} --data DATA`. Then start \
             the other members with empty directories; never start a former member with its old directory"
        ),
        json,
    );
    out.line(&match json {
        true => {
            json!({ "recovered": { "cluster": name, "dir": dir.to_string_lossy() } }).to_string()
        }
        false => format!("recovered {name} in {}", dir.display()),
    })?;
    Ok(Exit::Done)
}
