//! The URL schemes of each feature, and their transports.

use std::sync::Arc;

use dhlrs_transport::{Registry, Transport, TransportError, TransportErrorKind, TransportUrl};

/// The cargo features that provide a transport, and the schemes of each.
const FEATURES: [(&str, &[&str]); 7] = [
    ("websocket", &["ws", "wss"]),
    ("tcp", &["tcp"]),
    ("nats", &["nats", "nats+tls"]),
    ("redis", &["redis", "redis+tls"]),
    ("kafka", &["kafka", "kafka+tls"]),
    ("mqtt", &["mqtt", "mqtt+tls"]),
    ("reticulum", &["rns"]),
];

/// Returns the given transports, and those of the enabled features for all other schemes.
///
/// # Errors
///
/// A given scheme is invalid, or is given twice.
pub fn registry(
    given: &[(String, Arc<dyn Transport>)],
    links_max: Option<usize>,
) -> Result<Registry, TransportError> {
    let mut registry = Registry::new();
    for (scheme, transport) in given {
        registry.register(scheme, transport.clone())?;
    }
    for (feature, schemes) in FEATURES {
        let Some(transport) = of_feature(feature, links_max) else {
            continue;
        };
        for scheme in schemes {
            // This fails for a scheme that was given a transport above.
            let _ = registry.register(scheme, transport.clone());
        }
    }
    Ok(registry)
}

/// Adds the transports whose address is derived from the node's secret key. This is a separate step, because URLs are checked
/// before a key is generated.
#[must_use]
pub fn with_keyed(registry: Registry, secret: &[u8; 32]) -> Registry {
    #[cfg(feature = "reticulum")]
    let registry = {
        let mut registry = registry;
        let transport = dhlrs_transport_reticulum::ReticulumTransport::new(secret);
        // This fails if the node was given a transport for the scheme.
        let _ = registry.register("rns", Arc::new(transport));
        registry
    };
    let _ = secret;
    registry
}

/// Parses a URL that one of the transports serves.
///
/// # Errors
///
/// The errors of [`Registry::transport`]. If a disabled feature has the scheme, the message names that feature.
pub fn parse_url(registry: &Registry, text: &str) -> Result<TransportUrl, TransportError> {
    let url: TransportUrl = text.parse()?;
    let Err(unknown) = registry.transport(&url) else {
        return Ok(url);
    };
    if cfg!(feature = "reticulum") && url.scheme() == "rns" {
        return Ok(url);
    }
    if unknown.kind() != TransportErrorKind::UnknownScheme {
        return Err(unknown);
    }
    let mut features = FEATURES.iter();
    let Some((feature, _)) = features.find(|(_, schemes)| schemes.contains(&url.scheme())) else {
        return Err(unknown);
    };
    let detail = format!(
        "{url}: this program was built without the feature `{feature}`; build it with `--features {feature}`, \
         or add that feature to its dependency `dhlrs`"
    );
    Err(TransportError::new(
        TransportErrorKind::UnknownScheme,
        detail,
    ))
}

/// Returns the transport of a feature, without credentials or certificates. `None`: the feature is off.
#[cfg_attr(
    not(any(feature = "websocket", feature = "tcp")),
    expect(unused_variables, reason = "only ports have the limit")
)]
fn of_feature(feature: &str, links_max: Option<usize>) -> Option<Arc<dyn Transport>> {
    match feature {
        #[cfg(feature = "websocket")]
        "websocket" => Some(Arc::new(
            dhlrs_transport_websocket::WebSocketTransport::new().for_links(links_max),
        )),
        #[cfg(feature = "tcp")]
        "tcp" => Some(Arc::new(
            dhlrs_transport_tcp::TcpTransport::new().for_links(links_max),
        )),
        #[cfg(feature = "nats")]
        "nats" => Some(Arc::new(dhlrs_transport_nats::NatsTransport::new())),
        #[cfg(feature = "redis")]
        "redis" => Some(Arc::new(dhlrs_transport_redis::RedisTransport::new())),
        #[cfg(feature = "kafka")]
        "kafka" => Some(Arc::new(dhlrs_transport_kafka::KafkaTransport::new())),
        #[cfg(feature = "mqtt")]
        "mqtt" => Some(Arc::new(dhlrs_transport_mqtt::MqttTransport::new())),
        _ => None,
    }
}
