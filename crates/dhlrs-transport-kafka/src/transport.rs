//! The `Transport` implementation for Kafka.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_transport::{
    Channel, Keeps, Listener, Mailbox, PubSub, Topic, Transport, TransportError,
    TransportErrorKind, TransportUrl, connect_over, listen_over,
};

use crate::KafkaBuilder;
use crate::login::Options;
use crate::mailbox::KafkaMailbox;
use crate::topic::KafkaTopic;

use TransportErrorKind::BadUrl;

/// Links nodes at `kafka://HOST[:PORT]/REALM/NAME`, and opens the topics `kafka://HOST[:PORT]/TOPIC`. Register it for `kafka+tls`
/// too. The port is 9092 unless given.
#[derive(Clone)]
pub struct KafkaTransport {
    options: Arc<Options>,
}

impl KafkaTransport {
    /// Creates a transport without credentials that trusts the system's CAs.
    pub fn new() -> Self {
        Self::from_options(Arc::new(Options::default()))
    }

    /// Returns a builder for configuring the transport.
    pub fn builder() -> KafkaBuilder {
        KafkaBuilder::default()
    }

    pub(crate) fn from_options(options: Arc<Options>) -> Self {
        Self { options }
    }
}

impl Default for KafkaTransport {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for KafkaTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KafkaTransport").finish_non_exhaustive()
    }
}

#[async_trait]
impl Transport for KafkaTransport {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        connect_over(self, check_scheme(url)?).await
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        listen_over(Arc::new(self.clone()), check_scheme(url)?).await
    }

    async fn topic(
        &self,
        url: &TransportUrl,
        keeps: Keeps,
    ) -> Result<Box<dyn Topic>, TransportError> {
        check_scheme(url)?;
        Ok(Box::new(KafkaTopic::open(url, keeps, &self.options).await?))
    }
}

#[async_trait]
impl PubSub for KafkaTransport {
    async fn open(
        &self,
        url: &TransportUrl,
        address: &str,
    ) -> Result<Box<dyn Mailbox>, TransportError> {
        let mailbox = KafkaMailbox::open(check_scheme(url)?, address, &self.options).await?;
        Ok(Box::new(mailbox))
    }
}

fn check_scheme(url: &TransportUrl) -> Result<&TransportUrl, TransportError> {
    if !["kafka", "kafka+tls"].contains(&url.scheme()) {
        let detail = format!("{url}: this transport supports kafka:// and kafka+tls:// only");
        return Err(TransportError::new(BadUrl, detail));
    }
    Ok(url)
}
