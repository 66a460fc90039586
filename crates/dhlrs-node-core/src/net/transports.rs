//! Checks URLs against the transports of a node.

use dhlrs_transport::{
    MessageBroker, RadioTransport, Registry, TransportError, TransportErrorKind, TransportUrl,
};

use crate::error::NodeError;

/// Parses a URL that one of the transports serves. Its error can name the cargo feature that the program lacks.
pub type UrlParser = fn(&Registry, &str) -> Result<TransportUrl, TransportError>;

/// Parses the URLs that a node connects to, and those that it listens at.
pub fn link_urls(
    registry: &Registry,
    parse_url: UrlParser,
    connects: &[String],
    listens: &[String],
) -> Result<(Vec<TransportUrl>, Vec<TransportUrl>), NodeError> {
    let parse = |texts: &[String]| {
        let urls = texts.iter().map(|text| parse_url(registry, text));
        urls.collect::<Result<Vec<_>, _>>()
            .map_err(NodeError::connecting)
    };
    let (connects, listens) = (parse(connects)?, parse(listens)?);
    check_link_options(&connects, &listens)?;
    Ok((connects, listens))
}

/// `None`: the transport of this URL is not a radio.
pub(crate) fn radio<'a>(
    registry: &'a Registry,
    url: &TransportUrl,
) -> Option<&'a dyn RadioTransport> {
    registry.transport(url).ok()?.radio()
}

/// `None`: the transport of this URL is not a broker like MQTT.
pub fn message_broker<'a>(
    registry: &'a Registry,
    url: &TransportUrl,
) -> Option<&'a dyn MessageBroker> {
    registry.transport(url).ok()?.messages()
}

/// Refuses a mesh option in a dialled URL. Warns about a database option, which has no effect on a link.
fn check_link_options(
    connects: &[TransportUrl],
    listens: &[TransportUrl],
) -> Result<(), NodeError> {
    if let Some(url) = connects.iter().find(|url| url.mesh().is_some()) {
        let detail = format!(
            "{url}: a node joins a mesh by listening, so give this URL to `NodeBuilder::listen`"
        );
        return Err(NodeError::connecting(TransportError::new(
            TransportErrorKind::BadUrl,
            detail,
        )));
    }
    for url in connects
        .iter()
        .chain(listens)
        .filter(|url| url.db().is_some())
    {
        let realm = url.path().split('/').nth(1).unwrap_or_default();
        tracing::warn!(
            "{url}: ?db= does not separate links, because Redis has the same channels in all databases. Every node of the \
             realm `{realm}` on this server can reach this node: give each system a realm of its own"
        );
    }
    Ok(())
}
