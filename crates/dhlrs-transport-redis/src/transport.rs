//! The `Transport` implementation for Redis.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_transport::{
    Channel, Keeps, Listener, Mailbox, PubSub, Topic, Transport, TransportError,
    TransportErrorKind, TransportUrl, check_use, connect_over, listen_over,
};

use crate::RedisBuilder;
use crate::mailbox::RedisMailbox;
use crate::session::Options;
use crate::topic::RedisTopic;

use TransportErrorKind::BadUrl;

/// Links nodes at `redis://HOST[:PORT]/REALM/NAME`, and opens the topics `redis://HOST[:PORT]/TOPIC`. Register it for `redis+tls`
/// too. The port is 6379 unless given.
#[derive(Clone)]
pub struct RedisTransport {
    options: Arc<Options>,
}

impl RedisTransport {
    /// Creates a transport without credentials that trusts the system's CAs.
    pub fn new() -> Self {
        Self::from_options(Arc::default())
    }

    /// Returns a builder for configuring the transport.
    pub fn builder() -> RedisBuilder {
        RedisBuilder::default()
    }

    pub(crate) fn from_options(options: Arc<Options>) -> Self {
        Self { options }
    }
}

impl Default for RedisTransport {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for RedisTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisTransport").finish_non_exhaustive()
    }
}

#[async_trait]
impl Transport for RedisTransport {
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
        let topic = RedisTopic::open(url, keeps, &self.options).await?;
        check_use(&topic, url, keeps).await?;
        Ok(Box::new(topic))
    }
}

#[async_trait]
impl PubSub for RedisTransport {
    async fn open(
        &self,
        url: &TransportUrl,
        address: &str,
    ) -> Result<Box<dyn Mailbox>, TransportError> {
        let mailbox = RedisMailbox::open(check_scheme(url)?, address, &self.options).await?;
        Ok(Box::new(mailbox))
    }
}

fn check_scheme(url: &TransportUrl) -> Result<&TransportUrl, TransportError> {
    if !["redis", "redis+tls"].contains(&url.scheme()) {
        let detail = format!("{url}: this transport supports redis:// and redis+tls:// only");
        return Err(TransportError::new(BadUrl, detail));
    }
    Ok(url)
}
