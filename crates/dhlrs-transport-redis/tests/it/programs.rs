//! Interoperability with other programs that read and write topics.

use bytes::Bytes;
use dhlrs_transport::{Keeps, ReadFrom, Reading, Record, Topic, Transport, TransportErrorKind};
use dhlrs_transport_redis::RedisTransport;
use dhlrs_transport_testkit::ServerProcess;

use crate::server;

#[tokio::test]
async fn other_programs_read_fields_and_write_plain_ones() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    let url = server::url("redis", &server, "shop");
    let transport = RedisTransport::new();
    let topic = transport.topic(&url, Keeps::Publication).await.unwrap();
    let headers = [("id", "5f/1/0"), ("type", "dhlrs.set"), ("time", "now")];
    let own = |(name, value): (&'static str, &'static str)| (name.into(), value.into());
    let record = Record {
        key: Some("orders.o1.status".to_owned()),
        headers: headers.into_iter().map(own).collect(),
        body: Some(Bytes::from_static(b"\"paid\"")),
    };
    let end = topic.append(vec![record], None).await.unwrap();

    let client = redis::Client::open(("127.0.0.1", server.port())).unwrap();
    let mut client = client.get_multiplexed_async_connection().await.unwrap();
    let entries = redis::cmd("XRANGE")
        .arg("shop")
        .arg("-")
        .arg("+")
        .to_owned();
    let entries = entries.query_async::<Vec<(String, Vec<String>)>>(&mut client);
    let (_, fields) = entries.await.unwrap().remove(0);
    let expected = "id 5f/1/0 type dhlrs.set subject orders.o1.status time now data \"paid\"";
    assert_eq!(fields.join(" "), expected);
    let latest = redis::cmd("HGETALL").arg("{shop}:latest").to_owned();
    let latest = latest
        .query_async::<Vec<String>>(&mut client)
        .await
        .unwrap();
    assert_eq!(latest, ["orders.o1.status", "\"paid\""]);

    let mut command = redis::cmd("XADD");
    command
        .arg("shop")
        .arg("*")
        .arg(&["subject", "a", "Odd Name", "x", "if", "missing"]);
    command
        .arg("data")
        .arg(b"\xff")
        .exec_async(&mut client)
        .await
        .unwrap();
    let mut records = topic.read(ReadFrom::After(end)).await.unwrap();
    let Reading::Record { record, .. } = records.next().await.unwrap() else {
        panic!("a record was due");
    };
    assert_eq!(record.key.as_deref(), Some("a"));
    assert_eq!(record.headers, [("if".into(), "missing".into())]);
    assert_eq!(record.body.as_deref(), Some(&b"\xff"[..]));

    redis::cmd("SET")
        .arg("text")
        .arg("x")
        .exec_async(&mut client)
        .await
        .unwrap();
    let text = server::url("redis", &server, "text");
    let err = transport
        .topic(&text, Keeps::Publication)
        .await
        .err()
        .unwrap();
    assert_eq!(err.kind(), TransportErrorKind::BadOptions);
    assert!(err.to_string().contains("choose another topic"), "{err}");
}

#[tokio::test]
async fn an_entry_that_arrives_while_an_emptied_stream_is_read_is_not_skipped() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    let url = server::url("redis", &server, "shop");
    let topic = RedisTransport::new()
        .topic(&url, Keeps::Commands)
        .await
        .unwrap();
    let append = || topic.append(vec![Record::default()], None);
    let first = append().await.unwrap();
    let mut records = topic.read(ReadFrom::After(first)).await.unwrap();

    let client = redis::Client::open(("127.0.0.1", server.port())).unwrap();
    let mut client = client.get_multiplexed_async_connection().await.unwrap();
    redis::cmd("XTRIM")
        .arg(&["shop", "MAXLEN", "0"])
        .exec_async(&mut client)
        .await
        .unwrap();

    // Both use one connection, so the entry arrives right behind the reader's first request.
    let (reading, second) = tokio::join!(biased; records.next(), append());
    let reading = match reading.unwrap() {
        Reading::Gap => records.next().await.unwrap(),
        reading => reading,
    };
    let Reading::Record { position, .. } = reading else {
        panic!("a record was due: {reading:?}");
    };
    assert_eq!(position, second.unwrap());
}

async fn open(server: &ServerProcess, name: &str, keeps: Keeps) -> Box<dyn Topic> {
    let url = server::url("redis", server, name);
    RedisTransport::new().topic(&url, keeps).await.unwrap()
}

async fn ask<T: redis::FromRedisValue>(server: &ServerProcess, words: &[&str]) -> T {
    let client = redis::Client::open(("127.0.0.1", server.port())).unwrap();
    let mut client = client.get_multiplexed_async_connection().await.unwrap();
    let mut command = redis::cmd(words[0]);
    command
        .arg(&words[1..])
        .query_async(&mut client)
        .await
        .unwrap()
}

fn published() -> Vec<Record> {
    vec![Record {
        key: Some("wind".to_owned()),
        headers: vec![("source".into(), "hill/main/main".into())],
        body: Some(Bytes::from_static(b"7")),
    }]
}

#[tokio::test]
async fn a_publisher_without_the_option_does_not_trim_a_history() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    for (name, other, trims) in [("mast", "mast?history", false), ("vane", "vane", true)] {
        let publisher = open(&server, name, Keeps::Publication).await;
        for _ in 0..2 {
            assert_eq!(
                open(&server, other, Keeps::Commands).await.warnings(),
                [""; 0]
            );
        }
        publisher.append(published(), None).await.unwrap();
        let used: String = ask(&server, &["INFO", "commandstats"]).await;
        assert_eq!(used.contains("xtrim"), trims, "{name}");
    }
}

#[tokio::test]
async fn a_consumer_trims_only_old_commands_that_are_no_history() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    for (name, kept) in [("commands", 3), ("history", 4), ("published", 4)] {
        let _: String = ask(&server, &["XADD", name, "1-0", "subject", "ancient"]).await;
        let consumer = open(&server, name, Keeps::Commands).await;
        let publisher = open(&server, name, Keeps::Publication).await;
        for _ in 0..3 {
            if name == "published" {
                publisher.append(published(), None).await.unwrap();
            } else {
                let _: String = ask(
                    &server,
                    &["XADD", name, "*", "subject", "wind", "data", "7"],
                )
                .await;
            }
        }
        open(&server, "history?history", Keeps::Commands).await;
        consumer
            .trim(&consumer.newest().await.unwrap())
            .await
            .unwrap();
        assert_eq!(ask::<u64>(&server, &["XLEN", name]).await, kept, "{name}");
    }
}

#[tokio::test]
async fn a_long_stream_of_commands_loses_only_its_executed_excess() {
    let Some(server) = server::with(&["--appendonly", "no"]) else {
        return;
    };
    let fill = "for n = 1, 103000 do redis.call('XADD', KEYS[1], '1-' .. n, 'data', '7') end";
    let client = redis::Client::open(("127.0.0.1", server.port())).unwrap();
    let mut command = redis::cmd("EVAL");
    command.arg(&[fill, "1", "in"]);
    command.exec(&mut client.get_connection().unwrap()).unwrap();
    let consumer = open(&server, "in", Keeps::Commands).await;
    for (executed, kept) in [("1001@1", 102_000), ("103000@1", 100_000)] {
        consumer.trim(&executed.parse().unwrap()).await.unwrap();
        assert_eq!(ask::<u64>(&server, &["XLEN", "in"]).await, kept);
    }
}

#[tokio::test]
async fn an_unmarked_publication_beyond_the_limit_is_a_history() {
    let Some(server) = server::with(&["--appendonly", "no"]) else {
        return;
    };
    let fill = "for _ = 1, 1020000 do redis.call('XADD', KEYS[1], '*', 'data', '7') end";
    let client = redis::Client::open(("127.0.0.1", server.port())).unwrap();
    let mut command = redis::cmd("EVAL");
    command
        .arg(&[fill, "1", "mast"])
        .exec(&mut client.get_connection().unwrap())
        .unwrap();
    let publisher = open(&server, "mast", Keeps::Publication).await;
    publisher.append(published(), None).await.unwrap();
    assert_eq!(ask::<u64>(&server, &["XLEN", "mast"]).await, 1_020_001);
}

#[tokio::test]
async fn a_history_that_cannot_be_marked_works_with_a_warning() {
    let Some(server) = server::with(&[]) else {
        return;
    };
    let () = ask(&server, &["ACL", "SETUSER", "default", "-xgroup"]).await;
    let publisher = open(&server, "mast?history", Keeps::Publication).await;
    assert!(publisher.warnings()[0].contains("allow `+xgroup|create`"));
    publisher.append(published(), None).await.unwrap();
    let used: String = ask(&server, &["INFO", "commandstats"]).await;
    assert!(!used.contains("xtrim"));
}
