//! The options of the transport.

use std::path::PathBuf;
use std::sync::Arc;

use dhlrs_transport::{Credentials, TransportError};

use crate::RedisTransport;
use crate::session::Options;

/// A builder for a [`RedisTransport`].
#[derive(Clone, Debug, Default)]
pub struct RedisBuilder {
    credentials: Credentials,
    tls_ca: Option<PathBuf>,
}

impl RedisBuilder {
    /// Sets the credentials for the servers: `password`, and `user` for a user other than the default user.
    #[must_use]
    pub fn credentials(mut self, credentials: Credentials) -> Self {
        self.credentials = credentials;
        self
    }

    /// Sets a PEM file with the CAs that `redis+tls://` connections trust, instead of the system's CAs. The file is
    /// read once.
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
    pub fn build(self) -> Result<RedisTransport, TransportError> {
        let tls_ca = self.tls_ca.as_deref().map(dhlrs_net::ca_file).transpose();
        let tls_ca = tls_ca.map_err(TransportError::bad_ca_file)?;
        let options = Arc::new(Options {
            credentials: self.credentials,
            tls_ca,
            ..Options::default()
        });
        Ok(RedisTransport { options })
    }
}
