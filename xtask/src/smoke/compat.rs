//! `cargo xtask compat`: nodes of an earlier version work with nodes of this one, and are upgraded.

mod backlog;
mod cluster;
mod conflicts;
mod lists;
mod record;

use std::{
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
};

use clap::ValueEnum;

use super::{
    PACKAGE, PROGRAM, build_with,
    checks::Checks,
    day::{ROOT_KEY_FILE, same},
    found, new_folder,
    node::{Node, Program, STORE, Written},
    process::until,
};
use crate::{
    Workspace, XtaskError,
    earlier::{Earlier, RELEASES, ready_program},
    pipeline::run::in_background,
    pipeline::with_release,
    report,
    workspace::succeed,
};

/// Writes to each node.
const WRITES: usize = 300;
/// So many commands of [`WINDOW_PART_WRITES`] writes replace all changes that a store keeps for watches.
const WINDOW_PARTS: usize = 21;
const WINDOW_PART_WRITES: usize = 5_000;
/// Writes after which a root compacts the history.
const MARK_WRITES: usize = 1_000;
const NAMES: [&str; 3] = ["first", "middle", "last"];
/// A store that each node has for itself.
const OWNED: &str = "own";
/// The releases, each with its tests in `dhlrs-cli`. Those of guards need the library: a
/// command line sends no plain write behind a guarded one.
const CLI_TESTS: [(&str, &str); 32] = [
    ("47a1107", "is_followed_by_a_mirror"),
    ("47a1107", "shares_rights_as_a_member"),
    ("47a1107", "passes_live_queries_on"),
    ("0707850", "passes_requests_for_backlogs_on"),
    ("a7a8b6a", "passes_requests_for_backlogs_on"),
    ("47a1107", "passes_requests_for_backlogs_on"),
    ("0707850", "passes_locks_on"),
    ("a7a8b6a", "passes_locks_on"),
    ("a7a8b6a", "works_as_a_limited_neighbour"),
    ("0707850", "has_a_link_in_clear"),
    ("24864c5", "refuses_a_guarded_write"),
    ("0707850", "refuses_a_guarded_write"),
    ("0707850", "passes_guarded_writes_on"),
    ("0707850", "passes_shares_on"),
    ("24864c5", "exchanges_forwards"),
    ("0707850", "exchanges_forwards"),
    ("a7a8b6a", "exchanges_forwards"),
    ("0707850", "forwards_the_write_of_a_rule"),
    ("a7a8b6a", "forwards_the_write_of_a_rule"),
    ("a7a8b6a", "leads_workers_whose_jobs_are_delayed"),
    ("47a1107", "passes_guarded_writes_on"),
    ("47a1107", "works_as_a_limited_neighbour"),
    ("47a1107", "exchanges_forwards"),
    ("47a1107", "forwards_the_write_of_a_rule"),
    ("47a1107", "leads_workers_whose_jobs_are_delayed"),
    ("9e6b590", "is_followed_by_a_mirror"),
    ("9e6b590", "passes_live_queries_on"),
    ("9e6b590", "passes_guarded_writes_on"),
    ("9e6b590", "works_as_a_limited_neighbour"),
    ("9e6b590", "exchanges_forwards"),
    ("9e6b590", "forwards_the_write_of_a_rule"),
    ("9e6b590", "leads_workers_whose_jobs_are_delayed"),
];

/// Options of `cargo xtask compat`.
#[derive(Debug, Default, clap::Args)]
pub struct Options {
    /// The commit of the earlier version; by default each release is tried. It is built from the Git history, which takes
    /// some minutes the first time, unless `$DHLRS_RELEASES` names a directory with the program `dhlrs-COMMIT`
    #[arg(value_name = "COMMIT")]
    commit: Option<String>,
    /// Uses this program as the earlier version, and does not build COMMIT
    #[arg(long, value_name = "PATH", requires = "commit")]
    program: Option<PathBuf>,
    /// Uses this program as the present version; by default `dhlrs` is built for release
    #[arg(long, value_name = "PATH")]
    present: Option<PathBuf>,
    /// Runs only these parts
    #[arg(long, value_name = "PART", value_delimiter = ',')]
    only: Vec<Part>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Part {
    /// Three nodes in a line replicate a store, pass on requests, and join at a compaction point
    Lines,
    /// This version opens large stores of the earlier one
    Upgrade,
    /// A record is saved whole beside concurrent changes, if the earlier version has counters
    Record,
    /// Lists keep their order through an upgrade, a mirror and a forward, if the earlier version has documents
    Lists,
    /// Nodes stay in sync across compaction points with open conflicts, whichever version has the root key
    Conflicts,
    /// A gateway of 0.1.1 or later is upgraded with partly delivered backlogs; this needs Redis and Python
    Backlog,
    /// A cluster is upgraded under writes with one step back, if the earlier version has clusters
    Cluster,
    /// The earlier version gets requests that it does not know; this compiles the tests
    Requests,
}

/// Tries this version with each earlier one, and prints a line for each check. `true` if all passed.
///
/// # Errors
///
/// When a program cannot be built or found, or there is no place for temporary files.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let commits = match &options.commit {
        Some(commit) => vec![commit.as_str()],
        None => RELEASES.to_vec(),
    };
    let new = match &options.present {
        Some(path) => found(path)?,
        None => found(&build_with(workspace, "release", &["redis"])?)?,
    };
    let parts = match options.only.is_empty() {
        true => Part::value_variants(),
        false => &options.only,
    };
    let mut checks = Checks::default();
    for commit in commits {
        let old = found(&match (&options.program, ready_program(commit)) {
            (Some(path), _) => path.clone(),
            (None, Some(ready)) => ready,
            (None, None) => build_commit(workspace, commit)?,
        })?;
        for part in parts {
            let folder = new_folder("dhlrs-compat-")?;
            let (folder, checks) = (folder.path(), &mut checks);
            checks.begin(&format!("{commit} {part:?}").to_lowercase());
            let outcome = match part {
                Part::Lines => lines(commit, &old, &new, folder, checks),
                Part::Upgrade => upgrade(&old, &new, folder, checks),
                Part::Record => record::save(&old, &new, folder, checks),
                Part::Lists => lists::run(&old, &new, folder, checks),
                Part::Conflicts => conflicts::run(&old, &new, folder, checks),
                Part::Backlog => backlog::upgrade(workspace, &old, &new, folder, checks),
                Part::Cluster => cluster::upgrade(&old, &new, folder, checks),
                Part::Requests => requests(workspace, commit, &old, checks),
            };
            if let Err(error) = outcome {
                checks.broken_off(&error);
            }
        }
    }
    report(&checks.to_string());
    Ok(checks.all_passed())
}

fn requests(
    workspace: &Workspace,
    commit: &str,
    old: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    for (_, test) in CLI_TESTS.iter().filter(|(of, _)| commit.starts_with(of)) {
        checks.equal(test, with_release(workspace, old, test)?, true, &[]);
    }
    Ok(())
}

/// Lets three nodes in a line replicate a store: the program of `commit` at both ends, then in the middle. The last one also
/// asks the first one for a store of its own. The same lines join a store at a compaction point.
fn lines(
    commit: &str,
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    for (name, programs, stuck) in [
        ("old-new-old", [old, new, old], "forward_waiting"),
        ("new-old-new", [new, old, new], "waiting for the target"),
    ] {
        checks.begin(&format!("{commit} {name}"));
        status(
            programs[0],
            programs[1],
            stuck,
            &folder.join(format!("{name}-status")),
            checks,
        )?;
        line(programs, &folder.join(name), checks)?;
        marks(programs, &folder.join(format!("{name}-marks")), checks)?;
    }
    Ok(())
}

/// One version asks the other for its status while a forward there has no target.
fn status(
    target: &Path,
    asker: &Path,
    expected: &str,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    fs::create_dir(folder).map_err(|error| XtaskError::io("cannot make", folder, error))?;
    let (target, asker) = (
        Program::new(target, folder.join("target"))?,
        Program::new(asker, folder.join("asker"))?,
    );
    let forward = format!("{STORE}/**=far/away/main/in");
    let mut node = Node::new(
        &target,
        NAMES[0],
        &["--store", STORE, "--forward", &forward],
    )?;
    node.set("unsent")?;
    let shown = until(|| {
        Ok(asker
            .run(&["status", "--via", node.url()])?
            .contains(expected)
            .then_some(()))
    })?;
    checks.equal(
        &format!("the status shows `{expected}`"),
        shown.is_some(),
        true,
        &[&node],
    );
    node.terminate()
}

/// All nodes write paths of their own and one that they share. Then the last one removes and moves nodes of the first one.
fn line(programs: [&Path; 3], folder: &Path, checks: &mut Checks) -> Result<(), XtaskError> {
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

/// The first node has the root key, and compacts the history. The last one then gets the compaction point's checkpoint from
/// the middle one, which has encoded it itself. It takes the checkpoint only if its bytes have the hash that the root has
/// signed.
fn marks(programs: [&Path; 3], folder: &Path, checks: &mut Checks) -> Result<(), XtaskError> {
    fs::create_dir(folder).map_err(|error| XtaskError::io("cannot make", folder, error))?;
    let program = |place: usize| Program::new(programs[place], folder.join(NAMES[place]));
    let first = program(0)?;
    let store = format!("{STORE}={}", rooted(&first)?);
    let arguments = ["--store", &store, "--root-key", ROOT_KEY_FILE];
    let mut first = Node::new(&first, NAMES[0], &arguments)?;
    first.set_many("bag.n", WRITES)?;
    remove_and_move(&first)?;
    let arguments = ["--store", &store, "--connect", first.url()];
    let mut middle = Node::new(&program(1)?, NAMES[1], &arguments)?;
    let mut count = WRITES;
    let both = [&first, &middle];
    same("a member gets the history", &both, count, checks)?;
    // A replica keeps the events since the compaction point before its last one.
    for prefix in ["a", "b", "c"] {
        let before = middle.mark()?;
        first.set_many(prefix, MARK_WRITES)?;
        count += MARK_WRITES;
        let marked = until(|| Ok((middle.mark()? > before).then_some(())))?;
        checks.equal("the member reduces a Mark", marked.is_some(), true, &both);
    }
    same("both are equal after Marks", &both, count, checks)?;
    first.terminate()?;
    let store = format!("{store},retain=all");
    let arguments = ["--store", &store, "--connect", middle.url()];
    let mut last = Node::new(&program(2)?, NAMES[2], &arguments)?;
    let about = "a newcomer takes the member's checkpoint of a Mark";
    same(about, &[&middle, &last], count, checks)?;
    // It keeps every event that it gets.
    let refusal = last.refusal(&["log", &format!("//{STORE}/bag.n3")])?;
    let compacted = refusal.is_some_and(|text| text.contains("since history was compacted"));
    checks.equal("the newcomer got no early event", compacted, true, &[&last]);
    middle.terminate()?;
    last.terminate()
}

/// Makes a root key, and returns the kind of store that it governs.
fn rooted(program: &Program) -> Result<String, XtaskError> {
    let key = program.run(&["key", "--identity", ROOT_KEY_FILE])?;
    Ok(format!("replicated,root={}", key.trim()))
}

fn remove_and_move(node: &Node) -> Result<(), XtaskError> {
    let at = |path: &str| format!("//{STORE}/{path}");
    node.ask(&["rm", &at("bag.n1")])?;
    node.ask(&["mv", &at("bag.n2"), &at("moved")]).map(drop)
}

/// The earlier version leaves a checkpoint and a log in each kind of store. This one opens them, and then a checkpoint of its
/// own.
fn upgrade(old: &Path, new: &Path, folder: &Path, checks: &mut Checks) -> Result<(), XtaskError> {
    let store = format!("//{STORE}");
    for authority in ["owned", "replicated", "rooted"] {
        let program = Program::new(old, folder.join(authority))?;
        let (kind, key) = match authority {
            "rooted" => (rooted(&program)?, &["--root-key", ROOT_KEY_FILE][..]),
            _ => (authority.to_owned(), &[][..]),
        };
        let kind = format!("{STORE}={kind}");
        let mut node = Node::new(&program, "first", &[&["--store", &kind], key].concat())?;
        node.set_many("bag.n", WRITES)?;
        remove_and_move(&node)?;
        for writer in ["earlier", "new"] {
            node.ask(&["checkpoint", &store])?;
            // A node begins at a checkpoint only when watches can no longer resume before it.
            let mut written = Written::default();
            for part in 0..WINDOW_PARTS {
                written += node.set_many(&format!("{writer}{part}.n"), WINDOW_PART_WRITES)?;
            }
            let what = format!("the {writer} version writes to the {authority} data");
            checks.equal(&what, written, WINDOW_PARTS * WINDOW_PART_WRITES, &[&node]);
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

/// Builds the program of a commit, in a directory of its own below the target directory.
fn build_commit(workspace: &Workspace, commit: &str) -> Result<PathBuf, XtaskError> {
    let earlier = Earlier::extract(workspace, commit)?;
    let mut cargo = earlier.cargo(workspace);
    cargo
        .args(["build", "--locked", "--release", "--package", PACKAGE])
        // Earlier release profiles took a quarter of an hour.
        .env("CARGO_PROFILE_RELEASE_LTO", "off")
        .env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "16")
        .env("CARGO_PROFILE_RELEASE_DEBUG", "false");
    let manifest = fs::read_to_string(earlier.source.join("crates/dhlrs-cli/Cargo.toml"));
    if manifest.is_ok_and(|text| text.contains("\"dhlrs/redis\"")) {
        cargo.args(["--features", "redis"]);
    }
    succeed(&mut in_background(&cargo))?;
    Ok(earlier
        .target
        .join("release")
        .join(format!("{PROGRAM}{EXE_SUFFIX}")))
}
