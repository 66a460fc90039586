//! Three nodes in a line, of which the middle one has the other version.

use dhlrs_process_testkit::until;

use super::{WRITES, compact, write_remove_and_move};
use crate::node::{Node, STORE, at, meet_with};
use crate::program::Version::{Earlier, Present};
use crate::program::{Program, ROOT_KEY_FILE, Version};

const NAMES: [&str; 3] = ["first", "middle", "last"];
const LINES: [[Version; 3]; 2] = [[Earlier, Present, Earlier], [Present, Earlier, Present]];
/// A store that each node has for itself.
const OWNED: &str = "own";

#[test]
#[ignore = "needs the program of a release"]
fn each_version_shows_the_waiting_forward_of_the_other() {
    for (target, asker, words) in [
        (Earlier, Present, "forward_waiting"),
        (Present, Earlier, "waiting for the target"),
    ] {
        let forward = format!("{STORE}/**=far/away/main/in");
        let arguments = ["--store", STORE, "--forward", &forward];
        let mut node = Node::new(&Program::new(target), "first", &arguments);
        node.set("unsent", "1");
        let asker = Program::new(asker);
        until(words, || {
            asker.run(&["status", "--via", node.url()]).contains(words)
        });
        node.terminate();
    }
}

/// All nodes write paths of their own and one that they share. Then the last one removes and moves nodes of the first one.
#[test]
#[ignore = "needs the program of a release"]
fn writes_and_requests_pass_through_the_other_version() {
    let store = format!("{STORE}=replicated");
    let owned = format!("{OWNED}=owned");
    for versions in LINES {
        println!("{versions:?}");
        let mut nodes: Vec<Node> = Vec::new();
        for (version, name) in versions.into_iter().zip(NAMES) {
            let mut arguments = vec!["--store", &store, "--store", &owned];
            if let Some(before) = nodes.last() {
                arguments.extend(["--connect", before.url()]);
            }
            let node = Node::new(&Program::new(version), name, &arguments);
            node.set_many(name, WRITES);
            node.set("shared", "1");
            nodes.push(node);
        }
        let all @ [_, _, last] = [&nodes[0], &nodes[1], &nodes[2]];
        let count = NAMES.len() * WRITES + 1;
        meet_with(count, &all);
        last.ask(&["rm", &at("first1")]);
        last.ask(&["mv", &at("first2"), &at("moved")]);
        meet_with(count - 1, &all);

        let address = format!("first/main/{OWNED}/asked");
        assert_eq!(last.ask(&["set", &address, "7"]).trim(), "1");
        assert_eq!(last.ask(&["get", &address]).trim(), "7");
        let change = last.ask(&["watch", &address, "--from", "1", "--count", "1"]);
        assert_eq!(change.trim(), "1 insert asked - -> 7");
        // Each way has a node of the release, so nobody knows whether a write changed anything.
        let written = last.ask(&["set", &address, "8", "--json"]);
        assert!(!written.contains("changed"), "{written}");
        nodes.iter_mut().for_each(Node::terminate);
    }
}

/// The first node has the root key, and compacts the history. The last one then gets the compaction point's checkpoint from
/// the middle one, which has encoded it itself. It takes the checkpoint only if its bytes have the hash that the root has
/// signed.
#[test]
#[ignore = "needs the program of a release"]
fn a_newcomer_takes_the_checkpoint_of_the_other_version() {
    for versions in LINES {
        println!("{versions:?}");
        let [first, middle, last] = versions.map(Program::new);
        let store = format!("{STORE}={}", first.rooted_kind());
        let mut first = Node::new(
            &first,
            "first",
            &["--store", &store, "--root-key", ROOT_KEY_FILE],
        );
        write_remove_and_move(&first);
        let mut middle = Node::new(
            &middle,
            "middle",
            &["--store", &store, "--connect", first.url()],
        );
        meet_with(WRITES, &[&first, &middle]);
        let count = WRITES + compact(&first, &middle);
        meet_with(count, &[&first, &middle]);
        first.terminate();

        let store = format!("{store},retain=all");
        let mut last = Node::new(
            &last,
            "last",
            &["--store", &store, "--connect", middle.url()],
        );
        meet_with(count, &[&middle, &last]);
        // It keeps every event that it gets, so it has got no early one.
        let refusal = last.try_ask(&["log", &at("bag.n3")]).unwrap_err();
        assert!(refusal.contains("since history was compacted"), "{refusal}");
        middle.terminate();
        last.terminate();
    }
}
