//! The steps of the day: an owned store, then replicated ones without a root and with one.

use std::path::Path;

use super::{
    checks::Checks,
    node::{Node, Program, STORE, Written},
    process::until,
};
use crate::XtaskError;

/// Writes to the owned store before SIGKILL.
const OWNED_WRITES: usize = 5_000;
/// Writes to the first replica before it meets others.
const ALONE_WRITES: usize = 3_000;
/// Writes to each end of the line while the replica between them is down, before the restarts.
const APART_WRITES: usize = 500;
/// Restarts of each end of the line meanwhile, with a write to it before each.
const RESTARTS: usize = 3;
/// The restart after SIGKILL. The others follow SIGTERM.
const KILLED_RESTART: usize = 2;

pub(super) const ROOT_KEY_FILE: &str = "root.key";
/// Digits of a state hash that a failed check prints.
const STATE_DIGITS: usize = 8;

type Part = fn(&Program, &mut Checks) -> Result<(), XtaskError>;

/// The parts of the day, by the names that their checks and directories have.
const PARTS: &[(&str, Part)] = &[
    ("owned", owned),
    ("without-root", without_root),
    ("with-root", with_root),
];

/// Runs all parts. An error ends only its part, and counts as a failed check.
pub(super) fn run(program: &Path, folder: &Path, checks: &mut Checks) -> Result<(), XtaskError> {
    for (name, part) in PARTS {
        checks.begin(name);
        let program = Program::new(program, folder.join(name))?;
        if let Err(error) = part(&program, checks) {
            checks.broken_off(&error);
        }
    }
    Ok(())
}

fn owned(program: &Program, checks: &mut Checks) -> Result<(), XtaskError> {
    let mut owner = Node::new(program, "owner", &["--store", STORE])?;
    let written = owner.set_many("a", OWNED_WRITES)?;
    checks.equal("writes acknowledged", written, OWNED_WRITES, &[&owner]);
    owner.kill();
    owner.start()?;
    let count = owner.count()?;
    checks.equal("nodes after SIGKILL", count, OWNED_WRITES, &[&owner]);
    owner.terminate()
}

fn without_root(program: &Program, checks: &mut Checks) -> Result<(), XtaskError> {
    replicated(program, None, checks)
}

fn with_root(program: &Program, checks: &mut Checks) -> Result<(), XtaskError> {
    let key = program.run(&["key", "--identity", ROOT_KEY_FILE])?;
    replicated(program, Some(key.trim()), checks)
}

/// A first replica writes alone and restarts. Two others join it in a line: `first`, `middle`, `last`. While the middle
/// is down, both ends write and restart; then it comes back, and all three have to end equal.
fn replicated(
    program: &Program,
    root: Option<&str>,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let mut store = format!("{STORE}=replicated");
    let mut arguments = vec!["--store"];
    if let Some(key) = root {
        store.push_str(&format!(",root={key}"));
        arguments.splice(0..0, ["--root-key", ROOT_KEY_FILE]);
    }
    arguments.push(&store);

    let mut first = Node::new(program, "first", &arguments)?;
    let written = first.set_many("a", ALONE_WRITES)?;
    let about = "writes to a single replica acknowledged";
    checks.equal(about, written, ALONE_WRITES, &[&first]);
    first.terminate()?;
    first.start()?;

    let arguments = ["--store", &store, "--connect", first.url()];
    let mut middle = Node::new(program, "middle", &arguments)?;
    let about = "a newcomer gets the writes from before a restart";
    same(about, &[&first, &middle], ALONE_WRITES, checks)?;

    let arguments = ["--store", &store, "--connect", middle.url()];
    let mut last = Node::new(program, "last", &arguments)?;
    let mut written = Written::default();
    for newcomer in [&middle, &last] {
        if root.is_some() {
            // The empty path grants the whole store.
            first.ask(&["grant", &format!("//{STORE}"), newcomer.key(), ""])?;
        }
        written += set_when_granted(newcomer)?;
    }
    let about = "first writes of two newcomers acknowledged";
    checks.equal(about, written, 2, &[&middle, &last]);

    middle.kill();
    let mut written = first.set_many("b", APART_WRITES)?;
    written += last.set_many("c", APART_WRITES)?;
    for restart in 1..=RESTARTS {
        for end in [&mut first, &mut last] {
            written += end.set(&format!("restart{restart}.{}", end.name()))?;
            match restart {
                KILLED_RESTART => end.kill(),
                _ => end.terminate()?,
            }
            end.start()?;
        }
    }
    let apart = 2 * (APART_WRITES + RESTARTS);
    let about = "writes to both ends of a broken line acknowledged";
    checks.equal(about, written, apart, &[&first, &last]);

    middle.start()?;
    // Each restart adds the bag above its two writes.
    let nodes = ALONE_WRITES + 2 + apart + RESTARTS;
    let about = "three replicas in a line end equal";
    same(about, &[&first, &middle, &last], nodes, checks)?;
    for mut replica in [first, middle, last] {
        replica.terminate()?;
    }
    Ok(())
}

/// Retries a write until it is acknowledged, since a grant takes a moment to arrive.
fn set_when_granted(node: &Node) -> Result<Written, XtaskError> {
    let mut written = Written::default();
    until(|| {
        written = node.set(node.name())?;
        Ok((written.acknowledged > 0).then_some(()))
    })?;
    Ok(written)
}

/// Waits until the replicas have one state. Then checks that, and the number of nodes in each.
pub(super) fn same(
    about: &str,
    replicas: &[&Node],
    expected: usize,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let mut states = Vec::new();
    let is_one = until(|| {
        states = replicas
            .iter()
            .map(|replica| replica.state_hash())
            .collect::<Result<_, _>>()?;
        let is_one = states.windows(2).all(|pair| pair[0] == pair[1]);
        Ok(is_one.then_some(()))
    })?;
    let mut passed = is_one.is_some();
    let mut found = Vec::new();
    for (replica, state) in replicas.iter().zip(&states) {
        let count = replica.count()?;
        passed &= count == expected;
        let state: String = state.chars().take(STATE_DIGITS).collect();
        found.push(format!("{count} (state {state}) at {}", replica.name()));
    }
    let expected = format!("{expected} nodes in the same state at each");
    checks.judge(passed, about, &found.join(", "), &expected, replicas);
    Ok(())
}
