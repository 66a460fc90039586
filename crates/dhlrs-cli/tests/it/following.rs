//! `get --follow` and `query --follow`.

use std::fmt::Write;

use crate::world::{Running, Server, World};

fn follow(world: &World, server: &Server, words: &[&str]) -> Running {
    let words = [&["get", "--follow"][..], words].concat();
    Running::of(world.command(&server.words(&words)).spawn().unwrap())
}

#[test]
fn each_value_is_one_line_of_json() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let mut bag = follow(&world, &server, &["//main/config"]);
    let mut attribute = follow(&world, &server, &["//main/config.name?by"]);
    assert_eq!([bag.line(), attribute.line()], ["null", "null"]);
    server
        .dhlrs(&world, &["set", "//main/config.name", "two\nlines"])
        .ok();
    assert_eq!(bag.line(), r#"{"name":"two\nlines"}"#);
    server
        .dhlrs(&world, &["set", "//main/config.name?by", "ana"])
        .ok();
    assert_eq!(attribute.line(), r#""ana""#);
    server.dhlrs(&world, &["set", "//main/config", "5"]).ok();
    while bag.line() != "5" {}
    assert_eq!(attribute.line(), "null");
    assert_eq!(bag.stop().code, 130);
}

#[test]
fn a_program_gets_each_value_without_a_shell_and_may_fail() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let script = r#"read -r value; echo "$1 $value"; test "$value" != null"#;
    let mut follower = follow(
        &world,
        &server,
        &[
            "//main/a",
            "--exec",
            "sh",
            "-c",
            script,
            "sh",
            "--via $HOME",
        ],
    );
    assert_eq!(follower.line(), "--via $HOME null");
    assert!(
        follower
            .note()
            .starts_with("note: sh failed with exit status: 1")
    );
    server.dhlrs(&world, &["set", "//main/a", "$(false)"]).ok();
    assert_eq!(follower.line(), r#"--via $HOME "$(false)""#);

    let missing = server.dhlrs(&world, &["get", "--follow", "//main/a", "--exec", "./none"]);
    assert!(missing.fails(2).contains("there is no such program"));
    let alone = server.dhlrs(&world, &["get", "//main/a", "--exec", "cat"]);
    assert!(alone.fails(2).contains("--follow"));
}

#[test]
fn a_stopped_follower_ends_with_the_newest_value_although_its_node_was_killed() {
    sleeps_through(4_000);
}

#[test]
#[ignore = "long: more writes than the store keeps for watches"]
fn a_follower_that_is_stopped_for_200_000_writes_ends_with_the_newest_value() {
    sleeps_through(200_000);
}

fn sleeps_through(writes: u32) {
    let world = World::new();
    let words = ["--name", "m/p", "--data", "data"];
    let server = world.serve(&words);
    let write = |server: &Server, values: std::ops::RangeInclusive<u32>| {
        let mut lines = String::new();
        values.for_each(|n| writeln!(lines, "//main/meter.count\t{n}").unwrap());
        let words = server.words(&["set", "--stdin", "--in-flight", "512", "--timeout", "60s"]);
        world.dhlrs_with(&words, lines.as_bytes()).ok();
    };
    let mut follower = follow(&world, &server, &["//main/meter"]);
    assert_eq!(follower.line(), "null");
    follower.signal("-STOP");
    write(&server, 1..=writes / 2);
    let url = server.url.clone();
    server.kill();
    let server = world.serve(&[&words[..], &["--listen", &url]].concat());
    write(&server, writes / 2 + 1..=writes);
    follower.signal("-CONT");
    assert_eq!(follower.line(), format!(r#"{{"count":{writes}}}"#));
    write(&server, 0..=0);
    assert_eq!(follower.line(), r#"{"count":0}"#);
}

#[test]
fn a_follower_tells_of_a_node_that_comes_back_without_the_store_or_with_another_name() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let url = server.url.clone();
    let mut follower = follow(&world, &server, &["//main/a"]);
    assert_eq!(follower.line(), "null");
    let mut until_note = |part: &str| loop {
        let note = follower.note();
        assert!(!note.is_empty(), "the follower has ended");
        if note.contains(part) {
            return;
        }
    };
    server.kill();
    let server = world.serve(&["--name", "m/p", "--store", "other", "--listen", &url]);
    until_note("has no store main");
    server.kill();
    let server = world.serve(&["--name", "m/q", "--listen", &url]);
    until_note("the node is now called m/q");
    server.kill();
    let server = world.serve(&["--name", "m/p", "--listen", &url]);
    server.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    assert_eq!(follower.line(), "1");
}

#[test]
fn a_query_says_when_further_records_begin_to_match() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    server.dhlrs(&world, &["set", "//main/seats.a", "1"]).ok();
    let words = ["query", "//main/seats.*", "--limit=1", "--follow"];
    let mut query = Running::of(world.command(&server.words(&words)).spawn().unwrap());
    let rows = query.line();
    server.dhlrs(&world, &["set", "//main/seats.b", "2"]).ok();
    assert_eq!(query.line(), rows);
    assert!(query.note().contains("further records match"));
}

#[test]
fn a_followed_export_waits_for_its_bag_and_renders_lists() {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    let words = [
        "export",
        "--follow",
        "//main/hosts",
        "--output=hosts.json",
        "--exec",
        "sh",
        "-c",
        "tr -d '\\n' < hosts.json; echo",
    ];
    let mut follower = Running::of(world.command(&server.words(&words)).spawn().unwrap());
    assert!(follower.note().contains("hosts"));
    for list in [r#"[{"n":1}]"#, r#"[{"n":1},{"n":2}]"#] {
        server
            .dhlrs(&world, &["set", "//main/hosts", list, "--type=json"])
            .ok();
        assert_eq!(follower.line(), list);
    }
    let printed = server.dhlrs(&world, &["get", "//main/hosts"]);
    assert_eq!(printed.ok().replace('\n', ""), r#"[{"n":1},{"n":2}]"#);
}
