//! The way into a mesh.

use std::fmt;

use dhlrs_transport::{TransportError, TransportErrorKind, TransportUrl};

use crate::radio::Station;
use crate::stack::Endpoint;
use crate::{MeshAddress, MeshIdentity, MeshLink, MeshService};

/// The way into a mesh: an `rnsd`, or a [`Station`] of the radio in memory.
#[derive(Clone, Debug)]
pub struct Mesh(pub(crate) Access);

#[derive(Clone, Debug)]
pub(crate) enum Access {
    /// `HOST:PORT` of a `TCPServerInterface`.
    Rnsd(String),
    Radio(Station),
}

impl Mesh {
    /// The `rnsd` whose `TCPServerInterface` listens at `HOST:PORT`.
    ///
    /// # Errors
    ///
    /// `BadUrl` if the text is not `HOST:PORT`.
    pub fn rnsd(server: &str) -> Result<Self, TransportError> {
        let url: TransportUrl = format!("rns://{server}").parse()?;
        if url.port().is_none_or(|port| port == 0) || url.authority().to_string() != server {
            let detail = format!(
                "{server}: write HOST:PORT of the TCPServerInterface of rnsd, as 127.0.0.1:4242"
            );
            return Err(TransportError::new(TransportErrorKind::BadUrl, detail));
        }
        Ok(Self(Access::Rnsd(server.to_owned())))
    }

    /// Opens a link to `address` from an endpoint of its own, with a random identity.
    ///
    /// # Errors
    ///
    /// `Unavailable` if `rnsd` does not run, the mesh knows no path, or the destination does not answer.
    pub async fn connect(
        &self,
        service: MeshService,
        address: MeshAddress,
    ) -> Result<MeshLink, TransportError> {
        let mut endpoint = Endpoint::open(self, service, &MeshIdentity::random()?, ()).await?;
        let why = match endpoint.finds_path(address).await {
            true => match endpoint.establish(address).await {
                Some(link) => return Ok(link),
                None => {
                    "the mesh knows a path, but no node answers there: it has stopped, or is out of range"
                }
            },
            false => {
                "the mesh knows no path. If the address has never announced, start its node and compare the address with \
                 that node's `ready` line. Otherwise that node is out of range, or rnsd is no transport node: set \
                 `enable_transport = Yes`, and `mode = gateway` for its TCPServerInterface"
            }
        };
        let why = match endpoint.has_ended() {
            true => {
                "rnsd has closed the connection: check that it runs, and that this is the port of its TCPServerInterface"
            }
            false => why,
        };
        let detail = format!("{self}/{address}: {why}");
        Err(TransportError::new(TransportErrorKind::Unavailable, detail))
    }
}

impl From<Station> for Mesh {
    fn from(station: Station) -> Self {
        Self(Access::Radio(station))
    }
}

/// The beginning of a URL, without an address.
impl fmt::Display for Mesh {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Access::Rnsd(server) => write!(f, "rns://{server}"),
            Access::Radio(_) => f.write_str("rns://radio"),
        }
    }
}
