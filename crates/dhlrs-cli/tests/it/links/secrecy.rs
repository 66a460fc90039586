//! A subscriber at the broker records all datagrams of a realm.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use dhlrs_process_testkit::PATIENCE;
use dhlrs_transport_testkit::{brokers::Broker, realm};

use super::{pinned, until};
use crate::world::World;

const PATH: &str = "vault.combination";
const VALUE: &str = "seven-left-nine-right";

/// Links two nodes and a command at `server`, and lets them read, write and replicate. Returns the log of the listener.
fn talk(server: &str, realm: &str) -> String {
    let world = World::new();
    let url = format!("{server}/{realm}/hub");
    let stores = ["--store", "main", "--store", "field=replicated"];
    let words = [
        "serve",
        "--name",
        "hubname/main",
        "--listen",
        &url,
        "--allow",
        "any",
    ];
    let mut command = world.command(&[&words[..], &stores].concat());
    let hub = world.serve_by(command.env("RUST_LOG", "info"));
    let pump = world.serve(&[&["--connect", &pinned(&hub, &url)][..], &stores].concat());

    let (owned, replicated) = (
        format!("hubname/main/main/{PATH}"),
        format!("//field/{PATH}"),
    );
    hub.dhlrs(&world, &["set", &owned, VALUE, "--timeout", "60s"])
        .ok();
    until(&world, &pump, &["get", &owned], VALUE);
    pump.dhlrs(&world, &["set", &replicated, VALUE]).ok();
    until(&world, &hub, &["get", &replicated], VALUE);
    hub.terminate().err
}

#[track_caller]
fn shows_nothing(recording: &[u8], log: &str) {
    let has = |text: &str| {
        recording
            .windows(text.len())
            .any(|bytes| bytes == text.as_bytes())
    };
    // Link encryption does not hide node names, so the recording contains the handshakes.
    assert!(has("hubname/main") && recording.len() > 2_000);
    for secret in PATH.split('.').chain([VALUE]) {
        assert!(!has(secret), "{secret}");
    }
    let connected = log.lines().filter(|line| line.contains("connected with"));
    let sealed: Vec<bool> = connected.map(|line| line.ends_with(", sealed")).collect();
    assert!(sealed.len() >= 3 && sealed.iter().all(|is| *is), "{log}");
}

/// Subscribes over a plain socket. `ping` is answered after all that was published before it.
fn record(broker: &Broker, subscribe: &str, ping: &str, pong: &[u8]) {
    let (realm, mut recording) = (realm(), Vec::new());
    let mut socket = TcpStream::connect(broker.url().split_once("://").unwrap().1).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut ask = |commands: &str| {
        socket.write_all(commands.as_bytes()).unwrap();
        let asked = recording.len();
        while !recording[asked..]
            .windows(pong.len())
            .any(|bytes| bytes == pong)
        {
            let mut block = [0; 4_096];
            let bytes = socket.read(&mut block).unwrap();
            assert!(bytes > 0, "the broker has hung up");
            recording.extend(&block[..bytes]);
        }
    };
    ask(&(subscribe.replace("REALM", &realm) + ping));
    let log = talk(broker.url(), &realm);
    ask(ping);
    shows_nothing(&recording, &log);
}

#[test]
fn nats_sees_no_path_and_no_value() {
    if let Some(broker) = Broker::nats() {
        let subscribe = "CONNECT {\"verbose\":false}\r\nSUB dhlrs.REALM.> 1\r\n";
        record(&broker, subscribe, "PING\r\n", b"PONG\r\n");
    }
}

#[test]
fn redis_sees_no_path_and_no_value() {
    if let Some(broker) = Broker::redis() {
        record(
            &broker,
            "PSUBSCRIBE dhlrs.REALM.*\r\n",
            "PING\r\n",
            b"pong\r\n",
        );
    }
}

#[tokio::test]
#[cfg(feature = "kafka")]
async fn kafka_sees_no_path_and_no_value() {
    use dhlrs::kafka::KafkaTransport;
    use dhlrs::transport::{Keeps, ReadFrom, Reading, Transport};

    let Some(broker) = Broker::kafka() else {
        return;
    };
    let realm = realm();
    let log = talk(broker.url(), &realm);
    let url = format!("{}/dhlrs.{realm}", broker.url()).parse().unwrap();
    let topic = KafkaTransport::new()
        .topic(&url, Keeps::Links)
        .await
        .unwrap();
    let mut records = topic.read(ReadFrom::Start).await.unwrap();
    let mut recording = Vec::new();
    while let Reading::Record { record, .. } = records.next().await.unwrap() {
        recording.extend(record.body.unwrap_or_default());
    }
    shows_nothing(&recording, &log);
}
