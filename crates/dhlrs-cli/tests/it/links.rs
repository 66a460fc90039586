//! Nodes that are linked over TCP and through brokers.
#![cfg(all(feature = "nats", feature = "redis"))]

mod outages;
mod secrecy;

use dhlrs_process_testkit::eventually;
use dhlrs_transport_testkit::{brokers::Broker, realm};

use crate::world::{Running, Server, World};

/// The URL at which a peer connects to this node, and accepts no other key.
fn pinned(server: &Server, url: &str) -> String {
    format!("{url}?key={}", server.key)
}

/// Repeats a command until it prints `text`.
#[track_caller]
fn until(world: &World, server: &Server, words: &[&str], text: &str) {
    eventually(|| {
        let done = server.dhlrs(world, words);
        let is_shown = done.out.contains(text);
        is_shown
            .then_some(())
            .ok_or(format!("{text:?} in {done:?}"))
    });
}

#[test]
fn a_line_over_sockets_and_brokers_carries_reads_watches_and_replicas() {
    if let (Some(nats), Some(redis)) = (Broker::nats(), Broker::redis()) {
        carries_reads_watches_and_replicas(&[nats, redis]);
    }
}

#[test]
#[cfg(feature = "kafka")]
fn kafka_joins_a_line_over_all_transports() {
    if let (Some(nats), Some(redis), Some(kafka)) =
        (Broker::nats(), Broker::redis(), Broker::kafka())
    {
        carries_reads_watches_and_replicas(&[nats, redis, kafka]);
    }
}

/// Links nodes in a line: by WebSocket, by TCP, and through each broker.
fn carries_reads_watches_and_replicas(brokers: &[Broker]) {
    let world = World::new();
    let mut urls = vec![
        "ws://127.0.0.1:0".to_owned(),
        "tcp://127.0.0.1:0".to_owned(),
    ];
    urls.extend(
        brokers
            .iter()
            .map(|broker| format!("{}/{}/hop", broker.url(), realm())),
    );
    urls.push("tcp://127.0.0.1:0".to_owned());
    let mut line: Vec<Server> = Vec::new();
    for (number, url) in urls.iter().enumerate() {
        let name = format!("n{number}/main");
        let mut words = vec!["--name", &name, "--listen", url, "--allow", "any"];
        words.extend(["--store", "main", "--store", "field=replicated"]);
        let before = line.last().map(|before| pinned(before, &before.url));
        words.extend(before.iter().flat_map(|url| ["--connect", url]));
        let server = world.serve(&words);
        line.push(server);
    }
    let (first, last) = (&line[0], line.last().unwrap());

    first.dhlrs(&world, &["set", "//main/valve", "open"]).ok();
    until(&world, last, &["get", "n0/main/main/valve"], "open");
    until(&world, last, &["status"], "n0/main");

    let watch = [
        "watch",
        "n0/main/main/valve",
        "--count",
        "1",
        "--timeout",
        "60s",
    ];
    let mut watch = Running::of(world.command(&last.words(&watch)).spawn().unwrap());
    assert_eq!(watch.note(), "watching from 2");
    first.dhlrs(&world, &["set", "//main/valve", "shut"]).ok();
    assert_eq!(watch.line(), r#"2 value valve "open" -> "shut""#);

    for (from, to, path) in [(first, last, "//field/down"), (last, first, "//field/up")] {
        from.dhlrs(&world, &["set", path, "arrived"]).ok();
        until(&world, to, &["get", path], "arrived");
    }
    // A command reaches each node by that node's own transport.
    for node in &line {
        let get = ["get", "n0/main/main/valve", "--timeout", "60s"];
        assert_eq!(node.dhlrs(&world, &get).ok(), "shut\n", "{}", node.url);
    }
}

#[test]
fn a_command_logs_in_at_a_broker_with_tls() {
    use std::os::unix::fs::PermissionsExt;

    for broker in [Broker::nats_tls(), Broker::redis_tls()]
        .into_iter()
        .flatten()
    {
        let world = World::new();
        let (user, password) = (broker.user().unwrap(), broker.password().unwrap());
        let table = format!(
            "[{:?}]\nuser = {user:?}\npassword = {password:?}\n",
            broker.url()
        );
        let file = world.file("secrets.toml", table);
        std::fs::set_permissions(file, PermissionsExt::from_mode(0o600)).unwrap();
        let url = format!("{}/{}/hub", broker.url(), realm());
        let trust = [
            "--tls-ca",
            broker.ca().unwrap().to_str().unwrap(),
            "--timeout",
            "60s",
        ];
        let login = ["--credentials", "secrets.toml"];
        let key = world.dhlrs(&["key"]).ok();
        let listen = ["--listen", &url, "--allow", key.trim()];
        let hub = world.serve(&[&listen[..], &trust[..2], &login].concat());

        let set = [&["set", "//main/a", "1"][..], &trust].concat();
        assert_eq!(hub.dhlrs(&world, &[&set[..], &login].concat()).ok(), "1\n");
        let refused = hub.dhlrs(&world, &set);
        assert!(
            refused.fails(3).contains("hint: check --credentials"),
            "{refused:?}"
        );
        let err = hub.terminate().err;
        assert!(!err.contains("accepts every program"), "{err}");
    }
}
