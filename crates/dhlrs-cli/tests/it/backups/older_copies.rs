//! A data directory is replaced, without any option. Each reader is then right, or reports it.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use dhlrs_process_testkit::{PATIENCE, until};
use serde_json::Value as Json;

use crate::mirrors::{serve, status, until_shown};
use crate::world::{Done, Running, Server, World, free_url};

fn shell(world: &World, line: &str) {
    Done::of(world.shell(line).spawn().unwrap()).ok();
}

fn put_back(world: &World, copy: &str) {
    fs::remove_dir_all(world.path("hub")).unwrap();
    fs::rename(world.path(copy), world.path("hub")).unwrap();
}

fn revision_of(json: &str) -> String {
    let json: Json = serde_json::from_str(json).unwrap();
    format!(
        "{}/{}",
        json["incarnation"].as_str().unwrap(),
        json["revision"]
    )
}

fn set(world: &World, node: &Server, address: &str, value: &str) -> String {
    revision_of(&node.dhlrs(world, &["set", address, value, "--json"]).ok())
}

/// Sends a request, and returns the first line of the response that has this beginning.
fn http(address: &str, request: &str, header: &str, beginning: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let body = if request.starts_with("PUT") { "0" } else { "" };
    let length = body.len();
    write!(
        stream,
        "{request} HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: {length}\r\n{header}\r\n\r\n{body}"
    )
    .unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    lines.find(|line| line.starts_with(beginning)).unwrap()
}

/// Whether preconditions and watches accept a revision. All ways in must agree.
fn accepts(world: &World, (hub, address): &(Server, String), revision: &str) -> bool {
    let guarded = hub.dhlrs(world, &["set", "//main/fixed", "0", "--if-rev", revision]);
    let tag = format!("If-Match: \"{revision}\"");
    let put = http(address, "PUT /v2/stores/main/fixed", &tag, "HTTP/");
    let resume = format!("Accept: text/event-stream\r\nLast-Event-ID: {revision}");
    let event = http(
        address,
        "GET /v2/stores/main/out?state=false",
        &resume,
        "event:",
    );
    let is_accepted = guarded.code == 0;
    assert!(
        put.contains(if is_accepted { "200" } else { "412" }),
        "{put}: {guarded:?}"
    );
    assert_eq!(
        event,
        if is_accepted {
            "event: change"
        } else {
            "event: gap"
        }
    );
    is_accepted
}

fn gaps(world: &World, node: &Server) -> String {
    node.dhlrs(world, &["status"]).out
}

fn goes_back(kind: &str, address: &str) {
    let (world, edge_url, hub_url) = (World::new(), free_url(), free_url());
    let edge = serve(
        &world,
        "edge",
        &format!(
            "--listen {edge_url} --store main --store copy=mirror:{address}/main --forward main/up.**={address}/main/in"
        ),
    );
    let kind = kind.replace("HUB", &hub_url);
    let start = || {
        let options = format!(
            "{kind} --data hub --listen {hub_url} --connect {edge_url} --http 127.0.0.1:0 --forward main/out.**=edge/p/main/down"
        );
        let mut hub = world.serve(&Vec::from_iter(options.split(' ')));
        let http = hub.http_address();
        until("the hub has started", || {
            hub.dhlrs(&world, &["set", "//main/fixed", "0"]).code == 0
        });
        (hub, http)
    };
    // Writes a label at both ends, and waits until it has arrived everywhere.
    let exchange = |hub: &Server, label: &str| {
        set(&world, &edge, &format!("//main/up.{label}"), "1");
        until_shown(&world, hub, &format!("//main/in.{label}"), "1");
        let revision = set(&world, hub, &format!("//main/out.{label}"), "1");
        until_shown(&world, &edge, &format!("//main/down.{label}"), "1");
        until_shown(&world, &edge, &format!("//copy/out.{label}"), "1");
        revision
    };
    let hub = start();
    let kept = exchange(&hub.0, "kept");
    let watched = format!("{address}/main/out");
    let mut watch = Running::of(
        world
            .command(&edge.words(&["watch", &watched, "--json"]))
            .spawn()
            .unwrap(),
    );
    watch.note();
    hub.0.terminate();
    shell(&world, "cp -r hub older");

    // A restart changes nothing.
    let hub = start();
    let read = hub.0.dhlrs(&world, &["get", "//main/fixed", "--json"]).ok();
    // A member writes its cluster session when it starts.
    assert!(
        revision_of(&read) == kept || kind.contains("--cluster"),
        "{read}"
    );
    let lost = exchange(&hub.0, "lost");
    assert_eq!(revision_of(&watch.line()), lost);
    assert!(accepts(&world, &hub, &kept));
    assert_eq!(status(&world, &edge, "//copy")["full_copies"], 1);
    assert!(!gaps(&world, &edge).contains("was restored"));
    hub.0.terminate();

    // The copy passes the lost revision's number before the edge hears of it.
    put_back(&world, "older");
    edge.pause();
    let hub = start();
    for value in ["1", "2", "3", "4"] {
        set(&world, &hub.0, "//main/out.new", value);
    }
    edge.resume();
    assert!(accepts(&world, &hub, &kept));
    assert!(!accepts(&world, &hub, &lost));
    let ended = watch.end();
    assert!(
        ended.code != 0 && ended.err.contains("is not in the history"),
        "{ended:?}"
    );
    let export = |node: &Server, store| node.dhlrs(&world, &["export", store]).out;
    until("the mirror equals its source", || {
        export(&edge, "//copy/out") == export(&hub.0, "//main/out")
    });
    until_shown(&world, &edge, "//main/down.new", "4");
    until("both forwards have a gap", || {
        let status = gaps(&world, &edge);
        status.contains("the target was restored") && status.contains("the source was restored")
    });
}

#[test]
fn an_owned_store_goes_back() {
    goes_back("--name hub/p", "hub/p");
}

#[test]
fn a_store_with_deferred_syncs_goes_back() {
    goes_back("--name hub/p --store main=owned,sync=100ms", "hub/p");
}

#[test]
fn a_lone_replica_goes_back() {
    goes_back("--name hub/p --store main=replicated", "hub/p");
}

#[test]
fn a_strong_store_goes_back() {
    goes_back("--cluster main --size 1 --peer HUB", "main/any");
}

#[test]
fn a_mirror_holds_its_copy_of_a_replaced_source_until_the_new_one_is_accepted() {
    let (world, url) = (World::new(), free_url());
    let mirror = || {
        serve(
            &world,
            "edge",
            &format!("--listen {url} --store copy=mirror:hub/p/main"),
        )
    };
    let start = |more: &str| serve(&world, "hub", &format!("--connect {url}{more}"));
    let holds = |edge: &Server| {
        until("the status has the remedy", || {
            gaps(&world, edge).contains("dhlrs mirror //copy --accept")
        });
        assert_eq!(edge.dhlrs(&world, &["get", "//copy/tea"]).ok().trim(), "3");
    };
    let (edge, hub) = (mirror(), start(""));
    set(&world, &hub, "//main/tea", "3");
    until_shown(&world, &edge, "//copy/tea", "3");
    edge.dhlrs(&world, &["checkpoint", "//copy"]).ok();
    hub.terminate();
    let early = edge.dhlrs(&world, &["mirror", "//copy", "--accept"]);
    assert!(early.fails(3).contains("nothing to accept"));
    fs::rename(world.path("hub"), world.path("volume")).unwrap();
    let hub = start("");
    holds(&edge);
    edge.kill();
    let edge = mirror();
    holds(&edge);

    // The volume is back, and a restore is no replacement.
    hub.terminate();
    put_back(&world, "volume");
    let hub = start(" --restored");
    set(&world, &hub, "//main/milk", "1");
    until_shown(&world, &edge, "//copy/milk", "1");

    hub.terminate();
    fs::remove_dir_all(world.path("hub")).unwrap();
    let hub = start("");
    set(&world, &hub, "//main/rice", "2");
    holds(&edge);
    edge.dhlrs(&world, &["mirror", "//copy", "--accept"]).ok();
    until_shown(&world, &edge, "//copy/rice", "2");
    edge.dhlrs(&world, &["get", "//copy/tea"]).fails(1);
    assert!(
        hub.dhlrs(&world, &["mirror", "//main", "--accept"])
            .err
            .contains("is not a mirror")
    );
}
