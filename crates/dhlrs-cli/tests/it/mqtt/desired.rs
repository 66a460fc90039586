//! A branch becomes retained messages.

use dhlrs_process_testkit::{eventually, until};
use serde_json::json;

use super::Gateway;
use super::broker::Broker;
use crate::cluster::member::Site;
use crate::world::free_url;

fn gateway(broker: &Broker) -> Gateway {
    let publish = format!("main/want.{{id}}.state={}", broker.url("t/{id}/desired"));
    Gateway::at(broker, "in.**", &["--publish", &publish])
}

#[track_caller]
fn retains(broker: &Broker, expected: &[&str]) {
    eventually(|| match broker.retained("t/#") {
        found if found == expected => Ok(()),
        found => Err(format!("{found:?}")),
    });
}

#[test]
fn each_match_is_one_retained_message_that_the_node_does_not_consume() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = gateway(&broker);
    let want = r#"{"a":{"state":"ON"},"b":{"state":{"led":{"on":true},"at":{"$dec":"0.50"}}},"c":{"state":7},"d":{}}"#;
    gateway.run(&["set", "//main/want", want, "--type", "json"]);
    retains(
        &broker,
        &[
            "t/a/desired ON",
            r#"t/b/desired {"led":{"on":true},"at":0.50}"#,
            "t/c/desired 7",
        ],
    );
    gateway.run(&["set", "//main/want.b.state.led.on", "false"]);
    gateway.run(&["rm", "//main/want.c"]);
    gateway.run(&["mv", "//main/want.a", "//main/want.e"]);
    retains(
        &broker,
        &[
            r#"t/b/desired {"led":{"on":false},"at":0.50}"#,
            "t/e/desired ON",
        ],
    );
    broker.publish("t/last", "1");
    gateway.wait("in.last", "1");
    assert_eq!(gateway.json("in"), json!({"last": 1}));
    gateway.run(&["rm", "//main/want"]);
    retains(&broker, &[]);
}

#[test]
fn a_connection_sends_the_differences_and_clears_only_own_topics() {
    let Some(mut broker) = Broker::new() else {
        return;
    };
    broker.retain("t/foreign/desired", "theirs");
    let gateway = gateway(&broker);
    let want = r#"{"changed":{"state":1},"gone":{"state":2},"same":{"state":3}}"#;
    gateway.run(&["set", "//main/want", want, "--type", "json"]);
    retains(
        &broker,
        &[
            "t/changed/desired 1",
            "t/foreign/desired theirs",
            "t/gone/desired 2",
            "t/same/desired 3",
        ],
    );
    let options = gateway.options.clone();
    let gateway = gateway.restarted_with(&[], || broker.retain("t/changed/desired", "overwritten"));
    gateway.run(&["rm", "//main/want.gone"]);
    let gateway =
        gateway.restarted_with(&Vec::from_iter(options.iter().map(String::as_str)), || {});
    retains(
        &broker,
        &[
            "t/changed/desired 1",
            "t/foreign/desired theirs",
            "t/same/desired 3",
        ],
    );
    until("two messages are counted", || {
        gateway.count("messages") == 2
    });

    broker.lose_state();
    retains(&broker, &["t/changed/desired 1", "t/same/desired 3"]);
}

#[test]
fn a_record_that_cannot_be_sent_is_reported_and_blocks_no_other() {
    let Some(broker) = Broker::with(|world| {
        world.file("rights", "topic readwrite #\ntopic deny t/denied/desired\n");
        "acl_file rights\nmax_packet_size 2000\n".to_owned()
    }) else {
        return;
    };
    let gateway = gateway(&broker);
    gateway.run(&["set", "//main/want.empty.state", "ON"]);
    retains(&broker, &["t/empty/desired ON"]);
    let want = json!({"a/b": {"state": 1}, "denied": {"state": 2}, "empty": {"state": ""}, "large": {"state": "x".repeat(3_000)}, "z": {"state": 3}});
    gateway.run(&["set", "//main/want", &want.to_string(), "--type", "json"]);
    retains(&broker, &["t/empty/desired ON", "t/z/desired 3"]);
    for words in [
        "not one level",
        "NotAuthorized",
        "an empty text",
        "limit is 2000",
    ] {
        until(words, || gateway.node.log().contains(words));
    }
    gateway.await_problem("messages_lost");
    assert_eq!(broker.connections().len(), 1);
}

#[test]
fn the_next_leader_clears_a_topic_of_the_previous_one() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let site = Site::new();
    let publish = format!("shop/want.*={}", broker.url("t"));
    let start = || site.spawn(site.serve(&["--publish", &publish]));
    let first = start();
    first.says("shop: ");
    let mut members = [first, start(), start()].map(Some);
    // One of them is the leader.
    for (round, member) in (0..).zip(&mut members) {
        member.take().unwrap().ready();
        site.dhlrs(&[
            "set",
            "shop/any/shop/want",
            &format!(r#"{{"d{round}":1}}"#),
            "--type",
            "json",
        ])
        .ok();
        retains(&broker, &[&format!("t/d{round} 1")]);
        member.insert(start()).ready();
    }
}

#[test]
fn a_mirror_without_its_source_clears_nothing_and_blocks_no_consumer() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = gateway(&broker);
    gateway.run(&["set", "//main/want.a.state", "ON"]);
    retains(&broker, &["t/a/desired ON"]);
    let (consume, source) = (gateway.options[1].clone(), free_url());
    let publish = format!("copy/want.{{id}}.state={}", broker.url("t/{id}/desired"));
    let stores = [
        "--store",
        "main",
        "--store",
        "copy=mirror:centre/main/main",
        "--connect",
        &source,
    ];
    let gateway = gateway.restarted_with(
        &[&stores[..], &["--consume", &consume, "--publish", &publish]].concat(),
        || broker.retain("t/b", "1"),
    );
    gateway.await_replay(1);
    retains(&broker, &["t/a/desired ON", "t/b 1"]);

    let centre = gateway
        .world
        .serve(&["--name", "centre/main", "--listen", &source]);
    centre
        .dhlrs(&gateway.world, &["set", "//main/want.c.state", "OFF"])
        .ok();
    retains(&broker, &["t/b 1", "t/c/desired OFF"]);
}
