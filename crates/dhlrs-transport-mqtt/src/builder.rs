//! The options of the transport.

use std::path::PathBuf;

use dhlrs_transport::{Credentials, TransportError};

use crate::MqttTransport;
use crate::connection::Options;

/// A builder for an [`MqttTransport`].
#[derive(Clone, Debug, Default)]
pub struct MqttBuilder {
    credentials: Credentials,
    tls_ca: Option<PathBuf>,
}

impl MqttBuilder {
    /// Sets the credentials for the brokers: `user` and `password`. With TLS, `certificate` and `key` name the PEM files of a
    /// client certificate, which are read at each connection.
    #[must_use]
    pub fn credentials(mut self, credentials: Credentials) -> Self {
        self.credentials = credentials;
        self
    }

    /// Sets a PEM file with the CAs that `mqtt+tls://` connections trust, instead of the system's CAs. The file is read once.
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
    pub fn build(self) -> Result<MqttTransport, TransportError> {
        let tls_ca = self.tls_ca.as_deref().map(dhlrs_net::ca_file).transpose();
        let tls_ca = tls_ca.map_err(TransportError::bad_ca_file)?;
        Ok(MqttTransport::from_options(Options {
            credentials: self.credentials,
            tls_ca,
        }))
    }
}
