//! The conformance suite. Cases that stop the broker start their own.

use std::sync::Arc;

use dhlrs_transport_kafka::KafkaTransport;
use dhlrs_transport_testkit::brokers::Broker;
use dhlrs_transport_testkit::{BrokerFaults, TopicSite, conformance_topic, realm};

fn site(server: &str, faults: Option<Arc<dyn BrokerFaults>>) -> TopicSite {
    // The shared broker keeps the topics of earlier runs.
    let url = format!("{server}/suite-{}", realm());
    TopicSite {
        transport: Arc::new(KafkaTransport::new()),
        url: url.parse().unwrap(),
        checks_last: false,
        faults,
    }
}

fn shared() -> Option<TopicSite> {
    Some(site(Broker::kafka()?.url(), None))
}

fn private() -> Option<TopicSite> {
    let broker = Broker::kafka()?.private();
    let server = broker.url().to_owned();
    Some(site(&server, Some(Arc::new(broker))))
}

conformance_topic!(shared);

mod faults {
    use super::private;

    dhlrs_transport_testkit::conformance_topic_connection!(private);
    dhlrs_transport_testkit::__topic_cases! { private;
        an_absent_broker_is_unavailable_until_it_is_back
        a_reader_notices_a_restart_and_reads_on
        what_a_killed_broker_has_lost_is_noticed
        a_suspended_broker_goes_on_where_it_was
        a_rolled_back_broker_is_noticed
    }
}
