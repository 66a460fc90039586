//! Nodes of an earlier release work with nodes of this version, and are upgraded. `cargo xtask compat` runs these tests.
//!
//! A test passes at once if the release lacks its subject. The modules are the parts of `--only`.

mod backlog;
mod cluster;
mod conflicts;
mod lines;
mod lists;
mod record;
mod upgrade;

use dhlrs_process_testkit::until;

use crate::node::{Node, at, meet};

/// Writes to each node.
const WRITES: usize = 300;
/// Writes after which a root compacts the history.
const MARK_WRITES: usize = 1_000;

/// Writes until `member` has reduced three more compaction points. Returns the number of new bag nodes.
///
/// A replica keeps the events since the compaction point before its last one.
fn compact(writer: &Node, member: &Node) -> usize {
    let prefixes = ["a", "b", "c"];
    for prefix in prefixes {
        let before = member.mark();
        writer.set_many(prefix, MARK_WRITES);
        until("the member reduces a Mark", || member.mark() > before);
    }
    prefixes.len() * MARK_WRITES
}

/// Leaves [`WRITES`] bag nodes, after sets, a removal and a move.
fn write_remove_and_move(node: &Node) {
    node.set_many("bag.n", WRITES);
    node.ask(&["rm", &at("bag.n1")]);
    node.ask(&["mv", &at("bag.n2"), &at("moved")]);
}

/// Each replica writes while the other is stopped. Then they meet.
fn apart(first: &mut Node, first_writes: fn(&Node), second: &mut Node, second_writes: fn(&Node)) {
    second.terminate();
    first_writes(first);
    first.terminate();
    second.start();
    second_writes(second);
    first.start();
    meet(&[first, second]);
}
