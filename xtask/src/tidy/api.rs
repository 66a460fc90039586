//! The public Rust interface still holds everything that was released, and new types can grow.
//!
//! The source text is parsed, its names are resolved, and the result is compared with a list in the repository.

mod attributes;
mod breaks;
mod entries;
mod list;
mod macros;
mod names;
mod outline;
mod spelling;
mod tree;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use super::Problem;
use crate::{Workspace, XtaskError, earlier::Earlier, report};
use list::List;

/// The file that lists the released interface.
pub const RELEASED: &str = "xtask/released-api.txt";

/// This crate promises its command line only.
const PROGRAM: &str = "dhlrs-cli";

/// The text of each library's `Cargo.toml` and of the Rust files in its `src`, by paths that begin with `crates/`.
pub type Sources = BTreeMap<PathBuf, String>;

pub(super) fn keeps_its_promises(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let released = workspace.read(Path::new(RELEASED))?;
    check(&released, &sources(workspace.root())?)
}

/// Reports each change that breaks the interface in the list `released`, and each new type that cannot grow.
///
/// # Errors
///
/// When the list or a source file cannot be parsed.
pub fn check(released: &str, sources: &Sources) -> Result<Vec<Problem>, XtaskError> {
    let released = List::parse(released)?;
    let now = entries::of(sources, &released)?;
    Ok(breaks::between(&released, &now))
}

/// Lists the interface of a release. A hidden item is listed only if the `previous` list has it, or is empty.
///
/// # Errors
///
/// When the previous list or a source file cannot be parsed.
pub fn list(previous: &str, sources: &Sources) -> Result<String, XtaskError> {
    let previous = List::parse(previous)?;
    let mut now = entries::of(sources, &previous)?;
    now.retain(|entry| !entry.hidden || previous.is_empty() || previous.has(&entry.key));
    Ok(List::print(
        now.iter().map(|entry| (&*entry.key, &entry.shape)),
    ))
}

/// Replaces the list with the interface of `commit`.
///
/// # Errors
///
/// When Git does not know the commit, its sources cannot be parsed, or the list cannot be written.
pub fn record(workspace: &Workspace, commit: &str) -> Result<(), XtaskError> {
    let file = Path::new(RELEASED);
    let previous = match workspace.root().join(file).exists() {
        true => workspace.read(file)?,
        false => String::new(),
    };
    let earlier = Earlier::extract(workspace, commit)?;
    let lines = list(&previous, &sources(&earlier.source)?)?;
    let header = format!(
        "# The released Rust interface. CONTRIBUTING.md explains the notation.\n\
         # Written by `cargo xtask record-api {commit}`; do not edit.\n"
    );
    workspace.write(file, &(header + &lines))?;
    report(&format!("{RELEASED}: {} entries", lines.lines().count()));
    Ok(())
}

/// Reads the libraries of the workspace in the directory `root`.
///
/// # Errors
///
/// When a directory or a file cannot be read.
pub fn sources(root: &Path) -> Result<Sources, XtaskError> {
    let mut todo = Vec::new();
    for folder in children(root, Path::new("crates"))? {
        if !folder.ends_with(PROGRAM) && root.join(&folder).join("src/lib.rs").exists() {
            todo.extend([folder.join("Cargo.toml"), folder.join("src")]);
        }
    }
    let mut sources = Sources::new();
    while let Some(file) = todo.pop() {
        let path = root.join(&file);
        if path.is_dir() {
            todo.extend(children(root, &file)?);
        } else if file.extension().is_some_and(|e| e == "rs" || e == "toml") {
            let text = fs::read_to_string(&path)
                .map_err(|error| XtaskError::io("cannot read", &path, error))?;
            sources.insert(file, text);
        }
    }
    Ok(sources)
}

fn children(root: &Path, folder: &Path) -> Result<Vec<PathBuf>, XtaskError> {
    let path = root.join(folder);
    fs::read_dir(&path)
        .and_then(|all| all.map(|one| Ok(folder.join(one?.file_name()))).collect())
        .map_err(|error| XtaskError::io("cannot list", &path, error))
}
