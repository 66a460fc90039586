//! Guarantees that the conformance suite does not require of every broker.

use std::collections::BTreeMap;

use dhlrs_transport::{
    Credentials, Keeps, Position, ReadFrom, Reading, Record, Records, Topic, Transport,
    TransportErrorKind, TransportUrl,
};
use dhlrs_transport_kafka::KafkaTransport;
use dhlrs_transport_testkit::brokers::Broker;

/// Keys and their partitions of four, calculated with `Utils.murmur2` of Kafka 4.1.
const PARTITIONS: [(&str, u32); 4] = [
    ("orders.o1", 3),
    ("orders.o2", 0),
    ("größe", 0),
    ("orders.o1.status", 0),
];

/// A topic that no other test has.
fn url(broker: &Broker, name: &str) -> TransportUrl {
    let url = format!("{}/{name}-{}", broker.url(), std::process::id());
    url.parse().unwrap()
}

/// A topic that an administrator has made with four partitions.
async fn with_four_partitions(broker: &Broker, name: &str) -> TransportUrl {
    use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};

    let (url, mut config) = (url(broker, name), rdkafka::ClientConfig::new());
    config.set("bootstrap.servers", url.authority().to_string());
    let admin: AdminClient<_> = config.create().unwrap();
    let topic = NewTopic::new(url.topic().unwrap(), 4, TopicReplication::Fixed(1));
    let options = AdminOptions::new().operation_timeout(Some(std::time::Duration::from_secs(30)));
    admin.create_topics([&topic], &options).await.unwrap();
    url
}

fn change(key: &str, number: u32) -> Record {
    Record {
        key: Some(key.to_owned()),
        headers: Vec::new(),
        body: Some(number.to_string().into_bytes().into()),
    }
}

async fn up_to_the_end(topic: &dyn Topic, from: ReadFrom) -> Vec<(Position, Record)> {
    let mut records = topic.read(from).await.unwrap();
    let mut found = Vec::new();
    loop {
        match next(&mut *records).await {
            Some(one) => found.push(one),
            None => return found,
        }
    }
}

async fn next(records: &mut dyn Records) -> Option<(Position, Record)> {
    match records.next().await.unwrap() {
        Reading::Record { position, record } => Some((position, record)),
        Reading::End => None,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_key_is_in_the_partition_where_the_java_client_looks() {
    let Some(broker) = Broker::kafka() else {
        return;
    };
    let url = with_four_partitions(&broker, "partitions").await;
    let kafka = KafkaTransport::new();
    let topic = kafka.topic(&url, Keeps::Publication).await.unwrap();
    for (key, partition) in PARTITIONS {
        let position = topic.append(vec![change(key, 1)], None).await.unwrap();
        let found: Vec<u32> = position.places().iter().map(|p| p.partition).collect();
        assert_eq!(found, [partition], "{key}");
    }
}

#[tokio::test]
async fn each_key_keeps_its_order_and_a_reader_goes_on_in_all_partitions() {
    let Some(broker) = Broker::kafka() else {
        return;
    };
    let url = with_four_partitions(&broker, "order").await;
    let kafka = KafkaTransport::new();
    let topic = kafka.topic(&url, Keeps::Commands).await.unwrap();
    let records = (0..400).map(|number| change(&format!("k{}", number % 7), number));
    topic.append(records.collect(), None).await.unwrap();
    let all = up_to_the_end(&*topic, ReadFrom::Start).await;
    assert_eq!(all.len(), 400);
    let mut newest = BTreeMap::new();
    for (_, record) in &all {
        let number: u32 = std::str::from_utf8(record.body.as_ref().unwrap())
            .unwrap()
            .parse()
            .unwrap();
        let before = newest.insert(record.key.clone(), number);
        assert!(before < Some(number), "{record:?}");
    }
    let middle = all[150].0.to_string().parse().unwrap();
    let mut rest = up_to_the_end(&*topic, ReadFrom::After(middle)).await;
    let mut expected: Vec<_> = all[151..].to_vec();
    // Partitions come in any order.
    for found in [&mut rest, &mut expected] {
        found.sort_by(|one, other| one.1.body.cmp(&other.1.body));
    }
    let records = |found: Vec<(Position, Record)>| found.into_iter().map(|one| one.1);
    assert!(records(rest).eq(records(expected)));
}

#[tokio::test]
async fn tls_and_a_password_let_the_user_in() {
    let Some(broker) = Broker::kafka_tls() else {
        return;
    };
    let server = broker.url().parse().unwrap();
    let mut credentials = Credentials::new();
    for (name, value) in [
        ("sasl.mechanism", "SCRAM-SHA-512"),
        ("sasl.username", broker.user().unwrap()),
        ("sasl.password", broker.password().unwrap()),
    ] {
        credentials.set(&server, name, value).unwrap();
    }
    let kafka = KafkaTransport::builder()
        .credentials(credentials)
        .tls_ca(broker.ca().unwrap());
    let kafka = kafka.build().unwrap();
    let topic = kafka.topic(&url(&broker, "tls"), Keeps::Replicas).await;
    let topic = topic.unwrap();
    topic.append(vec![change("a", 1)], None).await.unwrap();
    let found = up_to_the_end(&*topic, ReadFrom::Start).await;
    assert_eq!(found[0].1, change("a", 1));
}

#[tokio::test]
async fn a_replicated_store_refuses_a_topic_that_drops_records() {
    let Some(broker) = Broker::kafka() else {
        return;
    };
    let url = url(&broker, "drops");
    let kafka = KafkaTransport::new();
    kafka.topic(&url, Keeps::Publication).await.unwrap();
    let err = kafka.topic(&url, Keeps::Replicas).await.err().unwrap();
    assert_eq!(err.kind(), TransportErrorKind::Unsupported, "{err}");
    assert!(err.to_string().contains("cleanup.policy=delete"), "{err}");
}
