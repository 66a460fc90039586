//! The output of `status`.

use dhlrs_cli::render::{status_json, status_text};
use dhlrs_process_testkit::until;
use dhlrs_wire::{
    ForwardStatus, Incarnation, LineReport, PartPhase, PeerStatus, Problem, ProblemKind, Problems,
    Revision, RouteStatus, Status, StoreStatus, TopicStatus,
};

use crate::world::{Server, World};

/// The kinds of a node's problems, sorted.
pub(crate) fn problems(world: &World, node: &Server) -> Vec<String> {
    let status: serde_json::Value =
        serde_json::from_str(&node.dhlrs(world, &["status", "--json"]).ok()).unwrap();
    let listed = status["problems"].as_array().unwrap().iter();
    let mut kinds: Vec<String> = listed
        .map(|problem| problem["kind"].as_str().unwrap().to_owned())
        .collect();
    kinds.sort();
    kinds
}

fn status() -> Status {
    let key = "ab".repeat(32).parse().unwrap();
    Status {
        node: "base/main".parse().unwrap(),
        key,
        version: "0.1.0".into(),
        protocol: 8,
        commit: None,
        listen: vec!["ws://127.0.0.1:7411".into()],
        transports: vec!["memory".into(), "ws".into()],
        stores: vec![StoreStatus {
            history: None,
            name: "main".into(),
            authority: "owned".into(),
            state: "open".into(),
            revision: Revision {
                incarnation: Incarnation(1),
                number: 9,
            },
            oldest: 2,
            nodes: 4,
            durable: true,
            sessions: 1,
            watches: 0,
            forwards: vec![ForwardStatus {
                pattern: "a.**".into(),
                store: "c/main/in".parse().unwrap(),
                revision: 8,
                refused: 0,
                state: "running".into(),
                phase: PartPhase::Running,
            }],
            phase: PartPhase::Running,
            cluster: None,
            backlogs: Vec::new(),
            indexes: Vec::new(),
            sources: Vec::new(),
            delaying_compaction: Vec::new(),
            conflicts: None,
        }],
        peers: vec![PeerStatus {
            node: "c/main".parse().unwrap(),
            key,
            state: "connected".into(),
            in_flight: 0,
            phase: PartPhase::Running,
            traffic: LineReport::default(),
        }],
        routes: vec![RouteStatus {
            node: "d/main".parse().unwrap(),
            via: "c/main".parse().unwrap(),
            hops: 2,
        }],
        refused_frames: 0,
        topics: Vec::new(),
        problems: Problems::default(),
        airtime: None,
        history_bytes: None,
        links_max: 1_024,
        streams_max: None,
        unlisted_stores: 0,
        trusted: Vec::new(),
    }
}

#[test]
fn both_forms_hold_every_fact() {
    let topics = [TopicStatus {
        store: "main".into(),
        pattern: "orders.**".into(),
        url: "nats://hub/shop".into(),
        used_for: "publish".into(),
        state: "running".into(),
        position: "17@5".into(),
        waiting: 3,
        refused: 0,
        phase: PartPhase::Running,
        counts: None,
    }];
    let mut report = Status {
        topics: topics.into(),
        ..status()
    };
    report
        .problems
        .extend([Problem::new(ProblemKind::TopicStopped, "one\nline")]);
    let (text, json) = (status_text(&report), status_json(&report));
    let parsed: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(parsed["stores"][0]["forwards"][0]["to"], "c/main/in");
    assert_eq!(parsed["routes"][0]["hops"], 2);
    for fact in [
        "base/main",
        "ws://127.0.0.1:7411",
        "memory",
        "0000000000000001",
        "a.**",
        "c/main/in",
        "running",
        "d/main",
        "abab",
        "nats://hub/shop",
        "orders.**",
        "17@5",
        "topic_stopped",
        r"one\nline",
        "restart the node",
    ] {
        assert!(text.contains(fact), "{fact}: {text}");
        assert!(json.contains(fact), "{fact}: {json}");
    }
}

#[test]
fn the_problems_of_a_lost_neighbour_end_when_it_returns() {
    let world = World::new();
    let options = ["--name", "depot/main", "--data", "depot"];
    let depot = world.serve(&options);
    let url = depot.url.clone();
    depot.terminate();
    let van = world.serve(&[
        "--connect",
        &url,
        "--store",
        "trips",
        "--store",
        "stock=mirror:depot/main/main",
        "--forward",
        "trips/**=depot/main/main/trips",
    ]);
    van.dhlrs(&world, &["set", "//trips/t1", "12"]).ok();
    until("each part has its problem", || {
        problems(&world, &van) == ["forward_waiting", "link_down", "mirror_failing"]
    });
    let _depot = world.serve_by(world.command(&["serve", "--listen", &url]).args(options));
    until("no problem is left", || problems(&world, &van).is_empty());
}
