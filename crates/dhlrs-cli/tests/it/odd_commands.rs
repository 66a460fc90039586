//! A command that cannot be read as it was meant is refused. It destroys nothing, and the next one goes on.
#![cfg(all(feature = "nats", feature = "redis"))]

use std::{
    io::{BufRead, BufReader, Write},
    net::TcpStream,
};

use dhlrs_process_testkit::eventually;
use dhlrs_transport_testkit::brokers::Broker;
use serde_json::Value as Json;

use crate::world::{Server, World};

/// A connection that sends bytes which no client library would.
struct Raw(BufReader<TcpStream>);

impl Raw {
    fn to(url: &str) -> Self {
        let (_, address) = url.split_once("://").unwrap();
        Self(BufReader::new(TcpStream::connect(address).unwrap()))
    }

    /// Sends bytes, and reads up to a line that begins with `answer`.
    fn send(&mut self, bytes: &[u8], answer: &str) {
        self.0.get_mut().write_all(bytes).unwrap();
        let mut lines = (&mut self.0).lines().map(Result::unwrap);
        lines.find(|line| line.starts_with(answer)).unwrap();
    }

    fn xadd(&mut self, fields: &[&[u8]]) {
        let words = [&[&b"XADD"[..], b"in", b"*"], fields].concat();
        let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
        for word in words {
            bytes.extend([format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
        }
        self.send(&bytes, "$");
    }

    fn publish(&mut self, key: &[u8], header: &[u8], body: &str) {
        let head = [b"NATS/1.0\r\n", header, b"\r\n\r\n"].concat();
        let sizes = format!(" {} {}\r\n", head.len(), head.len() + body.len());
        let parts = [
            b"HPUB in.",
            key,
            sizes.as_bytes(),
            &head,
            body.as_bytes(),
            b"\r\nPING\r\n",
        ];
        self.send(&parts.concat(), "PONG");
    }
}

fn consume(world: &World, url: &str) -> Server {
    let server = world.serve(&["--data", "data", "--consume", &format!("main/**={url}/in")]);
    until(world, &server, |topic| topic["state"] == "running");
    server
}

/// Waits for a state of the node's one topic.
fn until(world: &World, server: &Server, is_so: impl Fn(&Json) -> bool) {
    eventually(|| {
        let status: Json = server
            .dhlrs(world, &["status", "--json"])
            .ok()
            .parse()
            .unwrap();
        is_so(&status["topics"][0]).then_some(()).ok_or(status)
    });
}

fn pumps(world: &World, server: &Server) -> String {
    server
        .dhlrs(world, &["get", "//main/pumps"])
        .ok()
        .replace('\n', "")
}

#[test]
fn the_status_reports_commands_that_the_broker_has_dropped() {
    let Some(broker) = Broker::redis().map(|redis| redis.private()) else {
        return;
    };
    let world = World::new();
    let server = consume(&world, broker.url());
    let mut redis = Raw::to(broker.url());
    redis.xadd(&[b"subject", b"pumps.a", b"data", b"1"]);
    server.dhlrs(&world, &["wait", "//main/pumps.a"]).ok();
    server.kill();
    redis.xadd(&[b"subject", b"pumps.b", b"data", b"2"]);
    redis.xadd(&[b"subject", b"pumps.c", b"data", b"3"]);
    redis.send(b"XTRIM in MAXLEN 1\r\n", ":");
    let server = consume(&world, broker.url());
    server.dhlrs(&world, &["wait", "//main/pumps.c"]).ok();
    let status = server.dhlrs(&world, &["status"]).ok();
    assert!(status.contains("messages_lost"), "{status}");
}

#[test]
fn on_redis_only_a_bare_entry_removes() {
    let Some(broker) = Broker::redis().map(|redis| redis.private()) else {
        return;
    };
    let world = World::new();
    let server = consume(&world, broker.url());
    let mut redis = Raw::to(broker.url());
    redis.xadd(&[b"subject", b"pumps", b"data", br#"{"a":1,"b":2,"c":3}"#]);
    let odd: [&[&[u8]]; 7] = [
        &[b"subject", b"pumps", b"data", b""],
        &[b"subject", b"pumps", b"value", b"5"],
        &[b"subject", b"pumps", b"Data", b"5"],
        &[b"subject", b"pumps", b"json_body", b"5"],
        &[b"subject", b"pumps.\xe9", b"data", b"5"],
        &[b"subject", b"pumps.\xe8", b"data", b"6"],
        &[b"subject", b"pumps.a", b"id", b"\xff", b"data", b"7"],
    ];
    odd.into_iter().for_each(|fields| redis.xadd(fields));
    redis.xadd(&[b"subject", b"pumps.b"]);
    redis.xadd(&[
        b"subject",
        b"pumps.c",
        b"if",
        b"present",
        b"type",
        b"dhlrs.remove",
    ]);
    redis.xadd(&[
        b"subject",
        b"pumps.d",
        b"Trace_Id",
        b"1",
        b"value",
        b"2",
        b"data",
        b"4",
    ]);
    until(&world, &server, |topic| {
        topic["refused"] == 7 && pumps(&world, &server).contains('d')
    });
    assert_eq!(pumps(&world, &server), r#"{"a":1,"d":4}"#);
    let log = server.terminate().err;
    for why in [
        "its body is empty",
        "the field `value`",
        "Data=5",
        "not UTF-8",
    ] {
        assert!(log.contains(why), "{why}: {log}");
    }
}

#[test]
fn on_nats_a_message_that_the_client_cannot_parse_blocks_nothing() {
    let Some(broker) = Broker::nats().map(|nats| nats.private()) else {
        return;
    };
    let world = World::new();
    let server = consume(&world, broker.url());
    let mut nats = Raw::to(broker.url());
    nats.send(
        b"CONNECT {\"verbose\":false,\"headers\":true}\r\nPING\r\n",
        "PONG",
    );
    nats.publish(b"pumps", b"A: b", r#"{"a":1,"b":2}"#);
    nats.publish(b"pumps", b"A: b", "");
    nats.publish(b"pumps.\xe9", b"A: b", "5");
    nats.publish(b"pumps.b", b"KV-Operation: DEL", "");
    nats.publish(b"pumps.a", b"no colon", "6");
    nats.publish(b"pumps.a", b"ce-if: \xff", "7");
    nats.publish(&[b'#'; 1_024], b"A: b", "8");
    until(&world, &server, |topic| topic["refused"] == 5);
    assert_eq!(pumps(&world, &server), r#"{"a":1}"#);

    // The node begins at an odd message, and meets the next one far behind the records that it asks for one at a time.
    server.kill();
    for n in 1..=1_300 {
        nats.publish(b"pumps.a", b"A: b", &n.to_string());
    }
    nats.publish(b"pumps.a", b"Note: \xfc", "0");
    nats.publish(b"pumps.end", b"A: b", "true");
    let server = consume(&world, broker.url());
    until(&world, &server, |_| {
        pumps(&world, &server) == r#"{"a":1300,"end":true}"#
    });
}
