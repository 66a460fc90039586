//! Counters, policies, conflicts, appends and tokens, with real processes.

use std::process::Command;

use dhlrs::Node;
use dhlrs_process_testkit::PATIENCE;
use futures_util::future::try_join_all;
use serde_json::Value as Json;

use crate::{
    replicas::{field, until_equal},
    world::{Running, Server, World},
};

fn start(world: &World, name: &str, more: &[&str]) -> Server {
    field(world, &format!("{name}/main"), &world.path(name), more)
}

/// Starts a node that connects to these, and waits until all are equal.
fn courier(world: &World, nodes: &[&Server]) -> Server {
    let connects: Vec<&str> = nodes
        .iter()
        .flat_map(|node| ["--connect", &node.url])
        .collect();
    let courier = start(world, "courier", &connects);
    until_equal(world, &[nodes, &[&courier]].concat());
    courier
}

/// Adds an amount so many times, each acknowledged.
async fn add(node: &Server, times: usize, amount: i64) {
    let client = Node::client(&node.url).unwrap().start().await.unwrap();
    client.connected(PATIENCE).await.unwrap();
    let store = client.remote(&format!("{}/field", node.name).parse().unwrap());
    let adds = (0..times).map(|_| store.add("visits", amount).timeout(PATIENCE).into_future());
    try_join_all(adds).await.unwrap();
}

#[tokio::test]
async fn three_separated_nodes_count_through_kills_and_a_restored_backup() {
    let world = World::new();
    let shell = |line: &str| {
        let mut shell: Command = world.shell(line);
        assert!(
            shell
                .current_dir(world.path(""))
                .status()
                .unwrap()
                .success()
        );
    };
    let mut nodes = Vec::new();
    for (name, amount) in [("a", 1), ("b", 10_000), ("c", -100_000_000)] {
        for round in 0..4 {
            let node = start(&world, name, &[]);
            add(&node, 250, amount).await;
            match (name, round) {
                // The courier takes the second round along. The third exists only in the directory that is lost.
                ("b", 1) => drop(courier(&world, &[&node])),
                (_, 3) => {
                    nodes.push(node);
                    break;
                }
                _ => {}
            }
            node.kill();
            match (name, round) {
                ("b", 0) => shell("cp -r b backup"),
                ("b", 2) => shell("rm -r b && mv backup b"),
                _ => {}
            }
        }
    }
    let _courier = courier(&world, &Vec::from_iter(&nodes));
    let sum = 1_000 + 750 * 10_000 - 1_000 * 100_000_000_i64;
    for node in &nodes {
        assert_eq!(
            node.dhlrs(&world, &["get", "//field/visits"]).ok().trim(),
            sum.to_string()
        );
    }
}

#[test]
fn get_after_waits_during_a_partition_and_then_shows_the_write() {
    let world = World::new();
    let (hill, coast) = (
        start(&world, "hill", &[]),
        start(&world, "coast", &["--store", "other=replicated"]),
    );
    hill.dhlrs(&world, &["add", "//field/visits", "7"]).ok();
    let token = hill.dhlrs(&world, &["token", "//field"]).ok();
    let get = |address, timeout| {
        [
            "get",
            address,
            "--after",
            token.trim(),
            "--timeout",
            timeout,
        ]
    };
    let late = coast.dhlrs(&world, &get("//field/visits", "2s"));
    assert!(late.fails(4).contains("dhlrs feeds"));
    assert!(
        coast
            .dhlrs(&world, &get("//other/visits", "60s"))
            .fails(3)
            .contains("another store")
    );
    coast
        .dhlrs(&world, &["get", "//field", "--after", &token[..20]])
        .fails(2);

    let waiting = world
        .command(&coast.words(&get("//field/visits", "60s")))
        .spawn();
    let waiting = Running::of(waiting.unwrap());
    let _courier = courier(&world, &[&hill, &coast]);
    assert_eq!(waiting.end().ok(), "7\n");
    let stdin = coast.words(&["set", "--stdin", "--after", token.trim()]);
    world.dhlrs_with(&stdin, b"//field/a\t1\n").ok();
}

#[test]
fn conflicts_lists_each_kind_with_its_authors_and_appends_all_stay() {
    let world = World::new();
    let (hill, coast) = (start(&world, "hill", &[]), start(&world, "coast", &[]));
    let run = |node: &Server, words: &[&str]| node.dhlrs(&world, words).ok();
    for (node, value) in [(&hill, "1"), (&coast, "2")] {
        run(node, &["policy", "set", "//field/w.all", "all"]);
        run(node, &["policy", "set", "//field/w.most", "max"]);
        for address in [
            "//field/w.last",
            "//field/w.all",
            "//field/w.most",
            "//field/w?colour",
        ] {
            run(node, &["set", address, value]);
        }
        run(node, &["set", "//field/w.same", "0"]);
        run(node, &["add", "//field/w.count", value]);
        run(
            node,
            &["append", "//field/notes", &format!(r#"{{"n":{value}}}"#)],
        );
    }
    run(&hill, &["add", "//field/w.hidden", "5"]);
    run(&coast, &["set", "//field/w.hidden.child", "6"]);
    run(&hill, &["set", "//field/w.old", "7"]);
    run(&hill, &["rename", "//field/w.old", "twice"]);
    run(&coast, &["set", "//field/w.twice", "8"]);
    let courier = courier(&world, &[&hill, &coast]);

    let listed = run(&courier, &["conflicts", "//field/w", "--json"]);
    let listed = listed.lines().map(|line| {
        let own: Json = serde_json::from_str(line).unwrap();
        let values = own["values"].as_array().unwrap().iter();
        let values: Vec<String> = values
            .map(|own| format!("{} by {}", own["value"], own["node"]))
            .collect();
        let path = own["path"].as_str().unwrap().split('~').next().unwrap();
        format!(
            "{path} {} {}: {}",
            own["attr"],
            own["kind"],
            values.join(", ")
        )
        .replace('"', "")
    });
    let mut listed: Vec<String> = listed.collect();
    listed.sort();
    assert_eq!(
        listed,
        [
            "w colour concurrent: 1 by hill/main, 2 by coast/main",
            "w.all null concurrent: 1 by hill/main, 2 by coast/main",
            "w.hidden null hidden: 5 by hill/main",
            "w.last null concurrent: 1 by hill/main, 2 by coast/main",
            "w.twice null label: twice by hill/main, twice by coast/main",
        ]
    );
    assert_eq!(
        run(&hill, &["conflicts", "//field/w.last"]).lines().count(),
        2
    );
    assert_eq!(run(&hill, &["conflicts", "//field/notes"]), "");
    hill.dhlrs(&world, &["conflicts", "//field/nothing"])
        .fails(1);
    assert_eq!(
        run(&hill, &["query", "//field/notes.*.n"]).lines().count(),
        2
    );
    assert_eq!(
        run(&hill, &["query", "//field/**?conflict"])
            .lines()
            .count(),
        1
    );
    assert_eq!(
        run(&hill, &["log", "//field/w.most", "--siblings"])
            .lines()
            .count(),
        2
    );
    let exported = run(&hill, &["export", "//field/w"]);
    let exported: Json = serde_json::from_str(&exported).unwrap();
    assert_eq!([&exported["most"], &exported["count"]], [2, 3]);
}

#[test]
fn mistakes_say_what_to_do() {
    let world = World::new();
    let node = start(&world, "hill", &["--store", "main"]);
    let run = |words: &[&str]| node.dhlrs(&world, words);
    run(&["set", "//field/float", "1.5"]).ok();
    assert!(
        run(&["add", "//field/float", "1"])
            .fails(3)
            .contains("--type decimal")
    );
    assert!(
        run(&["add", "//field/n", "1e3"])
            .fails(2)
            .contains("1, -3 or 1.5")
    );
    assert!(
        run(&["append", "//field/n", "{oops"])
            .fails(2)
            .contains("--type text")
    );
    assert!(
        run(&["policy", "set", "//field/n", "sum"])
            .fails(2)
            .contains("dhlrs add")
    );
    assert!(
        run(&["policy", "set", "//main/n", "max"])
            .fails(3)
            .contains("not replicated")
    );
    assert!(
        run(&["policy", "rm", "//field/n"])
            .fails(1)
            .contains("policy list")
    );
    assert!(
        run(&["policy", "set", "//field/n", "maximum"])
            .err
            .contains("no function `maximum`")
    );
    assert!(
        run(&["add", "//field/n", "1"])
            .fails(3)
            .contains("policy `maximum`")
    );
}

#[test]
fn a_binding_that_names_records_gets_a_note() {
    let world = World::new();
    let node = start(&world, "depot", &[]);
    let note = |pattern: &str| {
        let pattern = format!("//field/{pattern}");
        let ran = node.dhlrs(&world, &["policy", "set", &pattern, "first"]);
        ran.err
    };
    assert!(note("seats.*").contains("if seats.* is meant to match records"));
    let seat = || node.dhlrs(&world, &["set", "//field/seats.s1.guest", "7"]);
    assert!(seat().err.contains("seats.s1 would be a bag"));
    node.dhlrs(&world, &["policy", "rm", "//field/seats.*"])
        .ok();
    seat().ok();
    assert!(note("seats.*").contains("seats.s1 is a bag"));
    for of_values in ["seats.*.guest", "seats.*.*", "seats.**", "owner"] {
        assert_eq!(note(of_values), "");
    }
}
