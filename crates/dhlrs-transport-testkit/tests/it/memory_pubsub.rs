//! Channels over the mailboxes of a broker in memory.

use dhlrs_transport::MemoryPubSub;
use dhlrs_transport_testkit::Pair;

fn pair() -> Pair {
    Pair::at_broker(MemoryPubSub::new(), "memory+pubsub://broker")
}

dhlrs_transport_testkit::conformance!(pair);
