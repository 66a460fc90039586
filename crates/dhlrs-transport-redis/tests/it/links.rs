//! Channels over the broker.

use dhlrs_transport_redis::RedisTransport;
use dhlrs_transport_testkit::brokers::Broker;
use dhlrs_transport_testkit::{Pair, conformance};

fn pair() -> Option<Pair> {
    Some(Pair::at_broker(
        RedisTransport::new(),
        Broker::redis()?.url(),
    ))
}

conformance!(pair);
