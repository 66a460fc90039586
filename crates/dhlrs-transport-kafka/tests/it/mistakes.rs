//! Error messages for a wrong address or wrong connection settings.

use dhlrs_transport::{Credentials, Keeps, Transport, TransportError, TransportErrorKind};
use dhlrs_transport_kafka::{KafkaBuilder, KafkaTransport};
use dhlrs_transport_testkit::brokers::Broker;
use tokio::net::TcpSocket;

use TransportErrorKind::{BadOptions, BadUrl, Denied, Unavailable, WrongProtocol};

#[track_caller]
fn tells(err: &TransportError, kind: TransportErrorKind, message_has: &str) {
    assert_eq!(err.kind(), kind, "{err}");
    assert!(
        err.to_string().contains(message_has),
        "{message_has:?}: {err}"
    );
}

async fn open(kafka: KafkaBuilder, url: &str) -> TransportError {
    let url = format!("{url}/mistakes").parse().unwrap();
    let opened = kafka.build().unwrap().topic(&url, Keeps::Commands).await;
    opened.err().unwrap()
}

fn login(broker: &Broker, password: &str) -> KafkaBuilder {
    let server = broker.url().parse().unwrap();
    let mut credentials = Credentials::new();
    for (name, value) in [
        ("sasl.mechanism", "SCRAM-SHA-512"),
        ("sasl.username", broker.user().unwrap()),
        ("sasl.password", password),
    ] {
        credentials.set(&server, name, value).unwrap();
    }
    KafkaTransport::builder().credentials(credentials)
}

/// An address without a listener, reserved for this test while the socket lives.
fn deaf() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let url = format!("kafka://{}", socket.local_addr().unwrap());
    (socket, url)
}

#[tokio::test]
async fn nobody_there() {
    let (_socket, url) = deaf();
    let err = open(KafkaTransport::builder(), &url).await;
    tells(&err, Unavailable, "Connection refused");
}

#[tokio::test]
async fn a_wrong_password() {
    let Some(broker) = Broker::kafka_tls() else {
        return;
    };
    let kafka = login(&broker, "wrong").tls_ca(broker.ca().unwrap());
    let err = open(kafka, broker.url()).await;
    let table = format!("[\"{}\"]", broker.url());
    tells(&err, Denied, &table);
    tells(&err, Denied, "--credentials");
}

#[tokio::test]
async fn no_password() {
    let Some(broker) = Broker::kafka_tls() else {
        return;
    };
    let kafka = KafkaTransport::builder().tls_ca(broker.ca().unwrap());
    tells(
        &open(kafka, broker.url()).await,
        Unavailable,
        "--credentials",
    );
}

#[tokio::test]
async fn a_certificate_that_nobody_trusts() {
    let Some(broker) = Broker::kafka_tls() else {
        return;
    };
    let kafka = login(&broker, broker.password().unwrap());
    tells(&open(kafka, broker.url()).await, Denied, "--tls-ca");
}

#[tokio::test]
async fn tls_to_a_plain_port() {
    let Some(broker) = Broker::kafka() else {
        return;
    };
    let url = broker.url().replace("kafka://", "kafka+tls://");
    let err = open(KafkaTransport::builder(), &url).await;
    tells(&err, WrongProtocol, "write kafka://");
}

#[tokio::test]
async fn plain_to_a_tls_port() {
    let Some(broker) = Broker::kafka_tls() else {
        return;
    };
    let url = broker.url().replace("kafka+tls://", "kafka://");
    let err = open(KafkaTransport::builder(), &url).await;
    tells(&err, WrongProtocol, "write kafka+tls://");
}

#[tokio::test]
async fn a_property_that_does_not_exist() {
    let (_socket, url) = deaf();
    let server = url.parse().unwrap();
    let mut credentials = Credentials::new();
    credentials.set(&server, "sasl.pasword", "secret").unwrap();
    let kafka = KafkaTransport::builder().credentials(credentials);
    let err = open(kafka, &url).await;
    tells(&err, BadOptions, "sasl.pasword");
    assert!(!err.to_string().contains("secret"), "{err}");
}

#[tokio::test]
async fn a_topic_that_cannot_be() {
    let (_socket, server) = deaf();
    let topic = async |url: &str| {
        let url = url.parse().unwrap();
        let opened = KafkaTransport::new().topic(&url, Keeps::Commands).await;
        opened.err().unwrap()
    };
    tells(&topic(&server).await, BadUrl, "/TOPIC");
    let letter = format!("{server}/a$b");
    tells(&topic(&letter).await, BadUrl, "letters, digits");
    let other = format!("{server}/a").replace("kafka://", "nats://");
    tells(&topic(&other).await, BadUrl, "supports kafka://");
}
