//! Maps URL schemes to transports.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::url::check_scheme;
use crate::{
    Channel, Keeps, Listener, Topic, Transport, TransportError, TransportErrorKind, TransportUrl,
};

/// The transports of a process, keyed by URL scheme.
#[derive(Clone, Default)]
pub struct Registry {
    transports: BTreeMap<Box<str>, Arc<dyn Transport>>,
}

impl Registry {
    /// Creates an empty registry.
    pub fn new() -> Self {
        Self::default()
    }

    /// Registers `transport` for `scheme`. One transport may be registered for several schemes.
    ///
    /// # Errors
    ///
    /// Returns `BadUrl` if the scheme is invalid, or `BadOptions` if it is already registered.
    pub fn register(
        &mut self,
        scheme: &str,
        transport: Arc<dyn Transport>,
    ) -> Result<(), TransportError> {
        check_scheme(scheme)?;
        if self.transports.contains_key(scheme) {
            return Err(TransportError::new(
                TransportErrorKind::BadOptions,
                format!("{scheme}:// has a transport already"),
            ));
        }
        self.transports.insert(scheme.into(), transport);
        Ok(())
    }

    /// Returns the registered schemes, sorted.
    pub fn schemes(&self) -> impl Iterator<Item = &str> {
        self.transports.keys().map(AsRef::as_ref)
    }

    /// Returns the transport that serves `url`.
    ///
    /// # Errors
    ///
    /// Returns `UnknownScheme` if no transport is registered for the URL. The message lists the registered schemes.
    /// Returns `BadUrl` if the URL has an option that the transport does not declare, or lacks a host that it needs.
    pub fn transport(&self, url: &TransportUrl) -> Result<&Arc<dyn Transport>, TransportError> {
        let transport = self.transports.get(url.scheme()).ok_or_else(|| {
            let known = match self.schemes().collect::<Vec<_>>().join("://, ") {
                known if known.is_empty() => "no transport is registered".to_owned(),
                known => format!("the registered schemes are {known}://"),
            };
            let advice = match url.scheme().trim_end_matches("+tls") {
                "http" | "https" => {
                    "the HTTP API is for curl and browsers; for a link, use the URL that the node listens at, such \
                     as ws://HOST:PORT"
                }
                "tcp" | "ws" | "wss" | "nats" | "redis" | "kafka" | "mqtt" | "rns" => {
                    "this scheme requires a Cargo feature of `dhlrs`"
                }
                _ => "a program can register other transports",
            };
            TransportError::new(
                TransportErrorKind::UnknownScheme,
                format!("{url}: {known}; {advice}"),
            )
        })?;
        url.check_for(transport.as_ref())?;
        Ok(transport)
    }

    /// Calls [`Transport::connect`] on the transport registered for `url`.
    ///
    /// # Errors
    ///
    /// `UnknownScheme`, or the error of the transport.
    pub async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        self.transport(url)?.connect(url).await
    }

    /// Calls [`Transport::listen`] on the transport registered for `url`.
    ///
    /// # Errors
    ///
    /// `UnknownScheme`, or the error of the transport.
    pub async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        self.transport(url)?.listen(url).await
    }

    /// Calls [`Transport::topic`] on the transport registered for `url`.
    ///
    /// # Errors
    ///
    /// `UnknownScheme`, or the error of the transport.
    pub async fn topic(
        &self,
        url: &TransportUrl,
        keeps: Keeps,
    ) -> Result<Box<dyn Topic>, TransportError> {
        self.transport(url)?.topic(url, keeps).await
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.transports.keys()).finish()
    }
}
