//! The ordinary day of a store: it is written, restarts, crashes and meets others, and loses no acknowledged write.

use crate::node::{Node, STORE, at, meet_with};
use crate::program::{Program, ROOT_KEY_FILE, Version};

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

#[test]
fn an_owned_store_keeps_its_writes_through_a_kill() {
    let program = Program::new(Version::Present);
    let mut owner = Node::new(&program, "owner", &["--store", STORE]);
    owner.set_many("a", OWNED_WRITES);
    owner.kill();
    owner.start();
    assert_eq!(owner.count(), OWNED_WRITES);
    owner.terminate();
}

#[test]
fn replicas_without_a_root_end_equal() {
    replicas_end_equal(false);
}

#[test]
fn replicas_with_a_root_end_equal() {
    replicas_end_equal(true);
}

/// A first replica writes alone and restarts. Two others join it in a line: `first`, `middle`, `last`. While the middle
/// is down, both ends write and restart; then it comes back, and all three have to end equal.
fn replicas_end_equal(has_root: bool) {
    let program = Program::new(Version::Present);
    let (kind, key) = if has_root {
        (program.rooted_kind(), &["--root-key", ROOT_KEY_FILE][..])
    } else {
        ("replicated".to_owned(), &[][..])
    };
    let store = format!("{STORE}={kind}");
    // An emulated node cannot read the owner of a socket.
    let options = ["--store", &store, "--allow", "any"];
    let mut first = Node::new(&program, "first", &[key, &options].concat());
    first.set_many("a", ALONE_WRITES);
    first.terminate();
    first.start();

    let arguments = [&options[..], &["--connect", first.url()]].concat();
    let mut middle = Node::new(&program, "middle", &arguments);
    meet_with(ALONE_WRITES, &[&first, &middle]);

    let arguments = ["--store", &store, "--connect", middle.url()];
    let mut last = Node::new(&program, "last", &arguments);
    for newcomer in [&middle, &last] {
        if has_root {
            // The empty path grants the whole store.
            first.ask(&["grant", &at(""), newcomer.key(), ""]);
        }
        newcomer.set_when_granted(newcomer.name());
    }

    middle.kill();
    first.set_many("b", APART_WRITES);
    last.set_many("c", APART_WRITES);
    for restart in 1..=RESTARTS {
        for end in [&mut first, &mut last] {
            end.set(&format!("restart{restart}.{}", end.name()), "1");
            match restart {
                KILLED_RESTART => end.kill(),
                _ => end.terminate(),
            }
            end.start();
        }
    }

    middle.start();
    // Each restart adds the bag above its two writes.
    let count = ALONE_WRITES + 2 + 2 * (APART_WRITES + RESTARTS) + RESTARTS;
    meet_with(count, &[&first, &middle, &last]);
    for mut replica in [first, middle, last] {
        replica.terminate();
    }
}
