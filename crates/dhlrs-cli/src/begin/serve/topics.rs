//! Validates the broker options of `serve`, and adds their transports.

use dhlrs::{NodeBuilder, transport::TransportUrl};

use crate::client::brokers;
use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::values::binding::is_mqtt;

/// For each supported broker: its URL scheme, its Cargo feature, and whether the feature is enabled.
const BROKERS: [(&str, &str, bool); 4] = [
    ("nats", "nats", cfg!(feature = "nats")),
    ("redis", "redis", cfg!(feature = "redis")),
    ("kafka", "kafka", cfg!(feature = "kafka")),
    ("mqtt", "mqtt", cfg!(feature = "mqtt")),
];

/// Adds a transport for each broker that the options refer to.
pub(super) fn with_brokers(builder: NodeBuilder, args: &ServeArgs) -> Result<NodeBuilder, Failure> {
    let topics = || args.publish.iter().chain(&args.consume);
    let replicated = args.stores().flat_map(|store| &store.topics);
    topics()
        .map(|topic| &topic.url)
        .chain(replicated)
        .try_for_each(|url| check_scheme(url, &BROKERS))?;
    let mut consumed = args.consume.iter();
    let needs_directory =
        !args.publish.is_empty() || consumed.any(|topic| !is_mqtt(topic.url.scheme()));
    if needs_directory && args.memory {
        let why = "--publish needs a data directory, and so does --consume except with MQTT: an in-memory store is empty after each start, so a restart \
         would clear its topics too";
        return Err(Failure::new(FailureKind::Usage, why).hint("leave out --memory"));
    }
    let credentials = brokers::credentials(args.credentials.as_deref())?;
    brokers::register(builder, &credentials, args.tls_ca.as_deref())
}

fn check_scheme(url: &TransportUrl, brokers: &[(&str, &str, bool)]) -> Result<(), Failure> {
    let scheme = url.scheme();
    let broker = scheme.strip_suffix("+tls").unwrap_or(scheme);
    let usage = |why: String, hint: String| Err(Failure::new(FailureKind::Usage, why).hint(hint));
    match brokers.iter().find(|(name, ..)| *name == broker) {
        Some((_, _, true)) => Ok(()),
        Some((_, feature, false)) => usage(
            format!("{url}: this program was built without the feature `{feature}`"),
            format!("build it with `cargo install --path crates/dhlrs-cli --features {feature}`"),
        ),
        None => usage(
            format!("{url}: topics are not supported for {scheme}:// URLs"),
            "specify a broker: nats://HOST/TOPIC, redis://HOST/TOPIC, kafka://HOST/TOPIC or mqtt://HOST/TOPIC; for TLS, add +tls to the scheme"
                .to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_the_build_lacks_is_refused_with_its_feature() {
        let url = "nats+tls://127.0.0.1:9/shop".parse().unwrap();
        check_scheme(&url, &[("nats", "nats", true)]).unwrap();
        let failure = check_scheme(&url, &[("nats", "nats", false)]).unwrap_err();
        assert_eq!(failure.kind(), FailureKind::Usage);
        let failure = format!("{failure:?}");
        for part in ["without the feature `nats`", "--features nats"] {
            assert!(failure.contains(part), "{failure}");
        }
    }
}
