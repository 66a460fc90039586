//! Channels over the broker.

use dhlrs_transport_kafka::KafkaTransport;
use dhlrs_transport_testkit::brokers::Broker;
use dhlrs_transport_testkit::{Pair, conformance};

fn pair() -> Option<Pair> {
    Some(Pair::at_broker(
        KafkaTransport::new(),
        Broker::kafka()?.url(),
    ))
}

conformance!(pair);
