//! The conformance suite for topics.

use std::sync::Arc;

use dhlrs_transport_redis::RedisTransport;
use dhlrs_transport_testkit::{TopicSite, conformance_topic, conformance_topic_connection};

use crate::server;

conformance_topic!(site);
conformance_topic_connection!(site);

fn site() -> Option<TopicSite> {
    let server = server::with(&[])?;
    Some(TopicSite {
        transport: Arc::new(RedisTransport::new()),
        url: server::url("redis", &server, "shop"),
        checks_last: true,
        faults: Some(Arc::new(server)),
    })
}
