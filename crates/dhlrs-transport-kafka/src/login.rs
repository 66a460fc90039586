//! The properties of librdkafka for one server.

use std::path::PathBuf;

use dhlrs_transport::{
    Credentials, KnownServers, TransportError, TransportErrorKind, TransportUrl,
};

use crate::client::Properties;

pub(crate) const DEFAULT_PORT: u16 = 9092;

/// Default properties, which the user may override.
const DEFAULTS: &[(&str, &str)] = &[
    ("client.id", "dhlrs"),
    // No consumer joins the group, but the client library requires a name.
    ("group.id", "dhlrs"),
    // The delay before the broker reports that a topic has no more records.
    ("fetch.wait.max.ms", "100"),
    // This delay is long enough to queue the records of one append.
    ("linger.ms", "1"),
    ("message.timeout.ms", "30000"),
    // How long a producer waits before it reports a deleted topic.
    ("topic.metadata.propagation.max.ms", "5000"),
    ("socket.timeout.ms", "10000"),
    ("queue.buffering.max.kbytes", "65536"),
    ("queued.max.messages.kbytes", "16384"),
];

/// The properties on which the guarantees of a topic depend.
const OURS: &[&str] = &[
    "acks",
    "auto.offset.reset",
    "enable.auto.commit",
    "enable.idempotence",
    "enable.partition.eof",
    "log.connection.close",
    "log.queue",
    "message.max.bytes",
    "partitioner",
    "request.required.acks",
    "transactional.id",
];

/// The options shared by all connections of a transport.
#[derive(Default)]
pub(crate) struct Options {
    pub(crate) credentials: Credentials,
    pub(crate) tls_ca: Option<PathBuf>,
    pub(crate) servers: KnownServers,
}

/// Returns the properties for the server of `url`. `features` lists the features of the linked librdkafka.
pub(crate) fn properties(
    url: &TransportUrl,
    options: &Options,
    features: &[String],
) -> Result<Properties, TransportError> {
    let given = options.credentials.of(url, DEFAULT_PORT);
    let bad = |why: &str| {
        let server = server(url);
        let detail = format!("credentials for {}://{server}: {why}", url.scheme());
        Err(TransportError::new(TransportErrorKind::BadOptions, detail))
    };
    let tls = url.scheme() == "kafka+tls";
    let has = |feature: &str| features.iter().any(|known| known == feature);
    if tls && !has("ssl") {
        let detail = format!("{url}: TLS needs the feature `kafka-tls`, which this build lacks");
        return Err(TransportError::new(TransportErrorKind::BadOptions, detail));
    }
    if let Some((name, _)) = given.iter().find(|(name, _)| OURS.contains(name)) {
        return bad(&format!("dhlrs sets {name:?} itself; leave it out"));
    }
    if given.get("security.protocol").is_some() {
        return bad("kafka:// and kafka+tls:// determine the \"security.protocol\"; leave it out");
    }
    let mechanism = given.get("sasl.mechanism").or(given.get("sasl.mechanisms"));
    match mechanism {
        None if given.get("sasl.username").is_some() => {
            return bad("\"sasl.username\" needs \"sasl.mechanism\", such as SCRAM-SHA-512");
        }
        Some(name) if name.starts_with("SCRAM-") && !has("sasl_scram") => {
            return bad("SCRAM needs the feature `kafka-tls`, which this build lacks");
        }
        Some("GSSAPI") if !has("sasl_gssapi") => {
            return bad("Kerberos needs the feature `kafka-kerberos`, which this build lacks");
        }
        _ => {}
    }
    let protocol = match (tls, mechanism) {
        (false, None) => "plaintext",
        (false, Some(_)) => "sasl_plaintext",
        (true, None) => "ssl",
        (true, Some(_)) => "sasl_ssl",
    };
    let mut properties: Properties = Vec::new();
    let mut add = |name: &str, value: String| properties.push((name.to_owned(), value));
    let servers: Vec<String> = options.servers.of(url).iter().map(server).collect();
    add("bootstrap.servers", servers.join(","));
    add("security.protocol", protocol.to_owned());
    if let Some(file) = options.tls_ca.as_ref().filter(|_| tls) {
        add("ssl.ca.location", file.display().to_string());
    }
    for (name, value) in DEFAULTS {
        add(name, (*value).to_owned());
    }
    // If a name occurs twice, the later value wins.
    for (name, value) in given.iter() {
        add(name, value.to_owned());
    }
    Ok(properties)
}

/// Changes the default `linger.ms` so that each record is sent immediately. Otherwise both a request and its response
/// over a link would be delayed for batching.
pub(crate) fn without_linger(properties: &mut Properties) {
    // The first occurrence is the default. A user-supplied value comes later, and still overrides it.
    if let Some((_, value)) = properties.iter_mut().find(|(name, _)| name == "linger.ms") {
        "0".clone_into(value);
    }
}

/// Returns the URL's server as `HOST:PORT`.
pub(crate) fn server(url: &TransportUrl) -> String {
    let port = url.port().unwrap_or(DEFAULT_PORT);
    url.clone().with_port(port).authority().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: &[&str] = &["ssl", "sasl_scram", "sasl_gssapi"];

    fn with(url: &str, given: &[(&str, &str)], features: &[&str]) -> Result<Properties, String> {
        let url: TransportUrl = url.parse().unwrap();
        let mut options = Options::default();
        let server = format!("{}://{}", url.scheme(), server(&url));
        for (name, value) in given {
            let server = server.parse().unwrap();
            options.credentials.set(&server, name, value).unwrap();
        }
        let features: Vec<String> = features.iter().map(|name| (*name).to_owned()).collect();
        properties(&url, &options, &features).map_err(|error| error.to_string())
    }

    fn last<'a>(properties: &'a Properties, name: &str) -> &'a str {
        let mut found = properties.iter().rev();
        &found.find(|(known, _)| known == name).unwrap().1
    }

    #[test]
    fn the_scheme_and_the_mechanism_give_the_protocol() {
        let scram = ("sasl.mechanism", "SCRAM-SHA-512");
        for (url, given, protocol) in [
            ("kafka://a/t", &[][..], "plaintext"),
            ("kafka://a/t", &[scram], "sasl_plaintext"),
            ("kafka+tls://a/t", &[], "ssl"),
            ("kafka+tls://a/t", &[scram], "sasl_ssl"),
        ] {
            let found = with(url, given, ALL).unwrap();
            assert_eq!(last(&found, "security.protocol"), protocol);
            assert_eq!(last(&found, "bootstrap.servers"), "a:9092");
        }
    }

    #[test]
    fn a_user_may_name_the_cluster_and_not_weaken_the_promises() {
        let cluster = ("bootstrap.servers", "a:1,b:2");
        let found = with("kafka://a/t", &[cluster], ALL).unwrap();
        assert_eq!(last(&found, "bootstrap.servers"), "a:1,b:2");
        let error = with("kafka://a/t", &[("acks", "0")], ALL).unwrap_err();
        assert!(
            error.contains("kafka://a:9092: dhlrs sets \"acks\""),
            "{error}"
        );
    }

    #[test]
    fn a_feature_that_is_off_is_named() {
        for (url, mechanism, feature) in [
            ("kafka+tls://a/t", "PLAIN", "`kafka-tls`"),
            ("kafka://a/t", "SCRAM-SHA-256", "`kafka-tls`"),
            ("kafka://a/t", "GSSAPI", "`kafka-kerberos`"),
        ] {
            let error = with(url, &[("sasl.mechanism", mechanism)], &[]).unwrap_err();
            assert!(error.contains(feature), "{error}");
        }
    }

    #[test]
    fn a_user_name_alone_is_not_enough() {
        let error = with("kafka://a/t", &[("sasl.username", "u")], ALL).unwrap_err();
        assert!(error.contains("needs \"sasl.mechanism\""), "{error}");
    }
}
