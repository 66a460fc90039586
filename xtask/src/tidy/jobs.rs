//! The table in `crates/README.md`: people write its jobs, crates and features, and `cargo tree` gives its counts.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{compiled_lines, graph::tree};
use crate::{Workspace, XtaskError};

const FILE: &str = "crates/README.md";

/// The file, and its text with the present counts.
pub(super) fn wanted(workspace: &Workspace) -> Result<(PathBuf, String), XtaskError> {
    let mut page = String::new();
    for line in workspace.read(FILE.as_ref())?.lines() {
        match line.split('|').collect::<Vec<_>>()[..] {
            ["", job, crates, features, _, _, _, ""] if crates.contains('`') => {
                let (own, others, lines) = counts(workspace, crates, features)?;
                let thousands = ((lines + 500) / 1_000).max(1);
                page +=
                    &format!("|{job}|{crates}|{features}| {own} | {others} | {thousands},000 |");
            }
            _ => page += line,
        }
        page.push('\n');
    }
    Ok((FILE.into(), page))
}

/// The numbers of our packages and of other packages that the cells of a row bring, and the number of our code lines.
fn counts(
    workspace: &Workspace,
    crates: &str,
    features: &str,
) -> Result<(usize, usize, usize), XtaskError> {
    // With a fixed target, the page is equal on all machines.
    let mut options = vec![
        "--target=x86_64-unknown-linux-gnu",
        "--edges=normal,build",
        "--no-default-features",
        "--format={p};{f}",
    ];
    for (option, cell) in [("--package", crates), ("--features", features)] {
        let names = cell.split('`').skip(1).step_by(2);
        options.extend(names.flat_map(|name| [option, name]));
    }
    let packages = tree(workspace, &options)?;
    let (mut own, mut others, mut lines) = (0, BTreeSet::new(), 0);
    for (package, features) in packages.iter().filter_map(|line| line.rsplit_once(';')) {
        let Some((name, _)) = package
            .split_once(' ')
            .filter(|_| package.starts_with("dhlrs"))
        else {
            others.insert(package);
            continue;
        };
        let folder = Path::new("crates").join(name).join("src");
        let features = Vec::from_iter(features.split(','));
        own += 1;
        lines += compiled_lines::of_module(workspace, &folder.join("lib.rs"), &folder, &features)?;
    }
    Ok((own, others.len(), lines))
}
