//! The retained messages that Mosquitto replays for a wildcard.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use dhlrs_process_testkit::{Relay, repetitions, until};
use serde_json::json;

use super::Gateway;
use super::broker::Broker;
use super::consuming::has_each_in_order;
use crate::world::World;

#[test]
fn a_replay_neither_renews_the_time_nor_replaces_a_newer_value() {
    let Some(broker) = Broker::new() else {
        return;
    };
    broker.retain("t/dead", "4");
    let gateway = Gateway::at(&broker, "in.*", &[]);
    gateway.wait("in.dead", "4");
    assert!(gateway.lacks("in.dead?at"));
    broker.retain("t/quiet", "5");
    broker.retain("t/busy", "1");
    broker.publish("t/busy", "2");
    gateway.wait("in.busy", "2");
    let heard = gateway.get("in.quiet?at");
    gateway.run(&["set", "//main/in.quiet", "7"]);
    broker.publish("t/dead", "5");
    gateway.wait("in.dead", "5");
    // The broker may repeat the last message after the kill.
    broker.publish("t/last", "1");
    gateway.wait("in.last", "1");

    let gateway = gateway.restarted(|| {
        broker.retain_unqueued("t/dead", "6");
        broker.retain_unqueued("t/waited", "replayed");
        broker.publish("t/waited", "passing");
    });
    gateway.await_replay(4);
    assert_eq!(gateway.get("in.dead"), "6");
    let revision = gateway.status()["stores"][0]["revision"].clone();
    let gateway = gateway.restarted(|| {});
    gateway.await_replay(4);
    assert_eq!(gateway.status()["stores"][0]["revision"], revision);
    assert_eq!(gateway.get("in.waited"), "passing");
    assert_eq!(gateway.get("in.busy"), "2");
    assert_eq!(gateway.get("in.quiet"), "7");
    assert_eq!(gateway.get("in.quiet?at"), heard);
    assert_eq!(gateway.status()["problems"].to_string(), "[]");
}

#[test]
fn a_new_node_gets_all_retained_topics() {
    let (count, settings) = repetitions((5_000, ""), (100_000, "max_queued_messages 100000\n"));
    let Some(broker) = Broker::with(|_| settings.to_owned()) else {
        return;
    };
    broker.retain_numbers(count, 0);
    let system = format!("main/broker.**={}", broker.url("$SYS"));
    let gateway = Gateway::at(&broker, "in.*", &["--consume", &system]);
    gateway.await_replay(count.into());
    assert_eq!(
        gateway.json("in").as_object().unwrap().len(),
        count as usize
    );
    assert!(!gateway.lacks("broker.broker.version"));
}

#[test]
fn a_cut_replay_is_reported_and_still_updates_each_record() {
    let Some(broker) = Broker::with(|_| "max_queued_bytes 20000\n".to_owned()) else {
        return;
    };
    let gateway = Gateway::at(&broker, "in.*", &[]);
    for number in 0..100 {
        broker.retain(&format!("t/{number}"), &"x".repeat(1_000));
    }
    gateway.run(&["wait", "//main/in.99"]);
    let gateway = gateway.restarted(|| {
        broker.retain_unqueued("t/98", "");
        broker.retain_unqueued("t/99", "missed");
    });
    gateway.await_problem("has not replayed all");
    gateway.await_replay(99);
    assert_eq!(gateway.get("in.99"), "missed");
    assert_eq!(gateway.json("in").as_object().unwrap().len(), 99);
}

#[test]
fn an_overflowing_broker_blocks_no_publication() {
    let Some(broker) = Broker::with(|_| String::new()) else {
        return;
    };
    // This exceeds the broker's queue and the buffers of the sockets.
    broker.retain_numbers(3_000, 8_000);
    let _sensor = broker.repeat("t/n", "0.2");
    let publish = format!("main/want={}", broker.url("desired"));
    let gateway = Gateway::at(&broker, "in.*", &["--publish", &publish]);
    gateway.run(&["set", "//main/want", "ON"]);
    until("the state is sent", || {
        broker.retained("desired") == ["desired ON"]
    });
    until(
        "the store has all topics, or the status says why not",
        || {
            let status = gateway.status();
            status["topics"][1]["granted"]["replayed"] == 3_000
                || status["problems"]
                    .to_string()
                    .contains("has not replayed all")
        },
    );
}

#[test]
fn steady_traffic_over_a_long_line_delays_no_publication_for_long() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let line = Relay::new().unwrap();
    line.delay(Duration::from_millis(150));
    line.open(([127, 0, 0, 1], broker.port).into());
    let _sensor = broker.repeat("t/n", "0.01");
    let url = format!("mqtt://{}", line.address());
    let options = vec![
        format!("--consume=main/in.*={url}/t"),
        format!("--publish=main/want={url}/desired"),
    ];
    let gateway = Gateway::start(World::new(), options);
    gateway.run(&["set", "//main/want", "ON"]);
    until("the state is sent", || {
        broker.retained("desired") == ["desired ON"]
    });
}

#[test]
fn a_record_goes_only_if_its_last_message_was_retained_and_a_replay_lacks_it() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let other = format!("main/in.*={}", broker.url("u"));
    let gateway = Gateway::at(&broker, "in.*", &["--consume", &other]);
    for topic in ["t/gone", "t/kept", "t/passed", "u/alone"] {
        broker.retain(topic, "1");
    }
    broker.publish("t/passed", "2");
    broker.publish("t/never", "3");
    gateway.wait("in.never", "3");
    let gateway = gateway.restarted(|| {
        for topic in ["t/gone", "t/passed", "u/alone"] {
            broker.retain_unqueued(topic, "");
        }
    });
    gateway.await_problem("such as in.passed");
    gateway.await_problem("such as in.alone");
    assert_eq!(
        gateway.json("in"),
        json!({"kept": 1, "passed": 2, "never": 3, "alone": 1})
    );
}

#[test]
fn a_broker_that_goes_back_to_its_saved_state_erases_no_newer_topic() {
    for is_power_cut in [false, true] {
        let Some(mut broker) = Broker::new().filter(Broker::is_mosquitto) else {
            return;
        };
        broker.retain("t/old", "1");
        let mut gateway = Gateway::at(&broker, "in.*", &[]);
        gateway.await_replay(1);
        broker.save();
        let sessions = gateway.world.path("data/mqtt-sessions");
        let saved = fs::read(&sessions).unwrap();
        broker.retain("t/new", "2");
        gateway.wait("in.new", "2");
        if is_power_cut {
            until("the witness is renewed", || {
                fs::read(&sessions).unwrap() != saved
            });
            gateway = gateway.restarted(|| broker.kill());
        }
        broker.kill();
        broker.start();
        gateway.await_problem("such as in.new");
        assert_eq!(gateway.json("in"), json!({"old": 1, "new": 2}));
    }
}

#[test]
fn topics_that_begin_during_a_replay_stay() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let silent = format!("main/bell={}", broker.url("bell"));
    let gateway = Gateway::at(&broker, "in.*", &["--consume", &silent]);
    for topic in ["t/gone", "t/kept"] {
        broker.retain(topic, "1");
    }
    gateway.wait("in.kept", "1");
    let gateway = gateway.restarted(|| broker.retain_unqueued("t/gone", ""));
    let mut topics = 1;
    until("the replay has ended", || {
        topics += 1;
        broker.retain(&format!("t/{topics}"), "1");
        gateway.lacks("in.gone")
    });
    gateway.wait(&format!("in.{topics}"), "1");
    assert_eq!(gateway.json("in").as_object().unwrap().len(), topics);
    assert_eq!(gateway.status()["problems"], json!([]));
}

#[test]
fn no_new_message_is_taken_for_a_replay_while_the_node_reconnects() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let mut gateway = Gateway::at(&broker, "in.*", &["--keep-history", "1d"]);
    let is_done = AtomicBool::new(false);
    let (gateway, last) = thread::scope(|scope| {
        let sensor = scope.spawn(|| {
            let mut last = 0;
            while !is_done.load(Ordering::Relaxed) {
                let lines =
                    String::from_iter((last + 1..=last + 20).map(|number| format!("{number}\n")));
                broker.publish_with(&["-t", "t/n", "-r", "-l"], lines.as_bytes());
                last += 20;
            }
            last
        });
        for _ in 0..repetitions(4, 40) {
            gateway = gateway.restarted(|| {});
            gateway.await_subscriptions();
        }
        is_done.store(true, Ordering::Relaxed);
        (gateway, sensor.join().unwrap())
    });
    gateway.wait("in.n", &last.to_string());
    has_each_in_order(
        &gateway.run(&["log", "//main/in.n", "--json", "--limit", "1000000"]),
        last,
    );
}

#[test]
#[ignore = "takes 75 s, which exceeds two intervals of the keep-alive"]
fn a_large_message_arrives_over_a_slow_link() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let large = json!({"a": "x".repeat(450_000), "b": "x".repeat(450_000)}).to_string();
    broker.publish_with(&["-t", "t/large", "-r", "-s"], large.as_bytes());
    let line = Relay::new().unwrap();
    line.throttle(12_000);
    line.open(([127, 0, 0, 1], broker.port).into());
    let consume = format!("--consume=main/in.*=mqtt://{}/t", line.address());
    let gateway = Gateway::start(World::new(), vec![consume]);
    until("the message is stored", || {
        !gateway.lacks("in.large?retained")
    });
    assert_eq!(line.accepted(), 1);
}
