//! Stamped readings, and the facts that rules keep about them.

use std::fs;

use dhlrs_process_testkit::until;

use crate::world::{Server, World};

const BUTTON: &str = "fact Button(at = \"?at\") at \"main/buttons.{id}\"\n";
const COUNT: &str = r#"fact Count(id, n, at) key id
rule "first" when b: Button() not Count(id == b.id) then put Count(id: b.id, n: 0)
rule "press" when b: Button() c: Count(id == b.id, at != b.at) then set c.n = c.n + 1 set c.at = b.at
"#;

fn serve(world: &World, data: &str) -> Server {
    world.serve(&[
        "--data",
        data,
        "--store",
        "main",
        "--store",
        "r=rules:r.rules,pace=2",
    ])
}

fn press(world: &World, node: &Server, times: usize, options: &[&str]) {
    let words = [&["set", "--stdin", "--stamp", "--timeout", "60s"], options].concat();
    let value = if options.contains(&"json") {
        r#"{"down":[{"a":1}]}"#
    } else {
        "true"
    };
    world
        .dhlrs_with(
            &node.words(&words),
            format!("//main/buttons.b\t{value}\n")
                .repeat(times)
                .as_bytes(),
        )
        .ok();
}

fn until_count(world: &World, node: &Server, count: &str) {
    until(count, || {
        node.dhlrs(world, &["get", "//r/Count.b.n"]).out.trim() == count
    });
}

#[test]
fn own_facts_count_equal_readings_and_survive_a_load_a_restart_and_a_backup() {
    let world = World::new();
    world.file("r.rules", [BUTTON, COUNT].concat());
    let node = serve(&world, "d");
    for options in [
        &[][..],
        &["--batch"],
        &["--type", "json"],
        &["--type", "json", "--batch"],
    ] {
        press(&world, &node, 5, options);
    }
    until_count(&world, &node, "20");
    world.file("lossy.rules", BUTTON);
    let refused = node.dhlrs(&world, &["rules", "load", "//r", "lossy.rules"]);
    assert!(refused.err.contains("would be lost"), "{refused:?}");
    world.file(
        "wider.rules",
        [BUTTON, &COUNT.replace("(id, n,", "(note, id, n,")].concat(),
    );
    let loaded = node.dhlrs(&world, &["rules", "load", "//r", "wider.rules"]);
    assert!(
        loaded.err.contains("have null in the field note"),
        "{loaded:?}"
    );
    loaded.ok();
    press(&world, &node, 1, &[]);
    until_count(&world, &node, "21");
    world.dhlrs(&["backup", "d", "copy"]).ok();
    node.kill();
    for data in ["d", "copy"] {
        let node = serve(&world, data);
        press(&world, &node, 2, &[]);
        until_count(&world, &node, "23");
        node.dhlrs(&world, &["rules", "status", "//r"]).ok();
    }
    world.file("r.rules", BUTTON);
    let node = serve(&world, "d");
    until("the refusal", || {
        node.dhlrs(&world, &["status"])
            .out
            .contains("would be lost")
    });
    until_count(&world, &node, "23");
}

#[test]
fn revisions_beyond_the_replay_limit_are_a_problem_until_it_is_removed() {
    let world = World::new();
    world.file("r.rules", [BUTTON, COUNT].concat());
    let node = serve(&world, "d");
    press(&world, &node, 1, &[]);
    until_count(&world, &node, "1");
    node.terminate();
    fs::rename(world.path("d/stores/r"), world.path("aside")).unwrap();
    let node = world.serve(&["--data", "d"]);
    press(&world, &node, 16_400, &[]);
    node.terminate();
    fs::rename(world.path("aside"), world.path("d/stores/r")).unwrap();
    let node = serve(&world, "d");
    until("the problem", || {
        node.dhlrs(&world, &["status"])
            .out
            .contains("have missed revisions up to")
    });
    node.dhlrs(&world, &["rm", "//r/missed", "--timeout", "60s"])
        .ok();
    node.dhlrs(&world, &["rules", "status", "//r", "--timeout", "60s"])
        .ok();
}

#[test]
fn own_facts_that_are_ahead_of_a_restored_source_are_a_problem() {
    let world = World::new();
    world.file("r.rules", [BUTTON, COUNT].concat());
    let node = serve(&world, "d");
    for (count, backup) in [("1", "early"), ("2", "late")] {
        press(&world, &node, 1, &[]);
        until_count(&world, &node, count);
        world.dhlrs(&["backup", "d", backup]).ok();
    }
    node.kill();
    fs::remove_dir_all(world.path("early/stores/r")).unwrap();
    fs::rename(world.path("late/stores/r"), world.path("early/stores/r")).unwrap();
    let node = serve(&world, "early");
    until("the problem", || {
        node.dhlrs(&world, &["status"])
            .out
            .contains("have missed the restore to revision 1")
    });
}

#[test]
fn old_matches_stay_listed_across_a_restart_without_options() {
    let world = World::new();
    world.file("r.rules", BUTTON);
    let node = serve(&world, "d");
    node.dhlrs(
        &world,
        &[
            "set",
            "//main/buttons",
            r#"{"a":1,"b":1,"c":1}"#,
            "--type",
            "json",
        ],
    )
    .ok();
    world.file(
        "new.rules",
        [BUTTON, r#"rule "drop" when b: Button() then remove b"#].concat(),
    );
    node.dhlrs(&world, &["rules", "load", "//r", "new.rules"])
        .ok();
    node.terminate();
    let node = world.serve(&["--data", "d"]);
    let says = |words| {
        until(words, || {
            node.dhlrs(&world, &["status"]).out.contains(words)
        })
    };
    says("has not reacted to 3 matches");
    node.dhlrs(&world, &["rm", "//r/old.drop"]).ok();
    until("the removals", || {
        node.dhlrs(&world, &["ls", "//main/buttons"]).out.is_empty()
    });
}

#[test]
fn the_checker_and_the_log_name_likely_mistakes() {
    let world = World::new();
    world.file(
        "bad.rules",
        [BUTTON, r#"rule "r" when b: Button() then log twice(b.at)"#].concat(),
    );
    assert!(
        world
            .dhlrs(&["rules", "check", "bad.rules"])
            .err
            .contains("no function \"twice\"")
    );
    world.file("r.rules", r#"fact Box(parts) at "main/boxes.*" fresh 1h"#);
    let node = world.serve(&["--store", "main", "--store", "r=rules:r.rules"]);
    node.dhlrs(
        &world,
        &[
            "set",
            "//main/boxes.b.parts",
            r#"{"x":1,"y":2}"#,
            "--type",
            "json",
        ],
    )
    .ok();
    until("the mismatch", || {
        node.dhlrs(&world, &["rules", "status", "//r"])
            .out
            .contains("is an object")
    });
    let log = node.terminate().err;
    assert!(log.contains("`fresh` has no effect"), "{log}");
}
