//! The options of the transport.

use std::path::PathBuf;
use std::sync::Arc;

use dhlrs_transport::{Credentials, TransportError};

use crate::KafkaTransport;
use crate::login::Options;

/// A builder for a [`KafkaTransport`].
#[derive(Clone, Debug, Default)]
pub struct KafkaBuilder {
    credentials: Credentials,
    tls_ca: Option<PathBuf>,
}

impl KafkaBuilder {
    /// Sets the credentials for the servers: properties of librdkafka, such as `sasl.mechanism`, `sasl.username` and
    /// `sasl.password`. `bootstrap.servers` lists additional servers of a cluster.
    #[must_use]
    pub fn credentials(mut self, credentials: Credentials) -> Self {
        self.credentials = credentials;
        self
    }

    /// Sets a PEM file with the CAs that `kafka+tls://` connections trust, instead of the system's CAs. The file is
    /// read for each connection.
    #[must_use]
    pub fn tls_ca(mut self, file: impl Into<PathBuf>) -> Self {
        self.tls_ca = Some(file.into());
        self
    }

    /// Validates the options and builds the transport.
    ///
    /// # Errors
    ///
    /// Returns `BadOptions` if the CA file contains no certificate.
    pub fn build(self) -> Result<KafkaTransport, TransportError> {
        if let Some(file) = &self.tls_ca {
            dhlrs_net::ca_file(file).map_err(TransportError::bad_ca_file)?;
        }
        let options = Arc::new(Options {
            credentials: self.credentials,
            tls_ca: self.tls_ca,
            ..Options::default()
        });
        Ok(KafkaTransport { options })
    }
}
