//! Links and topics beside what the brokers and their clients do alone.
//!
//! `cargo xtask bench brokers [--rounds N] [--links] [--mqtt] [--json]`. For NATS, Redis and Kafka, each a process of its own:
//!
//! - The median time of a `get` between two linked nodes. The floor is a request and a reply of two bare clients. With
//!   `--links`, only this and the next figure are measured.
//! - The growth of the process over 1,000,000 messages of that link.
//! - Records published a second. The broker stands still while a store changes, then the node publishes what waits. The
//!   floor appends the same records to a topic of the same settings with the bare client, in batches of the same size.
//! - How long a new replica of a million events takes from a topic. The floor is a neighbour that sends them over WebSocket.
//!
//! For Mosquitto, and with `--mqtt` only for it: the messages that a store with `sync=5s` takes in a second from a full
//! session. The floor is `mosquitto_sub`.
//!
//! Product and floor take turns, and for topics the best round of each counts. A missed aim fails the run.
#![expect(clippy::print_stdout, reason = "the figures are what this is for")]

mod bare;
mod devices;
mod links;
#[path = "../options/mod.rs"]
mod options;
mod publishing;
mod replicas;
mod round_trips;

use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use dhlrs_broker_testkit::{Home, Server, Setup};
use dhlrs_node::{Node, NodeBuilder};
use dhlrs_transport::{Keeps, Topic, Transport, TransportErrorKind};
use dhlrs_transport_kafka::KafkaTransport;
use dhlrs_transport_nats::NatsTransport;
use dhlrs_transport_redis::RedisTransport;
use options::options;
use replicas::Neighbour;

/// Any error of this benchmark. Errors are only printed.
type Wrong = Box<dyn Error + Send + Sync>;

/// Each takes some seconds, and the broker's share of the machine differs from one to the next.
const ROUNDS: usize = 6;
/// The least share of the floor's records a second.
const PUBLISHED_MIN: f64 = 0.8;
/// The least share of the messages that a bare subscriber receives in a second.
const CONSUMED_MIN: f64 = 0.5;
/// The least share of the messages that a bare publisher sends in a second.
const RETAINED_MIN: f64 = 0.5;
/// The most times the floor's time.
const REPLICA_MAX: f64 = 1.5;
/// The most times the time of a bare request and reply.
const GET_MAX: f64 = 2.0;
/// The most growth in MB over 1,000,000 messages.
const GROWTH_MB_MAX: f64 = 8.0;

/// A name, the value, the floor, and the aim for their ratio. An aim below 1 is a minimum.
type Figure = (&'static str, f64, f64, f64);

#[tokio::main]
async fn main() -> Result<ExitCode, Wrong> {
    let (rounds, json) = options(ROUNDS, &["--links", "--mqtt"])?;
    let target = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target");
    let home = Home::at(target.join("brokers"));
    let mut is_met = true;
    let has_flag = |flag: &str| std::env::args().any(|argument| argument == flag);
    if !has_flag("--links") {
        let (consumed, floor) = devices::messages_a_s(rounds).await?;
        let figure = ("consumed, messages a second", consumed, floor, CONSUMED_MIN);
        is_met &= print("mqtt", figure, json);
        let (retained, floor) = devices::states_a_s(rounds).await?;
        let figure = ("retained, records a second", retained, floor, RETAINED_MIN);
        is_met &= print("mqtt", figure, json);
    }
    if has_flag("--mqtt") {
        return Ok(ExitCode::from(u8::from(!is_met)));
    }
    let neighbour = match has_flag("--links") {
        true => None,
        false => Some(Neighbour::new().await?),
    };
    for setup in [Setup::Nats, Setup::Redis, Setup::Kafka] {
        let folder = tempfile::tempdir()?;
        let server = Server::create(setup, &folder.path().join("broker"), &home)?;
        let url = server.endpoints().first().ok_or("no address")?.url.clone();
        let link = links::measure(&url, rounds).await?;
        let mut figures = vec![
            ("a get, µs", link.get_us, link.bare_us, GET_MAX),
            (
                "growth over 1,000,000 messages, MB",
                link.growth_mb,
                1.0,
                GROWTH_MB_MAX,
            ),
        ];
        if let Some(neighbour) = &neighbour {
            figures.extend(topics(&server, &url, neighbour, rounds).await?);
        }
        for figure in figures {
            is_met &= print(&setup.to_string(), figure, json);
        }
    }
    if let Some(neighbour) = neighbour {
        neighbour.shutdown().await;
    }
    Ok(match is_met {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

async fn topics(
    server: &Server,
    url: &str,
    neighbour: &Neighbour,
    rounds: usize,
) -> Result<[Figure; 2], Wrong> {
    let (mut published, mut floor) = (0.0_f64, 0.0_f64);
    for round in 0..rounds {
        let topic = format!("shop{round}");
        published = published.max(publishing::records_a_s(server, url, &topic).await?);
        floor = floor.max(bare::records_a_s(url, &topic).await?);
    }
    let topic = format!("{url}/replicas");
    replicas::fill(&topic).await?;
    let (mut topic_s, mut neighbour_s) = (f64::INFINITY, f64::INFINITY);
    for _ in 0..rounds {
        topic_s = topic_s.min(replicas::from_topic(&topic).await?);
        neighbour_s = neighbour_s.min(neighbour.seconds().await?);
    }
    Ok([
        (
            "published, records a second",
            published,
            floor,
            PUBLISHED_MIN,
        ),
        (
            "a replica of a million events, s",
            topic_s,
            neighbour_s,
            REPLICA_MAX,
        ),
    ])
}

/// Returns whether the aim is met.
fn print(setup: &str, (name, value, floor, aim): Figure, json: bool) -> bool {
    let ratio = value / floor;
    let is_good = if aim < 1.0 {
        ratio >= aim
    } else {
        ratio <= aim
    };
    let told = if is_good { "met" } else { "MISSED" };
    match json {
        true => println!(
            r#"{{"broker":"{setup}","measure":"{name}","value":{value:.1},"floor":{floor:.1},"ratio":{ratio:.2},"aim":{aim}}}"#
        ),
        false => println!(
            "{setup}: {name:<34} {value:>9.1}, floor {floor:>9.1}, {ratio:.2} x, aim {aim} {told}"
        ),
    }
    is_good
}

/// A node that can use all brokers.
fn node(name: &str) -> Result<NodeBuilder, Wrong> {
    Ok(Node::builder(format!("{name}/main").parse()?)
        .transport("nats", NatsTransport::new())
        .transport("redis", RedisTransport::new())
        .transport("kafka", KafkaTransport::new()))
}

/// Makes a topic if it is missing. A cluster may need a moment for that.
async fn topic(url: &str) -> Result<Box<dyn Topic>, Wrong> {
    const ATTEMPTS: u32 = 50;
    let mut attempt = 0;
    loop {
        attempt += 1;
        match transport(url)
            .topic(&url.parse()?, Keeps::Publication)
            .await
        {
            Err(error) if attempt < ATTEMPTS && error.kind() == TransportErrorKind::Unavailable => {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            opened => return Ok(opened?),
        }
    }
}

/// The transport for the topics of a URL.
fn transport(url: &str) -> Box<dyn Transport> {
    match url.split(':').next() {
        Some("nats") => Box::new(NatsTransport::new()),
        Some("redis") => Box::new(RedisTransport::new()),
        _ => Box::new(KafkaTransport::new()),
    }
}
