//! Channels over the broker.

use dhlrs_transport_nats::NatsTransport;
use dhlrs_transport_testkit::brokers::Broker;
use dhlrs_transport_testkit::{Pair, conformance};

fn pair() -> Option<Pair> {
    Some(Pair::at_broker(NatsTransport::new(), Broker::nats()?.url()))
}

conformance!(pair);
