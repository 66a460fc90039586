//! `cargo xtask compat`: nodes of an earlier version and of this one replicate a store, and pass on requests.

use std::{
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
};

use super::{
    PACKAGE, PROGRAM, build,
    checks::Checks,
    day::same,
    found, new_folder,
    node::{Node, Program, STORE},
};
use crate::{Workspace, XtaskError, earlier::Earlier, report, workspace::succeed};

/// The first version whose nodes and data have to keep working.
const RELEASED: &str = "24864c5";
/// Writes to each node.
const WRITES: usize = 300;
/// So many commands of [`WINDOW_PART_WRITES`] writes replace all changes that a store keeps for watches.
const WINDOW_PARTS: usize = 21;
const WINDOW_PART_WRITES: usize = 5_000;
const NAMES: [&str; 3] = ["first", "middle", "last"];
/// A store that each node has for itself.
const OWNED: &str = "own";

/// Options of `cargo xtask compat`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The commit of the earlier version. It is built from the Git history, which takes some minutes the first time
    #[arg(value_name = "COMMIT", default_value = RELEASED)]
    commit: String,
    /// Uses this program as the earlier version, and builds none
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// Lets three nodes in a line replicate a store: the earlier version at both ends, then in the middle. The last one also asks
/// the first one for a store of its own. Then this version opens data of the earlier one.
/// Prints a line for each check. `true` if all passed.
///
/// # Errors
///
/// When a program cannot be built or found, or there is no place for temporary files.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let old = match &options.program {
        Some(path) => path.clone(),
        None => build_commit(workspace, &options.commit)?,
    };
    let (old, new) = (found(&old)?, found(&build(workspace)?)?);
    let folder = new_folder("dhlrs-compat-")?;
    let mut checks = Checks::default();
    for (name, programs) in [
        ("old-new-old", [&old, &new, &old]),
        ("new-old-new", [&new, &old, &new]),
    ] {
        checks.begin(name);
        if let Err(error) = line(programs, &folder.path().join(name), &mut checks) {
            checks.broken_off(&error);
        }
    }
    checks.begin("upgrade");
    if let Err(error) = upgrade(&old, &new, folder.path(), &mut checks) {
        checks.broken_off(&error);
    }
    report(&checks.to_string());
    Ok(checks.all_passed())
}

/// All nodes write paths of their own and one that they share. Then the last one removes and moves nodes of the first one.
fn line(programs: [&PathBuf; 3], folder: &Path, checks: &mut Checks) -> Result<(), XtaskError> {
    fs::create_dir(folder).map_err(|error| XtaskError::io("cannot make", folder, error))?;
    let store = format!("{STORE}=replicated");
    let owned = format!("{OWNED}=owned");
    let mut nodes: Vec<Node> = Vec::new();
    for (program, name) in programs.into_iter().zip(NAMES) {
        let program = Program::new(program, folder.join(name))?;
        let mut arguments = vec!["--store", store.as_str(), "--store", owned.as_str()];
        if let Some(before) = nodes.last() {
            arguments.extend(["--connect", before.url()]);
        }
        let node = Node::new(&program, name, &arguments)?;
        let written = node.set_many(name, WRITES)?;
        checks.equal(
            &format!("writes to {name} acknowledged"),
            written,
            WRITES,
            &[&node],
        );
        node.set("shared")?;
        nodes.push(node);
    }
    let replicas: Vec<&Node> = nodes.iter().collect();
    let count = NAMES.len() * WRITES + 1;
    same("all get the writes of all", &replicas, count, checks)?;
    if let Some(last) = nodes.last() {
        last.ask(&["rm", &format!("//{STORE}/first1")])?;
        let (from, to) = (format!("//{STORE}/first2"), format!("//{STORE}/moved"));
        last.ask(&["mv", &from, &to])?;
    }
    same(
        "a removal and a move reach all",
        &replicas,
        count - 1,
        checks,
    )?;
    if let [first, _, last] = replicas.as_slice() {
        pass_on(first, last, checks)?;
    }
    for mut node in nodes {
        node.terminate()?;
    }
    Ok(())
}

/// The last node writes, reads and watches a store of the first one, over the node between them.
fn pass_on(first: &Node, last: &Node, checks: &mut Checks) -> Result<(), XtaskError> {
    let address = format!("{}/main/{OWNED}/asked", first.name());
    let both = [first, last];
    let revision = last.ask(&["set", &address, "7"])?;
    checks.equal("a set is passed on", revision.trim(), 1, &both);
    let value = last.ask(&["get", &address])?;
    checks.equal("a get is passed on", value.trim(), 7, &both);
    let change = last.ask(&["watch", &address, "--from", "1", "--count", "1"])?;
    let expected = "1 insert asked - -> 7";
    checks.equal("a watch is passed on", change.trim(), expected, &both);
    Ok(())
}

/// The earlier version leaves a checkpoint and a log in an owned and a replicated store. This one opens them, and then a
/// checkpoint of its own.
fn upgrade(old: &Path, new: &Path, folder: &Path, checks: &mut Checks) -> Result<(), XtaskError> {
    let store = format!("//{STORE}");
    let at = |path: &str| format!("{store}/{path}");
    for authority in ["owned", "replicated"] {
        let program = Program::new(old, folder.join(authority))?;
        let mut node = Node::new(
            &program,
            "first",
            &["--store", &format!("{STORE}={authority}")],
        )?;
        node.set_many("bag.n", WRITES)?;
        node.ask(&["rm", &at("bag.n1")])?;
        node.ask(&["mv", &at("bag.n2"), &at("moved")])?;
        for writer in ["earlier", "new"] {
            node.ask(&["checkpoint", &store])?;
            // A node begins at a checkpoint only when watches can no longer resume before it.
            for part in 0..WINDOW_PARTS {
                node.set_many(&format!("{writer}{part}.n"), WINDOW_PART_WRITES)?;
            }
            let before = node.ask(&["export", "--typed", &store])?;
            node.terminate()?;
            node.upgrade(new);
            node.start()?;
            let is_same = node.ask(&["export", "--typed", &store])? == before;
            let what = format!("{authority} data of the {writer} version exports the same");
            checks.equal(&what, is_same, true, &[&node]);
        }
    }
    Ok(())
}

/// Builds the program of a commit, in a folder of its own below the target directory.
fn build_commit(workspace: &Workspace, commit: &str) -> Result<PathBuf, XtaskError> {
    let earlier = Earlier::extract(workspace, commit)?;
    let mut cargo = earlier.cargo(workspace);
    cargo
        .args(["build", "--locked", "--release", "--package", PACKAGE])
        // Earlier release profiles took a quarter of an hour.
        .env("CARGO_PROFILE_RELEASE_LTO", "off")
        .env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16")
        .env("CARGO_PROFILE_RELEASE_DEBUG", "false");
    succeed(&mut cargo)?;
    Ok(earlier
        .target
        .join("release")
        .join(format!("{PROGRAM}{EXE_SUFFIX}")))
}
