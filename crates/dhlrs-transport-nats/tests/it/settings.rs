//! How other programs see a topic, and which of their streams are compatible.

use std::time::Duration;

use async_nats::jetstream::{self, stream};
use bytes::Bytes;
use dhlrs_transport::{Keeps, Position, ReadFrom, Reading, Record, Transport, TransportErrorKind};
use dhlrs_transport_nats::NatsTransport;
use dhlrs_transport_testkit::ServerProcess;
use futures_util::StreamExt;

use crate::server;

async fn start() -> Option<(ServerProcess, jetstream::Context)> {
    let server = server::with(&["--jetstream"])?;
    let client = async_nats::connect(format!("127.0.0.1:{}", server.port()));
    Some((server, jetstream::new(client.await.unwrap())))
}

#[tokio::test]
async fn a_new_topic_gets_the_retention_that_its_use_needs() {
    let Some((server, jetstream)) = start().await else {
        return;
    };
    let nats = NatsTransport::new();
    for (topic, stream, keeps, per_key, age_days) in [
        ("shop.out", "shop_out", Keeps::Publication, 64, 0),
        ("shop-in", "shop-in", Keeps::Commands, -1, 7),
        ("notes", "notes", Keeps::Replicas, -1, 0),
        ("$KV.shop", "KV_shop", Keeps::Publication, 64, 0),
    ] {
        let url = server::url("nats", &server, topic);
        let opened = nats.topic(&url, keeps).await.unwrap();
        assert_eq!(opened.warnings(), [""; 0]);
        let found = jetstream.get_stream(stream).await.unwrap();
        let config = &found.cached_info().config;
        assert_eq!(config.subjects, [format!("{topic}.>")]);
        assert_eq!(config.storage, stream::StorageType::File);
        assert_eq!(config.max_messages_per_subject, per_key);
        assert_eq!(config.max_age, Duration::from_secs(age_days * 24 * 3_600));
        assert_eq!(config.allow_rollup, topic.starts_with("$KV"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_create_a_topic_at_the_same_time_share_it() {
    let Some((server, _)) = start().await else {
        return;
    };
    for round in 0..300 {
        let url = server::url("nats", &server, &format!("shop{round}"));
        let nodes = (0..3).map(|_| {
            let url = url.clone();
            tokio::spawn(async move {
                let opened = NatsTransport::new().topic(&url, Keeps::Publication).await;
                let topic = opened.unwrap();
                let record = Record {
                    key: Some("orders.o1".to_owned()),
                    headers: Vec::new(),
                    body: Some(Bytes::from_static(b"1")),
                };
                topic.append(vec![record], None).await.unwrap();
                topic
            })
        });
        for node in futures_util::future::join_all(nodes).await {
            let newest = node.unwrap().newest().await.unwrap();
            assert_eq!(newest.places()[0].offset, 3, "round {round}");
        }
    }
}

#[tokio::test]
async fn a_topic_that_drops_records_is_refused_or_warned_of() {
    let Some((server, jetstream)) = start().await else {
        return;
    };
    let config = stream::Config {
        name: "shop".to_owned(),
        subjects: vec!["shop.>".to_owned()],
        max_age: Duration::from_secs(3_600),
        storage: stream::StorageType::Memory,
        ..stream::Config::default()
    };
    jetstream.create_stream(config).await.unwrap();
    let nats = NatsTransport::new();
    let url = server::url("nats", &server, "shop");
    let err = nats.topic(&url, Keeps::Replicas).await.err().unwrap();
    assert_eq!(err.kind(), TransportErrorKind::Unsupported);
    let remedy = "drops records after 3600 s; change that with `nats stream edit shop --max-age=0`";
    assert!(err.to_string().contains(remedy), "{err}");

    let topic = nats.topic(&url, Keeps::Commands).await.unwrap();
    let warnings = topic.warnings();
    assert!(warnings[0].contains(remedy), "{warnings:?}");
    assert!(warnings[1].contains("is in memory"), "{warnings:?}");
}

#[tokio::test]
async fn a_stream_of_small_messages_takes_small_bodies() {
    let Some((server, jetstream)) = start().await else {
        return;
    };
    for (name, bytes, body_bytes) in [("tiny", 1_024, None), ("small", 8_192, Some(6_144))] {
        let config = stream::Config {
            name: name.to_owned(),
            subjects: vec![format!("{name}.>")],
            max_message_size: bytes,
            ..stream::Config::default()
        };
        jetstream.create_stream(config).await.unwrap();
        let url = server::url("nats", &server, name);
        let opened = NatsTransport::new().topic(&url, Keeps::Publication).await;
        match body_bytes {
            Some(body_bytes) => assert_eq!(opened.unwrap().body_bytes_max(), body_bytes),
            None => {
                let error = opened.err().unwrap().to_string();
                assert!(
                    error.contains("`nats stream edit tiny --max-msg-size=-1`"),
                    "{error}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_command_topic_keeps_all_records_with_the_same_id() {
    let Some((server, _)) = start().await else {
        return;
    };
    let url = server::url("nats", &server, "shop-in-refused");
    let topic = NatsTransport::new()
        .topic(&url, Keeps::Commands)
        .await
        .unwrap();
    let record = Record {
        key: Some("orders.o1".to_owned()),
        headers: vec![("id".into(), "nightly-import".into())],
        body: Some(Bytes::from_static(b"1")),
    };
    for _ in 0..3 {
        topic.append(vec![record.clone()], None).await.unwrap();
    }
    assert_eq!(topic.newest().await.unwrap().places()[0].offset, 3);
}

#[tokio::test]
async fn other_programs_read_events_and_write_plain_messages() {
    let Some((server, jetstream)) = start().await else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let topic = NatsTransport::new()
        .topic(&url, Keeps::Publication)
        .await
        .unwrap();
    let mut subscriber = jetstream.client().subscribe("shop.>").await.unwrap();
    // `subscribe` does not wait for the server; an answered request does.
    jetstream.get_stream("shop").await.unwrap();
    let headers = [
        ("id", "5f/1/0"),
        ("source", "höhle/main"),
        ("type", "dhlrs.set"),
    ];
    let own = |(name, value): (&'static str, &'static str)| (name.into(), value.into());
    let record = Record {
        key: Some("orders.o1.status".to_owned()),
        headers: headers.into_iter().map(own).collect(),
        body: Some(Bytes::from_static(b"\"paid\"")),
    };
    let start = Position::start();
    let end = topic.append(vec![record], Some(&start)).await.unwrap();
    let message = subscriber.next().await.unwrap();
    assert_eq!(message.subject.as_str(), "shop.orders.o1.status");
    assert_eq!(message.payload, "\"paid\"");
    let found = message.headers.unwrap();
    for (name, value) in [
        ("ce-id", "5f/1/0"),
        ("ce-source", "h%C3%B6hle/main"),
        ("ce-type", "dhlrs.set"),
        ("ce-subject", "orders.o1.status"),
        ("Nats-Msg-Id", "5f/1/0"),
    ] {
        assert_eq!(found.get(name).unwrap().as_str(), value);
    }

    jetstream
        .publish("shop.orders.v1=2E5", "7".into())
        .await
        .unwrap()
        .await
        .unwrap();
    let mut records = topic.read(ReadFrom::After(end)).await.unwrap();
    let Reading::Record { record, .. } = records.next().await.unwrap() else {
        panic!("a record was due");
    };
    assert_eq!(record.key.as_deref(), Some(r"orders.v1\.5"));
    assert_eq!(record.body.as_deref(), Some(&b"7"[..]));
}

#[tokio::test]
async fn a_reading_deletes_its_consumer() {
    let Some((server, jetstream)) = start().await else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let topic = NatsTransport::new()
        .topic(&url, Keeps::Replicas)
        .await
        .unwrap();
    let consumers = async || {
        jetstream
            .get_stream("shop")
            .await
            .unwrap()
            .cached_info()
            .state
            .consumer_count
    };
    let reading = topic.read(ReadFrom::Start).await.unwrap();
    assert_eq!(consumers().await, 1);
    drop(reading);
    let deleted = async {
        while consumers().await > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), deleted)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_record_that_is_dropped_as_a_duplicate_is_an_error() {
    let Some((server, _)) = start().await else {
        return;
    };
    let url = server::url("nats", &server, "shop");
    let topic = NatsTransport::new()
        .topic(&url, Keeps::Replicas)
        .await
        .unwrap();
    let records = vec![Record {
        headers: vec![("id".into(), "1".into())],
        ..Record::default()
    }];
    let end = topic
        .append(records.clone(), Some(&Position::start()))
        .await
        .unwrap();
    let again = topic.append(records, Some(&end)).await;
    assert_eq!(again.unwrap_err().kind(), TransportErrorKind::Duplicate);
}

#[tokio::test]
async fn the_credentials_name_a_domain() {
    let Some(server) = server::configured(&[], |_| "jetstream { domain: hub }".to_owned()) else {
        return;
    };
    let open = async |domain| {
        let (url, mut credentials) = (
            server::url("nats", &server, "shop"),
            dhlrs_transport::Credentials::new(),
        );
        credentials
            .set(
                &format!("nats://{}", url.authority()).parse().unwrap(),
                "domain",
                domain,
            )
            .unwrap();
        let nats = NatsTransport::builder()
            .credentials(credentials)
            .build()
            .unwrap();
        nats.topic(&url, Keeps::Replicas).await.map(drop)
    };
    open("hub").await.unwrap();
    assert!(
        open("leaf")
            .await
            .unwrap_err()
            .to_string()
            .contains("`domain`")
    );
}

#[tokio::test]
async fn a_history_removes_default_limits_and_is_warned_of_chosen_ones() {
    let Some((server, jetstream)) = start().await else {
        return;
    };
    for (keeps, remedy) in [
        (Keeps::Publication, "--max-msgs-per-subject=-1"),
        (Keeps::Commands, "--max-age=0"),
    ] {
        let warnings = async |name: &str| {
            let url = server::url("nats", &server, &format!("{keeps:?}-{name}"));
            NatsTransport::new()
                .topic(&url, keeps)
                .await
                .unwrap()
                .warnings()
                .concat()
        };
        let config = async |name: &str| {
            let stream = jetstream.get_stream(format!("{keeps:?}-{name}")).await;
            stream.unwrap().cached_info().config.clone()
        };
        for name in ["new?history", "new", "old", "old?history", "old"] {
            assert_eq!(warnings(name).await, "", "{name}");
        }
        for name in ["new", "old"] {
            let config = config(name).await;
            let limits = (config.max_messages_per_subject, config.max_age);
            assert_eq!(limits, (-1, Duration::ZERO), "{name}");
        }
        assert_eq!(warnings("chosen").await, "");
        let mut chosen = config("chosen").await;
        (chosen.max_messages_per_subject, chosen.max_age) = (9, Duration::from_hours(9));
        jetstream.update_stream(chosen).await.unwrap();
        assert!(warnings("chosen?history").await.contains(remedy));
    }
}
