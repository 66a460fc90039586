//! The credentials with which a node authenticates to its servers.

use std::collections::BTreeMap;
use std::fmt;

use crate::{TransportError, TransportErrorKind, TransportUrl};

/// Login properties, keyed by server URL.
///
/// The property values are secret, so `Debug` prints only the names.
///
/// ```
/// use dhlrs_transport::Credentials;
///
/// let mut credentials = Credentials::new();
/// credentials.set(&"nats://broker.example:4222".parse()?, "user", "dhlrs")?;
/// let of_broker = credentials.of(&"nats://broker.example/shop".parse()?, 4222);
/// assert_eq!(of_broker.get("user"), Some("dhlrs"));
/// # Ok::<(), dhlrs_transport::TransportError>(())
/// ```
#[derive(Clone, Default)]
pub struct Credentials {
    servers: BTreeMap<TransportUrl, ServerCredentials>,
}

/// The login properties for one server. The set may be empty.
#[derive(Clone, Default)]
pub struct ServerCredentials {
    properties: BTreeMap<Box<str>, Box<str>>,
}

impl Credentials {
    /// Creates an empty set of credentials.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets a property for the server `SCHEME://HOST[:PORT]`.
    ///
    /// # Errors
    ///
    /// `BadOptions` if the URL contains more than a scheme, host and port, or the property is set already.
    pub fn set(
        &mut self,
        server: &TransportUrl,
        property: &str,
        value: &str,
    ) -> Result<(), TransportError> {
        if !server.path().is_empty() || server.key().is_some() {
            return Err(bad(format!(
                "credentials for {server}: write SCHEME://HOST:PORT, without a path"
            )));
        }
        let properties = &mut self.servers.entry(server.clone()).or_default().properties;
        if properties.contains_key(property) {
            return Err(bad(format!(
                "credentials for {server}: {property:?} is given twice"
            )));
        }
        properties.insert(property.into(), value.into());
        Ok(())
    }

    /// Returns the properties for the server of `url`. A URL without a port means `default_port`.
    pub fn of(&self, url: &TransportUrl, default_port: u16) -> ServerCredentials {
        let port = |url: &TransportUrl| url.port().unwrap_or(default_port);
        let is_server = |known: &TransportUrl| {
            known.scheme() == url.scheme()
                && known.host().eq_ignore_ascii_case(url.host())
                && port(known) == port(url)
        };
        let mut known = self.servers.iter();
        let found = known.find(|(server, _)| is_server(server));
        found.map_or_else(ServerCredentials::default, |(_, found)| found.clone())
    }

    /// Returns a sentence fragment that explains how to fix a login rejected by the server of `url`.
    pub fn remedy(url: &TransportUrl, default_port: u16) -> String {
        let server = url.clone().with_port(url.port().unwrap_or(default_port));
        let (scheme, server) = (url.scheme(), server.authority());
        format!("put the login in the table [\"{scheme}://{server}\"] of the --credentials file")
    }
}

impl ServerCredentials {
    /// The value of `property`.
    pub fn get(&self, property: &str) -> Option<&str> {
        self.properties.get(property).map(AsRef::as_ref)
    }

    /// Iterates over the names and values of all properties.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let properties = self.properties.iter();
        properties.map(|(name, value)| (name.as_ref(), value.as_ref()))
    }

    /// Checks that all properties are among `known`, because a misspelled property would otherwise be ignored.
    ///
    /// # Errors
    ///
    /// Returns `BadOptions` for an unknown property. The message lists the known properties.
    pub fn only(&self, url: &TransportUrl, known: &[&str]) -> Result<(), TransportError> {
        match self.iter().find(|(name, _)| !known.contains(name)) {
            None => Ok(()),
            Some((name, _)) => Err(bad(format!(
                "credentials for {}://{}: {name:?} is not known; the known options are {}",
                url.scheme(),
                url.authority(),
                known.join(", ")
            ))),
        }
    }
}

fn bad(detail: String) -> TransportError {
    TransportError::new(TransportErrorKind::BadOptions, detail)
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(&self.servers).finish()
    }
}

impl fmt::Debug for ServerCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.properties.keys()).finish()
    }
}
