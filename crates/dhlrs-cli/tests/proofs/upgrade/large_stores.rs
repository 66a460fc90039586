//! This version opens large stores of the earlier one.

use crate::node::{Node, STORE, at};
use crate::program::{Program, ROOT_KEY_FILE, Version};

/// So many commands of [`WINDOW_PART_WRITES`] writes replace all changes that a store keeps for watches.
const WINDOW_PARTS: usize = 21;
const WINDOW_PART_WRITES: usize = 5_000;

#[test]
#[ignore = "needs the program of a release"]
fn an_owned_store_exports_the_same() {
    exports_the_same(&Program::new(Version::Earlier), "owned", &[]);
}

#[test]
#[ignore = "needs the program of a release"]
fn a_replica_exports_the_same() {
    exports_the_same(&Program::new(Version::Earlier), "replicated", &[]);
}

#[test]
#[ignore = "needs the program of a release"]
fn a_replica_with_a_root_exports_the_same() {
    let program = Program::new(Version::Earlier);
    exports_the_same(
        &program,
        &program.rooted_kind(),
        &["--root-key", ROOT_KEY_FILE],
    );
}

/// The earlier version leaves a checkpoint and a log. This one opens them, and then a checkpoint of its own.
fn exports_the_same(earlier: &Program, kind: &str, more: &[&str]) {
    let store = format!("{STORE}={kind}");
    let mut node = Node::new(earlier, "first", &[&["--store", &store], more].concat());
    node.set_many("bag.n", 300);
    node.ask(&["rm", &at("bag.n1")]);
    node.ask(&["mv", &at("bag.n2"), &at("moved")]);
    for writer in ["earlier", "new"] {
        node.ask(&["checkpoint", &at("")]);
        // A node begins at a checkpoint only when watches can no longer resume before it.
        for part in 0..WINDOW_PARTS {
            node.set_many(&format!("{writer}{part}.n"), WINDOW_PART_WRITES);
        }
        let export = ["export", "--typed", &at("")];
        let before = node.ask(&export);
        node.terminate();
        node.upgrade();
        node.start();
        // The exports are too long for `assert_eq!` to print.
        assert!(
            node.ask(&export) == before,
            "the data of the {writer} version differs"
        );
    }
}
