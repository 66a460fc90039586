//! The transport.

use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_transport::{
    BrokerSession, Channel, Listener, MessageBroker, Transport, TransportError, TransportErrorKind,
    TransportUrl,
};

use crate::MqttBuilder;
use crate::connection::Options;

/// The transport for `mqtt://` and `mqtt+tls://`.
#[derive(Clone, Debug, Default)]
pub struct MqttTransport {
    options: Arc<Options>,
}

impl MqttTransport {
    /// Creates a transport without credentials, which trusts the system's CAs.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a builder, for credentials and certificates.
    #[must_use]
    pub fn builder() -> MqttBuilder {
        MqttBuilder::default()
    }

    pub(crate) fn from_options(options: Options) -> Self {
        Self {
            options: Arc::new(options),
        }
    }
}

#[async_trait]
impl Transport for MqttTransport {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        Err(no_links(url))
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        Err(no_links(url))
    }

    fn messages(&self) -> Option<&dyn MessageBroker> {
        Some(self)
    }
}

#[async_trait]
impl MessageBroker for MqttTransport {
    async fn open(
        &self,
        url: &TransportUrl,
        client: &str,
    ) -> Result<BrokerSession, TransportError> {
        self.options.open(url, client).await
    }
}

fn no_links(url: &TransportUrl) -> TransportError {
    let detail = format!(
        "{url}: nodes cannot link over MQTT; link them over WebSocket, TCP or another broker"
    );
    TransportError::new(TransportErrorKind::BadUrl, detail)
}
