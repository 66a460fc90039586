//! Collects the licence texts of the program's dependencies, which must be distributed with it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
};

use cargo_metadata::{CargoOpt, MetadataCommand};

use super::FEATURES;
use crate::{Workspace, XtaskError, tidy::packages_of};

/// The name prefixes of licence files.
const NAMES: [&str; 5] = ["licen", "unlicense", "copying", "copyright", "notice"];

/// Lists the packages, followed by each distinct licence text and the packages that use it.
pub(super) fn of_dependencies(workspace: &Workspace) -> Result<String, XtaskError> {
    let used = packages_of(workspace, "dhlrs-cli", &["--features", &FEATURES.join(",")])?;
    let used: BTreeSet<Vec<&str>> = used
        .iter()
        .map(|line| line.split(' ').take(2).collect())
        .collect();
    let features = FEATURES.map(|feature| format!("dhlrs-cli/{feature}"));
    let metadata = MetadataCommand::new()
        .current_dir(workspace.root())
        .features(CargoOpt::SomeFeatures(features.into()))
        .exec();
    let metadata = metadata.map_err(|error| XtaskError::new(format!("cargo metadata: {error}")))?;

    let mut page = "The program is built from Rust's standard library (MIT OR Apache-2.0), and from these packages.\n\n".to_owned();
    let mut holders = BTreeMap::<String, BTreeSet<&str>>::new();
    for package in metadata
        .packages
        .iter()
        .filter(|package| package.source.is_some())
    {
        let (name, version) = (package.name.as_str(), format!("v{}", package.version));
        if !used.contains(&vec![name, &version]) {
            continue;
        }
        let licence = package.license.as_deref().unwrap_or("see its text below");
        page += &format!("{name} {version}: {licence}\n");
        let folder = package.manifest_path.as_std_path().with_file_name("");
        let texts =
            texts(&folder).map_err(|error| XtaskError::io("cannot read", &folder, error))?;
        if texts.is_empty() {
            let source = package.repository.as_deref().unwrap_or("its authors");
            page += &format!("    The package has no licence file; see {source}\n");
        }
        for text in texts {
            holders.entry(text).or_default().insert(name);
        }
    }
    for (text, names) in holders {
        page += &format!(
            "\n======== {}\n\n{text}\n",
            Vec::from_iter(names).join(", ")
        );
    }
    Ok(page)
}

/// Reads a package's licence files, including those of C libraries in its subdirectories.
fn texts(package: &Path) -> io::Result<Vec<String>> {
    let (mut folders, mut texts) = (vec![package.to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().to_lowercase();
            if entry.file_type()?.is_dir() {
                folders.push(entry.path());
            } else if NAMES.iter().any(|start| name.starts_with(start)) && !name.ends_with(".rs") {
                texts.push(
                    String::from_utf8_lossy(&fs::read(entry.path())?)
                        .trim_end()
                        .to_owned(),
                );
            }
        }
    }
    Ok(texts)
}
