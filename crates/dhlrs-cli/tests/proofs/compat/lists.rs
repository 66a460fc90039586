//! Lists keep their items and their order between this version and an earlier one that has documents.

use std::collections::BTreeSet;

use dhlrs_process_testkit::eventually;
use serde_json::{Value as Json, json};

use super::apart;
use crate::node::{Node, STORE, at, meet};
use crate::program::{Program, Version};

#[test]
#[ignore = "needs the program of a release"]
fn keep_their_order_through_an_upgrade_and_beside_an_earlier_replica() {
    let Some(earlier) = earlier_with_documents() else {
        return;
    };
    let store = format!("{STORE}=replicated");
    let mut hill = Node::new(&earlier, "hill", &["--store", &store]);
    let mut coast = Node::new(
        &earlier,
        "coast",
        &["--store", &store, "--connect", hill.url()],
    );
    merge_and_upgrade(&mut hill, &mut coast);

    // Only a reader and a store that both know the kind `removed` list half a record. No pair fails.
    let present = Program::new(Version::Present);
    let knows_kind = has_ranks(&earlier);
    for (reader, node, expected) in [
        (&present, &hill, true),
        (&earlier, &hill, knows_kind),
        (&present, &coast, knows_kind),
    ] {
        let listed = reader.run(&["conflicts", &at("removal"), "--via", node.url()]);
        assert_eq!(listed.contains("\tremoved\t"), expected, "{listed}");
    }
    move_beside_edits(&mut coast, &mut hill, has_ranks(&earlier));
}

/// A list of this version reaches two further stores of it, through a mirror and a forward of the earlier one.
#[test]
#[ignore = "needs the program of a release"]
fn keep_their_order_through_an_earlier_mirror_and_forward() {
    let Some(earlier) = earlier_with_documents() else {
        return;
    };
    let present = Program::new(Version::Present);
    let forward = format!("{STORE}/**=relay/main/passed");
    let source = Node::new(
        &present,
        "source",
        &["--store", STORE, "--forward", &forward],
    );
    set(&source, "list", &records("abc"));
    source.ask(&["mv", &at("list.#2"), &at("list.#0")]);
    let arguments = [
        &format!("--store=mirrored=mirror:source/main/{STORE}"),
        "--store=passed",
        "--forward=passed/**=target/main/forwarded",
        "--connect",
        source.url(),
    ];
    let relay = Node::new(&earlier, "relay", &arguments);
    let arguments = [
        "--store=mirrored=mirror:relay/main/mirrored",
        "--store=forwarded",
        "--connect",
        relay.url(),
    ];
    let target = Node::new(&present, "target", &arguments);
    let arrives = |ids: &str| {
        for store in ["mirrored", "forwarded"] {
            eventually(|| {
                let shown = target.try_ask(&["export", &format!("//{store}/list")])?;
                if shown.parse().is_ok_and(|shown: Json| shown == records(ids)) {
                    return Ok(());
                }
                Err(format!("`{store}` has {shown}, not the items {ids}"))
            });
        }
    };
    arrives("cab");
    source.ask(&["mv", &at("list.#1"), &at("list.#-1")]);
    arrives("cba");
    source.ask(&["mv", &at("list.#2"), &at("list.#1")]);
    arrives("cab");
    insert(&source, "list", "d");
    arrives("cdab");
}

fn earlier_with_documents() -> Option<Program> {
    let earlier = Program::new(Version::Earlier);
    earlier.has_option("set", "--parts").then_some(earlier)
}

/// Whether a release orders items by their ranks, and lists half records. Both came with 0.1.2.
fn has_ranks(earlier: &Program) -> bool {
    earlier.has_option("append", "--position")
}

/// Two earlier replicas merge lists. Then `hill` is upgraded.
fn merge_and_upgrade(hill: &mut Node, coast: &mut Node) {
    set(hill, "appends", &records("ab"));
    set(hill, "removal", &records("abc"));
    meet(&[hill, coast]);
    apart(
        hill,
        |hill| {
            append(hill, "appends", "cde");
            set(hill, "firsts", &records("abc"));
            hill.ask(&["rm", &at("removal.#1")]);
        },
        coast,
        |coast| {
            append(coast, "appends", "fgh");
            set(coast, "firsts", &records("def"));
            set(coast, "removal.#1.n", &json!(1));
        },
    );
    let stored = rows(hill);
    hill.terminate();
    hill.upgrade();
    hill.start();
    meet(&[coast, hill]);
    assert_eq!(rows(hill), stored);
    for (list, expected) in [
        ("appends", records("abcdefgh")),
        ("firsts", records("abcdef")),
        ("removal", json!([{"id": "a"}, {"n": 1}, {"id": "c"}])),
    ] {
        assert_eq!(get(coast, list), expected);
        assert_eq!(get(hill, list), expected);
        let indexes = 0..expected.as_array().unwrap().len();
        let items: Json = indexes
            .map(|index| get(hill, &format!("{list}.#{index}")))
            .collect();
        assert_eq!(items, expected);
    }
}

/// This version moves and inserts items, while the earlier one edits and appends. The edits follow the moved items.
fn move_beside_edits(old: &mut Node, new: &mut Node, old_has_ranks: bool) {
    set(new, "todo", &records("abcd"));
    set(new, "done", &records("e"));
    meet(&[old, new]);
    apart(
        new,
        |new| {
            new.ask(&["mv", &at("todo.#3"), &at("todo.#0")]);
            new.ask(&["mv", &at("todo.#2"), &at("done.#0")]);
            insert(new, "todo", "f");
        },
        old,
        |old| {
            set(old, "todo.#3.id", &json!("D"));
            set(old, "todo.#1.id", &json!("B"));
            append(old, "todo", "g");
        },
    );
    for (list, by_rank, by_label) in [("todo", "Dfacg", "acDfg"), ("done", "Be", "Be")] {
        assert_eq!(get(new, list), records(by_rank));
        let order = if old_has_ranks { by_rank } else { by_label };
        assert_eq!(get(old, list), records(order));
    }
}

/// A list with a record for each letter.
fn records(ids: &str) -> Json {
    ids.chars().map(|id| json!({"id": id})).collect()
}

fn set(node: &Node, path: &str, document: &Json) {
    node.ask(&["set", "--type", "json", &at(path), &document.to_string()]);
}

fn append(node: &Node, list: &str, ids: &str) {
    for id in ids.chars() {
        node.ask(&["append", &at(list), &json!({"id": id}).to_string()]);
    }
}

/// Inserts a record behind the first one.
fn insert(node: &Node, list: &str, id: &str) {
    let record = json!({"id": id}).to_string();
    node.ask(&["append", "--position", "at:1", &at(list), &record]);
}

/// The paths and values of all bag nodes.
fn rows(node: &Node) -> BTreeSet<String> {
    let rows = node.ask(&["query", &at("**")]);
    rows.lines().map(str::to_owned).collect()
}

fn get(node: &Node, path: &str) -> Json {
    node.ask(&["export", &at(path)]).parse().unwrap()
}
