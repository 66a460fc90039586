//! The documentation of an inner crate starts by saying that it promises nothing.

use std::path::Path;

use super::Problem;
use crate::{Workspace, XtaskError};

const FIRST_LINE: &str = "//! Internal to dhlrs: this crate promises no stable interface.";
/// The README of each crate that has none of its own.
const SHARED_README: &str = "../README.md";
/// These crates have that README too, but the READMEs of other crates import them.
const PUBLIC: [&str; 2] = ["dhlrs-identity", "dhlrs-node"];

pub(super) fn promise_nothing(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let mut problems = Vec::new();
    for member in workspace.members() {
        let name = member.package.name.as_str();
        let readme = member.package.readme.as_ref();
        if readme.is_none_or(|file| file != SHARED_README) || PUBLIC.contains(&name) {
            continue;
        }
        let file = Path::new("crates").join(name).join("src/lib.rs");
        if workspace.read(&file)?.lines().next() != Some(FIRST_LINE) {
            let message = format!("is the root of an inner crate; start it with `{FIRST_LINE}`");
            problems.push(Problem::new(file, message));
        }
    }
    Ok(problems)
}
