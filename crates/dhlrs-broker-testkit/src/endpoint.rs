//! An address of a server, and the credentials for it.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::Kind;

/// The address of a server, and the settings that clients need to connect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    /// `SCHEME://HOST:PORT`, with the scheme `nats`, `redis` or `kafka`, followed by `+tls` for TLS.
    pub url: String,
    /// The user name. `None`: the server requires no authentication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The password of `user`. Kafka authenticates with SCRAM-SHA-512.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// A PEM file with the authority that signed the server's certificate. `None`: no TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
}

/// The user name for password-protected servers.
pub(crate) const USER: &str = "dhlrs";
/// This password is not secret: each protected server has a counterpart without authentication.
pub(crate) const PASSWORD: &str = "only-for-tests";

impl Endpoint {
    pub(crate) fn open(kind: Kind, port: u16) -> Self {
        Self {
            url: format!("{kind}://127.0.0.1:{port}"),
            user: None,
            password: None,
            ca: None,
        }
    }

    pub(crate) fn secured(kind: Kind, port: u16, ca: PathBuf) -> Self {
        Self {
            url: format!("{kind}+tls://127.0.0.1:{port}"),
            user: Some(USER.to_owned()),
            password: Some(PASSWORD.to_owned()),
            ca: Some(ca),
        }
    }

    /// Returns whether this endpoint belongs to a broker of `kind`, and its use of TLS matches `tls`.
    #[must_use]
    pub fn serves(&self, kind: Kind, tls: bool) -> bool {
        let scheme = self.url.split_once("://").map(|(scheme, _)| scheme);
        let (name, ends) = (kind.name(), if tls { "+tls" } else { "" });
        scheme.and_then(|scheme| scheme.strip_prefix(name)) == Some(ends)
    }
}
