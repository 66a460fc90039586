//! Messages become writes. These tests also run with RabbitMQ.

use dhlrs_process_testkit::until;
use serde_json::{Value, json};

use super::Gateway;
use super::broker::Broker;
use crate::cluster::member::Site;
use crate::world::{Done, World};

/// Asserts that a history has each number up to `last`, and that none came before its predecessor.
pub(super) fn has_each_in_order(log: &str, last: u64) {
    let rows = log
        .lines()
        .rev()
        .map(|row| serde_json::from_str::<Value>(row).unwrap());
    let numbers = Vec::from_iter(rows.filter_map(|row| row["value"].as_u64()));
    let runs = numbers.chunk_by(|one, next| one + 1 == *next);
    let runs = Vec::from_iter(runs.map(|run| run[0]..=run[run.len() - 1]));
    let mut highest = 0;
    for run in &runs {
        assert!(*run.start() <= highest + 1, "{runs:?}");
        highest = highest.max(*run.end());
    }
    assert_eq!(highest, last, "{runs:?}");
}

#[test]
fn ten_thousand_messages_arrive_in_order_while_node_and_broker_are_killed() {
    let Some(mut broker) = Broker::new() else {
        return;
    };
    let options = ["--store", "main=owned,sync=5s", "--keep-history", "1d"];
    let mut gateway = Gateway::at(&broker, "in.*", &options);
    for thousand in 0..9 {
        broker.publish_numbers("t/n", thousand * 1_000 + 1..=(thousand + 1) * 1_000);
        if thousand % 3 == 1 {
            broker.save_and_kill();
            broker.start();
        } else {
            gateway = gateway.restarted(|| {});
        }
    }
    // Only a message from after the last restart proves that the node has connected again.
    broker.publish_numbers("t/n", 9_001..=9_001);
    gateway.wait("in.n", "9001");
    // These messages are in flight when the node dies.
    gateway.node.pause();
    broker.publish_numbers("t/n", 9_002..=10_000);
    let gateway = gateway.restarted(|| {});
    gateway.wait("in.n", "10000");
    until("the repeats are counted", || gateway.count("repeats") > 0);
    let log = gateway.run(&["log", "//main/in.n", "--json", "--limit", "1000000"]);
    has_each_in_order(&log, 10_000);
}

#[test]
fn a_level_is_a_label_and_a_refused_message_blocks_no_other() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = Gateway::at(&broker, "in.**", &[]);
    let stored = [
        ("t/v1.2/a", r"in.v1\.2.a"),
        ("t/$SYS/*", r"in.$SYS.\*"),
        ("t/Küche/温度", "in.Küche.温度"),
        ("t/a b/?c", r"in.a b.\?c"),
    ];
    let long = format!("t/{}", "x".repeat(256));
    for topic in ["t//a", "t/a/", &long] {
        broker.publish(topic, "1");
    }
    broker.publish("t/large", vec![b'x'; 3 << 20]);
    // RabbitMQ turns a dot into a slash, and a star into a plus.
    for (topic, path) in stored
        .into_iter()
        .skip(if broker.is_mosquitto() { 0 } else { 2 })
    {
        broker.publish(topic, "here");
        gateway.wait(path, "here");
    }
    assert!(gateway.lacks("in.a") && gateway.lacks("in.large"));
    until("the refusals are counted", || gateway.count("refused") == 4);
    let status = gateway.status();
    assert!(
        status["problems"].to_string().contains("messages_lost"),
        "{status}"
    );
    assert!(
        status["topics"][0]["last_message_age_ms"].is_u64(),
        "{status}"
    );
}

#[test]
fn a_payload_is_a_document_a_text_or_bytes_and_an_empty_one_removes() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let gateway = Gateway::at(&broker, "in.*", &[]);
    broker.publish("t/door", r#"{"open":true,"battery":80}"#);
    broker.publish("t/door", r#"{"open":false}"#);
    broker.publish("t/gone", "1");
    broker.publish_with(&["-t", "t/gone", "-n"], b"");
    broker.publish("t/bytes", [0xff, 0]);
    broker.publish("t/cut", r#"{"open":"#);
    broker.publish("t/relay", "ON");
    gateway.wait("in.relay", "ON");
    assert_eq!(gateway.get("in.door.open"), "false");
    assert!(gateway.lacks("in.door.battery") && gateway.lacks("in.gone"));
    assert_eq!(gateway.get("in.cut"), r#"{"open":"#);
    assert!(
        gateway
            .run(&["get", "//main/in.bytes", "--json"])
            .contains("/wA=")
    );

    let first = gateway.get("in.relay?at");
    broker.publish("t/relay", "ON");
    until("an equal reading has a new time", || {
        gateway.get("in.relay?at") != first
    });
}

#[test]
fn the_next_leader_of_a_cluster_takes_over_the_session() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let site = Site::new();
    let consume = format!("shop/in.*={}", broker.url("t"));
    let start = || site.spawn(site.serve(&["--consume", &consume, "--keep-history", "1d"]));
    let first = start();
    first.says("shop: ");
    let mut members = [first, start(), start()].map(Some);
    until("the leader has subscribed", || {
        broker.publish("t/subscribed", "yes");
        site.dhlrs(&["get", "shop/any/shop/in.subscribed"]).code == 0
    });
    // One of them is the leader.
    for (round, member) in (0..).zip(&mut members) {
        member.take().unwrap().ready();
        broker.publish_numbers("t/n", round * 100 + 1..=(round + 1) * 100);
        let last = ((round + 1) * 100).to_string();
        site.dhlrs(&["wait", "shop/any/shop/in.n", &last]).ok();
        member.insert(start()).ready();
    }
    let log = site.dhlrs(&["log", "shop/any/shop/in.n", "--json", "--limit", "10000"]);
    has_each_in_order(&log.ok(), 300);
    if broker.is_mosquitto() {
        let clients = broker.connections();
        assert!(
            clients.len() > 1 && clients.iter().all(|client| *client == clients[0]),
            "{clients:?}"
        );
    }
}

#[test]
fn real_payloads_keep_their_content() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let world = World::new();
    let rules = "fact Version(fw: text = \"\") at \"main/in.version\"\nfact Runs(fw)\n\
        rule \"runs\" when v: Version() then emit Runs(fw: v.fw)";
    world.file("fleet.rules", rules);
    let gateway = Gateway::within(
        world,
        &broker,
        "in.*",
        &["--store", "main", "--store", "view=rules:fleet.rules"],
    );
    broker.publish(
        "t/meter",
        r#"{"":{"kwh":4.50},"iccid":89490200001234567890,"t":nan,"0":[{"a":1}]}"#,
    );
    broker.publish("t/meter", r#"{"":{"kwh":"#);
    broker.publish("t/card", "12E45678");
    broker.publish("t/relay", "ON\0");
    broker.publish("t/version", "2.10");
    broker.publish("t/version", "[1,2,");
    gateway.run(&["wait", r"//view/Runs.2\.10"]);
    assert_eq!(gateway.get("in.meter.iccid"), "89490200001234567890");
    gateway.run(&["rm", "//main/in.meter.iccid"]);
    let meter = json!({"": {"kwh": 4.5}, "t": null, "0": [{"a": 1}]});
    assert_eq!(
        gateway.json("in"),
        json!({"meter": meter, "card": "12E45678", "relay": "ON", "version": 2.1})
    );
    gateway.await_problem("it is invalid JSON");
    broker.publish("t/version", "2.1");
    gateway.run(&["wait", r"//view/Runs.2\.1"]);
}

#[test]
fn a_topic_and_its_subtopics_live_together_in_any_order() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let mut gateway = Gateway::at(&broker, "in.**", &[]);
    let messages = [
        (
            "door",
            r#"{"contact":true,"availability":"field","update":{"state":"idle"}}"#,
        ),
        ("door/availability", "online"),
        ("door/update/progress", "5"),
        ("relay/0", "on"),
        ("relay/0/power", "41.25"),
        ("relay/0/_value", "a subtopic"),
        ("relay/name", "pump"),
        ("list", r#"[{"a":1}]"#),
        ("list/size", "1"),
    ];
    let expected = json!({
        "door": {"contact": true, "availability": "online", "update": {"state": "idle", "progress": 5}},
        "relay": {"0": {"_value": "on", "power": 41.25, "__value": "a subtopic"}, "name": "pump"},
        "list": {"_value": [{"a": 1}], "size": 1},
    });
    let send = |top: &str, messages: &mut dyn Iterator<Item = &(&str, &str)>| {
        messages.for_each(|(topic, payload)| broker.publish(&format!("t/{top}/{topic}"), payload));
    };
    send("down", &mut messages.iter());
    send("up", &mut messages.iter().rev());
    // The messages of a backlog are planned together.
    gateway = gateway.restarted(|| {
        send("twice", &mut messages.iter().chain(&messages));
        broker.publish("t/last", "1");
    });
    gateway.wait("in.last", "1");
    for top in ["down", "up", "twice"] {
        assert_eq!(gateway.json(&format!("in.{top}")), expected, "{top}");
    }

    broker.publish("t/up/door", r#"{"battery":9}"#);
    gateway.wait("in.up.door.battery", "9");
    assert_eq!(
        gateway.json("in.up.door"),
        json!({"battery": 9, "availability": "online", "update": {"progress": 5}})
    );
    for topic in ["door", "door/availability", "door/update/progress"] {
        broker.publish_with(&["-t", &format!("t/up/{topic}"), "-n"], b"");
    }
    gateway.run(&["wait", "//main/in.up.door", "--missing"]);
    assert_eq!(gateway.status()["problems"], json!([]));
}

#[test]
fn overlapping_options_share_one_connection_and_each_stores_a_message_once() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let maps = [
        ("sensor.{id}", "t/{id}/SENSOR"),
        ("in.*.SENSOR", "t"),
        ("pump.{kind}", "t/pump/{kind}"),
    ];
    let options =
        maps.map(|(pattern, topic)| format!("--consume=main/{pattern}={}", broker.url(topic)));
    let function = format!("--function=f={}", broker.url("c/{id}"));
    let options = Vec::from_iter(options.iter().chain([&function]).map(String::as_str));
    let gateway = Gateway::at(&broker, "in.*", &options);
    broker.publish("t/pump/SENSOR", r#"{"t":4}"#);
    broker.publish("t/pump", r#"{"on":true}"#);
    gateway.wait("in.pump.on", "true");
    let expected = json!({"in": {"pump": {"SENSOR": {"t": 4}, "on": true}}, "sensor": {"pump": {"t": 4}}, "pump": {"SENSOR": {"t": 4}}});
    assert_eq!(gateway.json(""), expected);
    until("each message is counted once", || {
        gateway.status()["topics"]
            .as_array()
            .unwrap()
            .iter()
            .all(|topic| topic["messages"] == 1)
    });
    let session_s = if broker.is_mosquitto() {
        604_800
    } else {
        86_400
    };
    assert_eq!(
        gateway.status()["topics"][0]["granted"],
        json!({"qos": 1, "session_s": session_s, "replayed": 0})
    );
    assert!(!broker.is_mosquitto() || broker.connections().len() == 1);
}

#[test]
fn an_edited_or_omitted_option_and_a_new_name_lose_no_message() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let other = format!("main/other.*={}", broker.url("u"));
    let gateway = Gateway::at(&broker, "in.*", &["--consume", &other]);
    let gateway = gateway.restarted_with(&[], || broker.publish("t/a", "1"));
    gateway.await_problem("topic_paused");

    let Gateway { node, world, .. } = gateway;
    node.kill();
    broker.publish("u/b", "2");
    let edited = format!("main/moved.*=mqtt://localhost:{}/t", broker.port);
    let node = world.serve(&[
        "--name",
        "container/main",
        "--data",
        "data",
        "--consume",
        &edited,
    ]);
    let gateway = Gateway {
        node,
        world,
        options: Vec::new(),
    };
    gateway.wait("moved.a", "1");
    gateway.wait("other.b", "2");
    assert!(gateway.lacks("in.a"));
}

#[test]
fn a_dropped_option_ends_its_subscription() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let other = format!("main/other.*={}", broker.url("u"));
    let gateway = Gateway::at(&broker, "in.*", &["--consume", &other]);
    gateway
        .world
        .dhlrs(&["setup", "drop", "consume", &other, "--data", "data"])
        .ok();
    let kept = gateway.options[..2].to_vec();
    let gateway = gateway.restarted_with(&[&kept[0], &kept[1]], || {});
    until("the topic has no subscriber", || {
        let mut client = broker.client("mosquitto_pub");
        Done::of(
            client
                .args(["-V", "5", "-d", "-t", "u/b", "-m", "2"])
                .spawn()
                .unwrap(),
        )
        .out
        .contains("RC:16")
    });
    assert!(gateway.lacks("other.b"));
}

#[test]
fn the_first_start_after_0_1_drains_and_ends_its_session() {
    /// The client id of 0.1.3 for `--name shop/main --consume 'main/in.*=mqtt://HOST/t'`.
    const FORMER: &str = "dhlrs81a3029181ff7e98e7";
    let Some(broker) = Broker::new() else {
        return;
    };
    let resume = |options: &[&str]| {
        let mut client = broker.client("mosquitto_sub");
        client
            .args(["-V", "5", "-c", "-x", "3600", "-i", FORMER])
            .args(options);
        Done::of(client.spawn().unwrap()).out
    };
    let consume = format!("main/in.{{id}}={}", broker.url("t/{id}"));
    let gateway = Gateway::start(World::new(), Vec::new()).restarted_with(
        &["--consume", &consume, "--keep-history", "1d"],
        || {
            resume(&[
                "-t",
                "t/+",
                "-E",
                "--retain-as-published",
                "-D",
                "subscribe",
                "subscription-identifier",
                "1",
            ]);
            broker.publish_numbers("t/n", 1..=300);
        },
    );
    gateway.wait("in.n", "300");
    gateway.await_subscriptions();
    broker.publish_numbers("t/n", 301..=400);
    gateway.wait("in.n", "400");
    has_each_in_order(
        &gateway.run(&["log", "//main/in.n", "--json", "--limit", "10000"]),
        400,
    );
    assert_eq!(gateway.status()["problems"], json!([]));
    assert_eq!(resume(&["-t", "unused", "-W", "1"]), "");
}

#[test]
fn a_device_that_is_back_wins_over_its_waiting_will() {
    let Some(broker) = Broker::new() else {
        return;
    };
    let exact = format!("main/pump={}", broker.url("tele/pump/LWT"));
    broker.retain("tele/pump/LWT", "Online");
    let gateway = Gateway::at(&broker, "in.*", &["--consume", &exact]);
    gateway.wait("pump", "Online");
    let gateway = gateway.restarted(|| {
        broker.retain("tele/pump/LWT", "Offline");
        broker.retain_unqueued("tele/pump/LWT", "Online");
    });
    // Only the will sets the time.
    gateway.run(&["wait", "//main/pump?at"]);
    gateway.wait("pump", "Online");
}

#[test]
fn a_broker_that_has_lost_its_state_erases_nothing() {
    let Some(mut broker) = Broker::new() else {
        return;
    };
    let gateway = Gateway::at(&broker, "in.*", &[]);
    broker.retain("t/silent", "1");
    gateway.wait("in.silent", "1");
    let gateway = gateway.restarted(|| {
        broker.lose_state();
        broker.retain("t/talking", "2");
    });
    gateway.await_problem("has lost the session");
    // This usually ends the connection before the end of its replay.
    gateway.node.pause();
    let is_reported = gateway.node.log().contains("such as in.silent");
    let gateway = gateway.restarted(|| {});
    if !is_reported {
        gateway.await_problem("such as in.silent");
    }
    let gateway = gateway.restarted(|| {});
    gateway.await_replay(broker.is_mosquitto().into());
    assert_eq!(gateway.get("in.silent"), "1");
}
