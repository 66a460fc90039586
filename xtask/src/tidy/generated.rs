//! The files that `cargo xtask tidy --write` makes from other sources.

use std::path::PathBuf;

use super::{Problem, chart, jobs, readmes};
use crate::{Workspace, XtaskError, data};

pub(super) fn up_to_date(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    Ok(outdated(workspace)?
        .into_iter()
        .map(|(file, _)| Problem::new(file, "is outdated; run `cargo xtask tidy --write`"))
        .collect())
}

pub(super) fn write(workspace: &Workspace) -> Result<(), XtaskError> {
    outdated(workspace)?
        .iter()
        .try_for_each(|(file, text)| workspace.write(file, text))
}

/// Each such file, and the text that it should have.
fn outdated(workspace: &Workspace) -> Result<Vec<(PathBuf, String)>, XtaskError> {
    let mut files = readmes::wanted(workspace)?;
    files.extend([
        chart::wanted(workspace)?,
        jobs::wanted(workspace)?,
        (data::FILE.into(), data::field_assessments()),
    ]);
    files.retain(|(file, text)| workspace.read(file).ok().as_ref() != Some(text));
    Ok(files)
}
