//! A replica says what it holds, what it lacks and with whom it speaks.

use dhlrs_feed::FeedId;
use dhlrs_wire::{FeedStanding, FeedsStatus, Reply, Request};

use crate::bench::{Bench, local};
use crate::mesh::Mesh;

pub(crate) fn feeds(bench: &mut Bench) -> FeedsStatus {
    page(bench, None)
}

fn page(bench: &mut Bench, after: Option<FeedId>) -> FeedsStatus {
    match bench.ask(local(), Request::Feeds { after }).unwrap() {
        Reply::Feeds(status) => *status,
        other => panic!("{other:?}"),
    }
}

#[test]
fn equal_replicas_say_the_same_of_their_feeds() {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    mesh.nodes[0].set("a", 1);
    mesh.nodes[1].set("b", 2);
    mesh.settle();
    let here = feeds(&mut mesh.nodes[0]);
    let there = feeds(&mut mesh.nodes[1]);
    assert_eq!(here.store, there.store);
    assert_eq!(here.state_hash, there.state_hash);
    assert_eq!(here.rows, there.rows);
    assert_ne!(here.own, there.own);
    assert_eq!(
        (here.feeds, here.events),
        (2, 4),
        "a Create and a Write each"
    );
    for row in &here.rows {
        assert_eq!((row.held, row.reduced, row.lag), (2, 2, 0));
        assert_eq!(row.standing, FeedStanding::Open);
        assert!(row.wall_ms > 0);
    }
    let peer = &here.peers[0];
    assert_eq!(peer.node.as_str(), "m/1");
    assert!(peer.is_known);
    assert_eq!((peer.ahead, peer.behind), (0, 0));
}

#[test]
fn own_events_count_before_they_are_signed() {
    let mut mesh = Mesh::of(1);
    mesh.nodes[0].set("a", 1);
    mesh.nodes[0].set("b", 1);
    let status = feeds(&mut mesh.nodes[0]);
    assert_eq!(status.rows.len(), 1);
    assert_eq!(status.rows[0].feed, status.own.unwrap());
    assert_eq!((status.rows[0].held, status.rows[0].reduced), (4, 4));
}

#[test]
fn a_forked_feed_and_its_void_events_are_reported() {
    let mut mesh = crate::drafts::forked();
    let status = feeds(&mut mesh.nodes[2]);
    let forked = status
        .rows
        .iter()
        .find(|row| row.standing == FeedStanding::Forked);
    assert!(forked.is_some(), "{status:?}");
    let own = feeds(&mut mesh.nodes[0]);
    assert_eq!(own.drafts, 2, "what it wrote above the fork");
}

#[test]
fn a_neighbour_is_behind_until_our_events_are_on_its_disk() {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    mesh.settle();
    mesh.nodes[1].at_once = false;
    for n in 0..100 {
        mesh.nodes[0].set(&format!("n{n}"), n);
    }
    for _ in 0..10 {
        mesh.deliver();
        mesh.nodes[0].pass_ms(100);
    }
    let behind = feeds(&mut mesh.nodes[0]).peers[0].behind;
    assert_eq!(behind, 200, "nothing of it is on the other's disk");
    mesh.nodes[1].at_once = true;
    mesh.nodes[1].sync();
    mesh.settle();
    assert_eq!(feeds(&mut mesh.nodes[0]).peers[0].behind, 0);
    mesh.assert_equal();
}

#[test]
fn drafts_are_a_problem_until_they_are_dropped() {
    let bench = &mut crate::drafts::forked().nodes[0];
    assert_eq!(bench.problems(), ["drafts_waiting"]);
    let request = Request::Drafts(dhlrs_wire::DraftsRequest::Drop);
    bench.ask(crate::bench::local(), request).unwrap();
    assert!(bench.problems().is_empty());
}

#[test]
fn a_policy_without_effect_is_a_problem_while_its_cause_lasts() {
    let bench = &mut crate::drafts::forked().nodes[2];
    let has = |bench: &mut Bench, kind| bench.problems().contains(&kind);
    bench.bind("tanks.*", "median");
    assert!(has(bench, "policy_without_function"));
    bench.bind("tanks.*", dhlrs_bag::Value::Null);
    bench.set("tanks.t1.level", 1);
    bench.set("tanks.t2.level", 1);
    bench.bind("tanks.*", "max");
    assert!(!has(bench, "policy_without_function"));
    bench.remove("tanks.t1");
    assert!(has(bench, "policy_on_bag"));
    bench.remove("tanks.t2");
    assert!(!has(bench, "policy_on_bag"));
}
