//! Changes reach a watch in another process.

use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use crate::replicas::copy;
use crate::world::{Running, Server, World};

fn with_server() -> (World, Server) {
    let world = World::new();
    let server = world.serve(&["--name", "m/p"]);
    (world, server)
}

fn watch(world: &World, server: &Server, words: &[&str]) -> Running {
    let words = [&["watch"][..], words].concat();
    Running::of(world.command(&server.words(&words)).spawn().unwrap())
}

#[test]
fn a_watch_sees_a_set_of_another_process() {
    let (world, server) = with_server();
    server
        .dhlrs(&world, &["set", "//main/orders.o1.status", "new"])
        .ok();
    let mut watch = watch(&world, &server, &["//main/orders", "--count", "4"]);
    assert_eq!(watch.note(), "watching from 2");
    server
        .dhlrs(&world, &["set", "//main/orders.o1.status", "paid"])
        .ok();
    assert_eq!(watch.line(), "2 value orders.o1.status \"new\" -> \"paid\"");
    server
        .dhlrs(&world, &["set", "//main/orders.o1?by", "me"])
        .ok();
    assert_eq!(
        watch.line(),
        "3 attrs orders.o1 {\"$branch\":1} -> {\"$branch\":1} @by - -> \"me\""
    );
    server
        .dhlrs(&world, &["rename", "//main/orders.o1", "o 2"])
        .ok();
    assert_eq!(watch.line(), "4 rename \"orders.o 2\" o1 -> \"o 2\"");
    server.dhlrs(&world, &["set", "//main/stock", "1"]).ok();
    server.dhlrs(&world, &["rm", "//main/orders"]).ok();
    assert_eq!(watch.line(), "6 remove orders {\"$branch\":2} -> -");
    assert_eq!(watch.end().code, 0);
}

#[test]
fn a_watch_begins_at_the_given_revision_and_filters_by_kind() {
    let (world, server) = with_server();
    for value in ["1", "2", "3"] {
        server.dhlrs(&world, &["set", "//main/a", value]).ok();
    }
    let watched = server.dhlrs(
        &world,
        &[
            "watch", "//main/*", "--from", "1", "--kind", "value", "--count", "2",
        ],
    );
    assert_eq!(watched.err, "watching from 1\n");
    assert_eq!(watched.ok(), "2 value a 1 -> 2\n3 value a 2 -> 3\n");
}

#[test]
fn a_record_that_comes_whole_is_one_line_for_an_address_and_its_value_for_a_pattern() {
    let (world, server) = with_server();
    world.file("record.json", r#"{"status":"paid","by":"me"}"#);
    let mut address = watch(&world, &server, &["//main/orders.o1.status"]);
    let mut pattern = watch(&world, &server, &["//main/orders.o1.status.**"]);
    assert_eq!(address.note(), "watching from 1");
    assert_eq!(pattern.note(), "watching from 1");
    server
        .dhlrs(&world, &["import", "//main/orders.o1", "record.json"])
        .ok();
    assert_eq!(address.line(), "1 insert orders.o1 - -> {\"$branch\":2}");
    assert_eq!(pattern.line(), "1 insert orders.o1.status - -> \"paid\"");
}

#[test]
fn a_pattern_reports_the_fields_of_records_unless_it_names_kinds() {
    let (world, server) = with_server();
    for path in [
        "//main/orders.o1.status",
        "//main/orders.o1.total",
        "//main/orders.o2",
    ] {
        server.dhlrs(&world, &["set", path, "1"]).ok();
    }
    let first = |words: &[&str]| {
        let words = [
            &["watch", "//main/orders.*", "--from", "2", "--count", "1"][..],
            words,
        ]
        .concat();
        server.dhlrs(&world, &words).out
    };
    assert_eq!(first(&[]), "2 insert orders.o1.total - -> 1\n");
    assert_eq!(first(&["--kind", "insert"]), "3 insert orders.o2 - -> 1\n");
}

#[test]
fn a_watch_in_json_reports_the_author_and_the_reason() {
    let (world, server) = with_server();
    let mut watch = watch(&world, &server, &["//main", "--count", "1", "--json"]);
    assert!(watch.note().contains("\"watching\""));
    server
        .dhlrs(&world, &["set", "//main/a", "1", "--reason", "because"])
        .ok();
    let line: Json = serde_json::from_str(&watch.line()).unwrap();
    assert_eq!(
        (&line["revision"], &line["kind"], &line["reason"]),
        (&1.into(), &"insert".into(), &"because".into())
    );
    assert!(line["origin"].as_str().unwrap().contains("/cli-"), "{line}");
    assert!(line["msg_id"].as_str().unwrap().ends_with("-1"), "{line}");
    assert!(line.get("old").is_none() && line["new"] == 1, "{line}");
}

#[test]
fn time_is_a_limit() {
    let (world, server) = with_server();
    server
        .dhlrs(&world, &["watch", "//main", "--for", "50ms"])
        .ok();
    let done = server.dhlrs(
        &world,
        &["watch", "//main", "--for", "50ms", "--count", "3"],
    );
    assert!(done.fails(1).contains("3 more lines"), "{done:?}");
}

#[test]
fn ctrl_c_ends_a_watch() {
    let (world, server) = with_server();
    let mut watch = watch(&world, &server, &["//main"]);
    watch.note();
    assert_eq!(watch.stop().code, 130);
}

#[test]
fn a_watch_goes_on_after_its_node_was_killed() {
    let world = World::new();
    let words = ["--name", "m/p", "--data", "data"];
    let server = world.serve(&words);
    let mut watch = watch(&world, &server, &["//main", "--count", "3"]);
    assert_eq!(watch.note(), "watching from 1");
    server.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    assert_eq!(watch.line(), "1 insert a - -> 1");
    let url = server.url.clone();
    server.kill();
    let server = world.serve(&[&words[..], &["--listen", &url]].concat());
    server.dhlrs(&world, &["set", "//main/a", "2"]).ok();
    assert_eq!(watch.line(), "2 value a 1 -> 2");
    server.dhlrs(&world, &["set", "//main/a", "3"]).ok();
    assert_eq!(watch.line(), "3 value a 2 -> 3");
}

#[test]
fn a_watch_goes_on_where_a_server_restarted_empty_or_with_other_data() {
    let world = World::new();
    let data = ["--name", "m/p", "--data", "data"];
    let server = world.serve(&data);
    server.dhlrs(&world, &["set", "//main/old", "0"]).ok();
    server.terminate();
    let server = world.serve(&["--name", "m/p"]);
    let mut watch = watch(&world, &server, &["//main", "--count", "6"]);
    assert_eq!(watch.note(), "watching from 1");
    for value in ["1", "2"] {
        server.dhlrs(&world, &["set", "//main/a", value]).ok();
    }
    assert_eq!(watch.line(), "1 insert a - -> 1");
    assert_eq!(watch.line(), "2 value a 1 -> 2");
    let url = server.url.clone();
    server.kill();
    let server = world.serve(&["--name", "m/p", "--listen", &url]);
    server.dhlrs(&world, &["set", "//main/b", "3"]).ok();
    assert_eq!(watch.line(), "1 lagged 2");
    assert_eq!(watch.line(), "1 insert b - -> 3");
    server.kill();
    let _server = world.serve(&[&data[..], &["--listen", &url]].concat());
    assert_eq!(watch.line(), "1 lagged 1");
    assert_eq!(watch.line(), "1 insert old - -> 0");
    let done = watch.end();
    let notes = done
        .err
        .matches("restarted empty, or with another data directory");
    assert_eq!(notes.count(), 2, "{done:?}");
}

#[test]
fn a_watch_ends_where_a_backup_was_put_back_without_a_word() {
    let world = World::new();
    let words = ["--name", "m/p", "--data", "data"];
    let server = world.serve(&words);
    let url = server.url.clone();
    let at = [&words[..], &["--listen", &url]].concat();
    let write = |server: &Server, values: std::ops::Range<u32>| {
        for value in values {
            let value = value.to_string();
            server.dhlrs(&world, &["set", "//main/a", &value]).ok();
        }
    };
    write(&server, 1..4);
    server.terminate();
    copy(&world.path("data"), &world.path("backup"));
    let server = world.serve(&at);
    let mut watch = watch(&world, &server, &["//main"]);
    watch.note();
    write(&server, 4..7);
    for revision in 4..7 {
        assert!(watch.line().starts_with(&format!("{revision} value a")));
    }
    // The watch must not reconnect before the store has written past the watch's position.
    watch.signal("-STOP");
    server.kill();
    std::fs::remove_dir_all(world.path("data")).unwrap();
    std::fs::rename(world.path("backup"), world.path("data")).unwrap();
    let server = world.serve(&at);
    write(&server, 14..24);
    watch.signal("-CONT");
    let done = watch.end();
    assert!(done.fails(3).contains("backup"), "{done:?}");
}

#[test]
fn a_watch_with_two_urls_does_not_join_their_nodes() {
    let world = World::new();
    let [north, south] = ["north/p", "south/p"].map(|name| world.serve(&["--name", name]));
    let via = format!("{},{}", north.url, south.url);
    let _watch = Running::of(
        world
            .command(&["--via", &via, "watch", "//main"])
            .spawn()
            .unwrap(),
    );
    for node in [&north, &south] {
        // One link is that of `status` itself.
        until("the link of the watch", || {
            let status: Json =
                serde_json::from_str(&node.dhlrs(&world, &["status", "--json"]).ok()).unwrap();
            status["peers"].as_array().unwrap().len() > 1
        });
    }
    let read = north.dhlrs(&world, &["ls", "south/p/main"]);
    assert!(read.err.contains("no route to south/p"), "{read:?}");
}
