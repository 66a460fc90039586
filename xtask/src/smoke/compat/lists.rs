//! Lists keep their items and their order between this version and an earlier one that has documents.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value as Json, json};

use super::record::meet;
use crate::XtaskError;
use crate::smoke::{
    checks::Checks,
    node::{Node, Program, STORE},
    process::until,
};

pub(super) fn run(
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let earlier = Program::new(old, folder.join("old"))?;
    if !earlier.run(&["set", "--help"])?.contains("--parts") {
        return Ok(());
    }
    let present = Program::new(new, folder.join("new"))?;
    let store = format!("{STORE}=replicated");
    let mut hill = Node::new(&earlier, "hill", &["--store", &store])?;
    let mut coast = Node::new(
        &earlier,
        "coast",
        &["--store", &store, "--connect", hill.url()],
    )?;
    upgrade(&mut hill, &mut coast, new, checks)?;
    conflicts([&earlier, &present], &coast, &hill, checks)?;
    replicas(&mut coast, &mut hill, checks)?;
    relays(&earlier, &present, checks)
}

/// Two earlier replicas merge lists. Then `hill` is upgraded.
fn upgrade(
    hill: &mut Node,
    coast: &mut Node,
    new: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    set(hill, "appends", &records("ab"))?;
    set(hill, "removal", &records("abc"))?;
    meet(hill, coast)?;
    apart(
        hill,
        |hill| {
            append(hill, "appends", "cde")?;
            set(hill, "firsts", &records("abc"))?;
            hill.ask(&["rm", &at("removal.#1")]).map(drop)
        },
        coast,
        |coast| {
            append(coast, "appends", "fgh")?;
            set(coast, "firsts", &records("def"))?;
            set(coast, "removal.#1.n", &json!(1))
        },
    )?;
    let stored = rows(hill)?;
    hill.terminate()?;
    hill.upgrade(new);
    hill.start()?;
    meet(coast, hill)?;
    let is_same = rows(hill)? == stored;
    checks.equal(
        "the upgrade keeps labels and values",
        is_same,
        true,
        &[hill],
    );
    for (list, expected) in [
        ("appends", records("abcdefgh")),
        ("firsts", records("abcdef")),
        ("removal", json!([{"id": "a"}, {"n": 1}, {"id": "c"}])),
    ] {
        checks.equal(
            &format!("the earlier version has merged `{list}`"),
            get(coast, list)?,
            &expected,
            &[coast],
        );
        checks.equal(
            "this version has that order",
            get(hill, list)?,
            &expected,
            &[hill],
        );
        let places = 0..expected.as_array().map_or(0, Vec::len);
        let items: Result<Json, _> = places
            .map(|place| get(hill, &format!("{list}.#{place}")))
            .collect();
        checks.equal("`#N` counts in that order", items?, &expected, &[hill]);
    }
    Ok(())
}

/// Only a reader and a store of this version know the kind `removed`. No pair fails.
fn conflicts(
    [earlier, present]: [&Program; 2],
    old: &Node,
    new: &Node,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    for (about, reader, node, expected) in [
        ("this version lists half a record", present, new, true),
        (
            "an earlier reader gets no unknown kind",
            earlier,
            new,
            false,
        ),
        (
            "an earlier store ignores the request for it",
            present,
            old,
            false,
        ),
    ] {
        let listed = reader.run(&["conflicts", &at("removal"), "--via", node.url()])?;
        checks.equal(about, listed.contains("\tremoved\t"), expected, &[node]);
    }
    Ok(())
}

/// This version moves and inserts items, while the earlier one edits and appends.
fn replicas(old: &mut Node, new: &mut Node, checks: &mut Checks) -> Result<(), XtaskError> {
    set(new, "todo", &records("abcd"))?;
    set(new, "done", &records("e"))?;
    meet(old, new)?;
    apart(
        new,
        |new| {
            new.ask(&["mv", &at("todo.#3"), &at("todo.#0")])?;
            new.ask(&["mv", &at("todo.#2"), &at("done.#0")])?;
            insert(new, "todo", "f")
        },
        old,
        |old| {
            set(old, "todo.#3.id", &json!("D"))?;
            set(old, "todo.#1.id", &json!("B"))?;
            append(old, "todo", "g")
        },
    )?;
    checks.equal(
        "both have one state hash",
        old.state_hash()?,
        new.state_hash()?,
        &[old, new],
    );
    for (list, by_rank, by_label) in [("todo", "Dfacg", "acDfg"), ("done", "Be", "Be")] {
        checks.equal(
            &format!("edits follow the moved items of `{list}`"),
            get(new, list)?,
            records(by_rank),
            &[new],
        );
        checks.equal(
            "the earlier version has the same items",
            get(old, list)?,
            records(by_label),
            &[old],
        );
    }
    Ok(())
}

/// A list of this version reaches two further stores of it, through a mirror and a forward of the earlier one.
fn relays(earlier: &Program, present: &Program, checks: &mut Checks) -> Result<(), XtaskError> {
    let forward = format!("{STORE}/**=relay/main/passed");
    let source = Node::new(
        present,
        "source",
        &["--store", STORE, "--forward", &forward],
    )?;
    set(&source, "list", &records("abc"))?;
    source.ask(&["mv", &at("list.#2"), &at("list.#0")])?;
    let mirror = format!("mirrored=mirror:source/main/{STORE}");
    let relay = Node::new(
        earlier,
        "relay",
        &[
            "--store",
            &mirror,
            "--store",
            "passed",
            "--forward",
            "passed/**=target/main/forwarded",
            "--connect",
            source.url(),
        ],
    )?;
    let target = Node::new(
        present,
        "target",
        &[
            "--store",
            "mirrored=mirror:relay/main/mirrored",
            "--store",
            "forwarded",
            "--connect",
            relay.url(),
        ],
    )?;
    let mut arrives = |change: &str, ids: &str| {
        for store in ["mirrored", "forwarded"] {
            let shown = || export(&target, &format!("//{store}/list")).unwrap_or_default();
            until(|| Ok((shown() == records(ids)).then_some(())))?;
            checks.equal(
                &format!("{change} is {store}"),
                shown(),
                records(ids),
                &[&relay, &target],
            );
        }
        Ok(())
    };
    arrives("a move before the start", "cab")?;
    source.ask(&["mv", &at("list.#1"), &at("list.#-1")])?;
    arrives("a move", "cba")?;
    source.ask(&["mv", &at("list.#2"), &at("list.#1")])?;
    arrives("a move back", "cab")?;
    insert(&source, "list", "d")?;
    arrives("an insertion", "cdab")
}

/// Each replica writes while the other is stopped. Then they meet.
pub(super) fn apart(
    first: &mut Node,
    first_writes: fn(&Node) -> Result<(), XtaskError>,
    second: &mut Node,
    second_writes: fn(&Node) -> Result<(), XtaskError>,
) -> Result<(), XtaskError> {
    second.terminate()?;
    first_writes(first)?;
    first.terminate()?;
    second.start()?;
    second_writes(second)?;
    first.start()?;
    meet(first, second)
}

/// A list with a record for each letter.
fn records(ids: &str) -> Json {
    ids.chars().map(|id| json!({"id": id})).collect()
}

fn set(node: &Node, path: &str, document: &Json) -> Result<(), XtaskError> {
    node.ask(&["set", "--type", "json", &at(path), &document.to_string()])
        .map(drop)
}

fn append(node: &Node, list: &str, ids: &str) -> Result<(), XtaskError> {
    for id in ids.chars() {
        node.ask(&["append", &at(list), &json!({"id": id}).to_string()])?;
    }
    Ok(())
}

/// Inserts a record behind the first one.
fn insert(node: &Node, list: &str, id: &str) -> Result<(), XtaskError> {
    let record = json!({"id": id}).to_string();
    node.ask(&["append", "--position", "at:1", &at(list), &record])
        .map(drop)
}

/// The paths and values of all bag nodes.
fn rows(node: &Node) -> Result<BTreeSet<String>, XtaskError> {
    let rows = node.ask(&["query", &at("**")])?;
    Ok(rows.lines().map(str::to_owned).collect())
}

fn get(node: &Node, path: &str) -> Result<Json, XtaskError> {
    export(node, &at(path))
}

fn export(node: &Node, address: &str) -> Result<Json, XtaskError> {
    let text = node.ask(&["export", address])?;
    Ok(serde_json::from_str(&text).unwrap_or(Json::String(text)))
}

fn at(path: &str) -> String {
    format!("//{STORE}/{path}")
}
