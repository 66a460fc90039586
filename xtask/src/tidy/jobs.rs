//! The table in `crates/README.md`: people write its jobs, crates and features, and `cargo tree` gives its counts.

use std::path::PathBuf;

use super::graph::tree;
use crate::{Workspace, XtaskError};

const FILE: &str = "crates/README.md";

/// The file, and its text with the present counts.
pub(super) fn wanted(workspace: &Workspace) -> Result<(PathBuf, String), XtaskError> {
    let mut page = String::new();
    for line in workspace.read(FILE.as_ref())?.lines() {
        match line.split('|').collect::<Vec<_>>()[..] {
            ["", job, crates, features, _, _, ""] if crates.contains('`') => {
                let (own, others) = counts(workspace, crates, features)?;
                page += &format!("|{job}|{crates}|{features}| {own} | {others} |");
            }
            _ => page += line,
        }
        page.push('\n');
    }
    Ok((FILE.into(), page))
}

/// The numbers of our packages and of other packages that the cells of a row bring.
fn counts(
    workspace: &Workspace,
    crates: &str,
    features: &str,
) -> Result<(usize, usize), XtaskError> {
    // With a fixed target, the page is equal on all machines.
    let mut options = vec![
        "--target=x86_64-unknown-linux-gnu",
        "--edges=normal,build",
        "--no-default-features",
    ];
    for (option, cell) in [("--package", crates), ("--features", features)] {
        let names = cell.split('`').skip(1).step_by(2);
        options.extend(names.flat_map(|name| [option, name]));
    }
    let packages = tree(workspace, &options)?;
    let own = packages
        .iter()
        .filter(|line| line.starts_with("dhlrs"))
        .count();
    Ok((own, packages.len() - own))
}
