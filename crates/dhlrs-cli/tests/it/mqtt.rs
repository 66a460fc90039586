//! `--consume` and `--function` with a real Mosquitto.

mod commands;
mod connections;
mod mosquitto;

use dhlrs_process_testkit::until;
use serde_json::Value;

use crate::cluster::member::Site;
use crate::world::{Server, World};
use mosquitto::Mosquitto;

/// A node that consumes the topics below `t`.
struct Gateway {
    node: Server,
    world: World,
    options: Vec<String>,
}

impl Gateway {
    /// Returns when the node has subscribed.
    fn at(broker: &Mosquitto, pattern: &str, options: &[&str]) -> Self {
        Self::within(World::new(), broker, pattern, options)
    }

    fn within(world: World, broker: &Mosquitto, pattern: &str, options: &[&str]) -> Self {
        broker.retain("t/subscribed", "yes");
        let consume = format!("main/{pattern}={}", broker.url("t"));
        let options = [&["--consume", &consume], options].concat();
        let gateway = Self::start(world, options.into_iter().map(str::to_owned).collect());
        gateway.wait("in.subscribed", "yes");
        gateway
    }

    fn start(world: World, options: Vec<String>) -> Self {
        let fixed = ["--name", "shop/main", "--data", "data"].map(str::to_owned);
        let node = world.serve(&[&fixed, &options[..]].concat());
        Self {
            node,
            world,
            options,
        }
    }

    /// Sends SIGKILL, and starts the node again after `meanwhile`.
    fn restarted(self, meanwhile: impl FnOnce()) -> Self {
        self.node.kill();
        meanwhile();
        Self::start(self.world, self.options)
    }

    fn run(&self, words: &[&str]) -> String {
        self.node
            .dhlrs(&self.world, &[words, &["--timeout", "120s"]].concat())
            .ok()
    }

    fn get(&self, path: &str) -> String {
        self.run(&["get", &format!("//main/{path}")])
            .trim_end()
            .to_owned()
    }

    fn lacks(&self, path: &str) -> bool {
        self.node
            .dhlrs(&self.world, &["get", &format!("//main/{path}")])
            .code
            == 1
    }

    fn wait(&self, path: &str, value: &str) {
        self.run(&["wait", &format!("//main/{path}"), value]);
    }

    fn status(&self) -> Value {
        serde_json::from_str(&self.node.dhlrs(&self.world, &["status", "--json"]).out).unwrap()
    }

    fn count(&self, name: &str) -> u64 {
        self.status()["topics"][0][name].as_u64().unwrap_or(0)
    }
}

/// Asserts that a history has each number up to `last`, and that none came before its predecessor.
fn has_each_in_order(log: &str, last: u64) {
    let rows = log
        .lines()
        .rev()
        .map(|row| serde_json::from_str::<Value>(row).unwrap());
    let mut highest = 0;
    for number in rows.filter_map(|row| row["value"].as_u64()) {
        assert!(number <= highest + 1, "{number} follows {highest}");
        highest = highest.max(number);
    }
    assert_eq!(highest, last);
}

#[test]
fn ten_thousand_messages_arrive_in_order_while_node_and_broker_are_killed() {
    let Some(mut broker) = Mosquitto::new() else {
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
    let Some(broker) = Mosquitto::new() else {
        return;
    };
    let system = format!("main/broker.*={}", broker.url("$SYS/broker"));
    let gateway = Gateway::at(&broker, "in.**", &["--consume", &system]);
    let stored = [
        ("t/v1.2/a", r"in.v1\.2.a"),
        ("t/Küche/温度", "in.Küche.温度"),
        ("t/$SYS/*", r"in.$SYS.\*"),
        ("t/a b/?c", r"in.a b.\?c"),
    ];
    let long = format!("t/{}", "x".repeat(256));
    for topic in ["t//a", "t/a/", &long] {
        broker.publish(topic, "1");
    }
    broker.publish("t/large", vec![b'x'; 3 << 20]);
    for (topic, path) in stored {
        broker.publish(topic, "here");
        gateway.wait(path, "here");
    }
    assert!(gateway.lacks("in.a") && gateway.lacks("in.large"));
    gateway.run(&["wait", "//main/broker.uptime"]);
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
    let Some(broker) = Mosquitto::new() else {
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
fn a_replay_neither_renews_the_time_nor_replaces_a_newer_value() {
    let Some(broker) = Mosquitto::new() else {
        return;
    };
    broker.retain("t/dead", "4");
    let gateway = Gateway::at(&broker, "in.*", &[]);
    gateway.wait("in.dead", "4");
    assert!(gateway.lacks("in.dead?at"));
    until("new messages show whether they are retained", || {
        broker.retain("t/quiet", "5");
        !gateway.lacks("in.quiet?retained")
    });
    broker.retain("t/busy", "1");
    broker.publish("t/busy", "2");
    gateway.wait("in.busy", "2");
    let heard = gateway.get("in.quiet?at");
    gateway.run(&["set", "//main/in.quiet", "7"]);
    broker.publish("t/dead", "5");
    gateway.wait("in.dead", "5");

    // The broker keeps no message at QoS 0 for an absent client, so only the replay has this one.
    let missed = ["-t", "t/dead", "-q", "0", "-r", "-m", "6"];
    let gateway = gateway.restarted(|| broker.publish_with(&missed, b""));
    gateway.wait("in.dead", "6");
    broker.publish("t/last", "1");
    gateway.wait("in.last", "1");
    assert_eq!(gateway.get("in.busy"), "2");
    assert_eq!(gateway.get("in.quiet"), "7");
    assert_eq!(gateway.get("in.quiet?at"), heard);
    assert_eq!(gateway.status()["problems"].to_string(), "[]");
}

#[test]
fn a_session_that_was_lost_while_the_node_was_down_is_a_problem() {
    let Some(mut broker) = Mosquitto::new() else {
        return;
    };
    let gateway = Gateway::at(&broker, "in.*", &[]);
    broker.publish("t/a", "1");
    gateway.wait("in.a", "1");
    let gateway = gateway.restarted(|| {
        broker.save_and_kill();
        std::fs::remove_file(broker.world.path("mosquitto.db")).unwrap();
        broker.start();
    });
    until("the loss is reported", || {
        gateway.status()["problems"]
            .to_string()
            .contains("has lost the session")
    });
}

#[test]
fn the_next_leader_of_a_cluster_takes_over_the_session() {
    let Some(broker) = Mosquitto::new() else {
        return;
    };
    let site = Site::new();
    let consume = format!("shop/in.*={}", broker.url("t"));
    let start = || site.spawn(site.serve(&["--consume", &consume, "--keep-history", "1d"]));
    let first = start();
    first.says("shop: ");
    let mut members = [first, start(), start()].map(Some);
    broker.retain("t/subscribed", "yes");
    site.dhlrs(&["wait", "shop/any/shop/in.subscribed"]).ok();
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
    let log = broker.log();
    let mut clients = Vec::from_iter(log.split(' ').filter(|word| word.starts_with("dhlrs")));
    assert!(clients.len() > 1, "{log}");
    clients.dedup_by_key(|client| {
        client
            .split(|c: char| !c.is_alphanumeric())
            .next()
            .map(str::to_owned)
    });
    assert_eq!(clients.len(), 1, "{log}");
}
