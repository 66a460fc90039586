//! The conformance suite for topics.

use std::sync::Arc;

use dhlrs_transport_nats::NatsTransport;
use dhlrs_transport_testkit::{TopicSite, conformance_topic, conformance_topic_connection};

use crate::server;

conformance_topic!(site);
conformance_topic_connection!(site);

fn site() -> Option<TopicSite> {
    let server = server::with(&["--jetstream"])?;
    Some(TopicSite {
        transport: Arc::new(NatsTransport::new()),
        url: server::url("nats", &server, "shop"),
        checks_last: true,
        faults: Some(Arc::new(server)),
    })
}
