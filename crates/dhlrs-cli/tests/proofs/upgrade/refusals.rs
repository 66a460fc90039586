//! The two versions do not link. Both ends name the node that needs the upgrade, and that node keeps its writes.

use super::{asks_for_upgrade, await_refusal, lists_other_version};
use crate::node::{Node, STORE, at, meet_with};
use crate::program::{Program, Version};

/// The writes of each replica before they part, and again while they are apart.
const WRITES: usize = 300;

#[test]
#[ignore = "needs the program of a release"]
fn an_earlier_replica_that_dials_delivers_its_writes_after_its_upgrade() {
    let (mut listener, mut dialler) = linked_replicas();
    is_refused_until_upgraded(&mut dialler, &mut listener);
}

#[test]
#[ignore = "needs the program of a release"]
fn an_earlier_replica_that_listens_delivers_its_writes_after_its_upgrade() {
    let (mut listener, mut dialler) = linked_replicas();
    is_refused_until_upgraded(&mut listener, &mut dialler);
}

#[test]
#[ignore = "needs the program of a release"]
fn a_present_node_refuses_an_earlier_command() {
    // The node must name the command, whose name is random.
    refuses_a_command(Version::Present, Version::Earlier, "");
}

#[test]
#[ignore = "needs the program of a release"]
fn a_present_command_refuses_an_earlier_node() {
    refuses_a_command(Version::Earlier, Version::Present, "hub/main`");
}

/// A replica of the earlier version that listens, and one that dials it. Both have the writes of both.
fn linked_replicas() -> (Node, Node) {
    let program = Program::new(Version::Earlier);
    let store = format!("{STORE}=replicated");
    let listener = Node::new(&program, "hub", &["--store", &store]);
    let arguments = ["--store", &store, "--connect", listener.url()];
    let dialler = Node::new(&program, "field", &arguments);
    listener.set_many("a", WRITES);
    dialler.set_many("b", WRITES);
    meet_with(2 * WRITES, &[&listener, &dialler]);
    (listener, dialler)
}

/// `late` writes offline, while `early` is upgraded.
fn is_refused_until_upgraded(late: &mut Node, early: &mut Node) {
    early.terminate();
    late.set_many("offline", WRITES);
    early.upgrade();
    early.start();
    early.set_many("upgraded", WRITES);

    let name = format!("{}/main`", late.name());
    await_refusal(early.process(), &name);
    await_refusal(late.process(), &name);
    let status = early.ask(&["status", "--json"]);
    assert!(lists_other_version(&status, &name), "{status}");
    assert_eq!((early.count(), late.count()), (3 * WRITES, 3 * WRITES));

    late.terminate();
    late.upgrade();
    late.start();
    meet_with(4 * WRITES, &[early, late]);
    let last = early.ask(&["get", &at(&format!("offline{WRITES}"))]);
    assert_eq!(last.trim(), WRITES.to_string());
}

fn refuses_a_command(of_node: Version, of_command: Version, name: &str) {
    let hub = Node::new(&Program::new(of_node), "hub", &["--store", STORE]);
    let set = ["set", &at("a"), "1", "--via", hub.url()];
    let errors = Program::new(of_command).try_run(&set, "").unwrap_err();
    assert!(asks_for_upgrade(&errors, name), "{errors}");
    assert!(
        of_command == Version::Earlier || errors.contains("use the same version"),
        "{errors}"
    );
    await_refusal(hub.process(), name);
    assert_eq!(hub.count(), 0);
}
