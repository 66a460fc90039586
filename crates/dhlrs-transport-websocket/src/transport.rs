//! The `Transport` implementation for WebSockets.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_transport::{
    Channel, Listener, Transport, TransportError, TransportErrorKind, TransportUrl,
};

use crate::WebSocketBuilder;
use crate::builder::Limits;
use crate::tls::Tls;

/// Connects to and listens at `ws://HOST:PORT` and `wss://HOST:PORT`; register it for both schemes.
///
/// Listening on port 0 picks a free port, which the listener reports. If a host name has several addresses, connecting
/// tries each, and listening uses the first that can be bound. When connecting, the URL's path is sent in the request.
/// A URL for listening must not have a path.
#[derive(Clone)]
pub struct WebSocketTransport {
    tls: Arc<Tls>,
    limits: Limits,
}

impl WebSocketTransport {
    /// Creates a transport that trusts the system's CAs. It can connect to `ws://` and `wss://`, but can listen only at
    /// `ws://`, because it has no certificate.
    pub fn new() -> Self {
        Self::from_parts(Arc::new(Tls::none()), Limits::default())
    }

    /// Sizes each listener's limits for this many links. `None` keeps the current limits.
    #[doc(hidden)]
    #[must_use]
    pub fn for_links(mut self, links: Option<usize>) -> Self {
        self.limits.port.fit(links);
        self
    }

    /// Returns a builder for configuring the transport.
    pub fn builder() -> WebSocketBuilder {
        WebSocketBuilder::default()
    }

    /// Reads the certificate and its key again, for the next connections of this transport and its clones.
    ///
    /// # Errors
    ///
    /// Returns `BadOptions` if the new certificate or key is unusable. The previous certificate then stays in use.
    pub fn reload_certificate(&self) -> Result<(), TransportError> {
        self.tls.reload()
    }

    /// Returns a TLS acceptor, so that other listeners can use the same certificate.
    ///
    /// # Errors
    ///
    /// `BadOptions`: the transport has no certificate.
    #[doc(hidden)]
    pub fn acceptor(&self) -> Result<tokio_rustls::TlsAcceptor, TransportError> {
        self.tls.acceptor()
    }

    pub(crate) fn from_parts(tls: Arc<Tls>, limits: Limits) -> Self {
        Self { tls, limits }
    }
}

impl Default for WebSocketTransport {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for WebSocketTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebSocketTransport")
            .field("limits", &self.limits)
            .finish_non_exhaustive()
    }
}

#[async_trait]
impl Transport for WebSocketTransport {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        let target = Target::of(url)?;
        crate::connect::connect(url, target, &self.tls, self.limits).await
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        let target = Target::of(url)?;
        if !url.path().is_empty() {
            return Err(bad_url(
                url,
                "a listener URL must not have a path, because a listener answers at every path",
            ));
        }
        let acceptor = if target.tls {
            Some(self.tls.acceptor()?)
        } else {
            None
        };
        crate::listener::listen(url, target.port, acceptor, self.limits).await
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Target {
    pub(crate) tls: bool,
    pub(crate) port: u16,
}

impl Target {
    fn of(url: &TransportUrl) -> Result<Self, TransportError> {
        let tls = match url.scheme() {
            "ws" => false,
            "wss" => true,
            _ => {
                return Err(bad_url(
                    url,
                    "this transport supports ws:// and wss:// only",
                ));
            }
        };
        // A URL with a path leads through a web server. Without a path, the user has more likely forgotten a node's port.
        let web_port = (url.path().len() > 1).then_some(if tls { 443 } else { 80 });
        let port = url
            .port()
            .or(web_port)
            .ok_or_else(|| bad_url(url, "the port is missing: add one, such as :7411"))?;
        Ok(Self { tls, port })
    }
}

fn bad_url(url: &TransportUrl, why: &str) -> TransportError {
    TransportError::new(TransportErrorKind::BadUrl, format!("{url}: {why}"))
}

#[cfg(test)]
mod tests {
    use super::Target;

    #[test]
    fn only_a_url_with_a_path_has_a_default_port() {
        let port = |url: &str| Some(Target::of(&url.parse().unwrap()).ok()?.port);
        assert_eq!(port("wss://db.example.org/link"), Some(443));
        assert_eq!(port("ws://db.example.org/db/link"), Some(80));
        assert_eq!(port("wss://db.example.org:8443/link"), Some(8443));
        assert_eq!(port("wss://db.example.org"), None);
        assert_eq!(port("wss://db.example.org/"), None);
    }
}
