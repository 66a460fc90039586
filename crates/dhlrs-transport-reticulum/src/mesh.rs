//! The access point to a mesh.

use std::fmt;

use dhlrs_transport::{Backoff, TransportError, TransportErrorKind, TransportUrl};
use tokio::time::sleep;

use crate::meter::Meter;
use crate::radio::Station;
use crate::stack::{Endpoint, EndpointEvent};
use crate::{MeshAddress, MeshIdentity, MeshLink, MeshService};

/// The initial and the maximum delay between attempts to reconnect to `rnsd`, in ms.
const RNSD_PAUSE_MS: (u64, u64) = (2_000, 10_000);

/// The access point to a mesh: an `rnsd`, or a [`Station`] of the simulated radio.
#[derive(Clone, Debug)]
pub struct Mesh {
    pub(crate) access: Access,
    pub(crate) meter: Meter,
}

#[derive(Clone, Debug)]
pub(crate) enum Access {
    /// `HOST:PORT` of a `TCPServerInterface`.
    Rnsd(String),
    Radio(Station),
}

impl Mesh {
    /// Accesses the mesh through the `rnsd` whose `TCPServerInterface` listens at `HOST:PORT`.
    ///
    /// # Errors
    ///
    /// `BadUrl` if the text is not `HOST:PORT`.
    pub fn rnsd(server: &str) -> Result<Self, TransportError> {
        let url: TransportUrl = format!("rns://{server}").parse()?;
        if url.port().is_none_or(|port| port == 0) || url.authority().to_string() != server {
            let detail = format!(
                "{server}: invalid address: expected HOST:PORT of the TCPServerInterface of rnsd, such as 127.0.0.1:4242"
            );
            return Err(TransportError::new(TransportErrorKind::BadUrl, detail));
        }
        Ok(Self::new(Access::Rnsd(server.to_owned())))
    }

    /// Opens a link to `address` from a new endpoint with a random identity.
    ///
    /// # Errors
    ///
    /// `Unavailable` if `rnsd` does not run, the mesh knows no path, or the destination does not answer.
    pub async fn connect(
        &self,
        service: MeshService,
        address: MeshAddress,
    ) -> Result<MeshLink, TransportError> {
        let endpoint = self.anonymous(service).await?;
        let why = match endpoint.opener().finds_path(address).await {
            true => match endpoint.opener().establish(address).await {
                Some(link) => return Ok(link),
                None => {
                    "the mesh knows a path, but no node answers there: the node has stopped, is out of range, or has \
                     used up its airtime budget"
                }
            },
            false => {
                "the mesh knows no path. Check that the node is running and in range, and that its `ready` line shows \
                 this address. If so, probably rnsd is not a transport node: set \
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

    pub(crate) fn new(access: Access) -> Self {
        Self {
            access,
            meter: Meter::default(),
        }
    }

    /// Opens an endpoint with a random identity.
    pub(crate) async fn anonymous(&self, service: MeshService) -> Result<Endpoint, TransportError> {
        Endpoint::open(self, service, &MeshIdentity::random()?, ()).await
    }

    /// Waits until `address` announces, or until `rnsd` becomes reachable again.
    pub(crate) async fn hears(&self, service: MeshService, address: MeshAddress) {
        if let Ok(mut endpoint) = self.anonymous(service).await {
            while let Some(event) = endpoint.next_event().await {
                if matches!(event, EndpointEvent::Heard(heard) if heard.address == address) {
                    return;
                }
            }
        }
        let mut backoff = Backoff::between(RNSD_PAUSE_MS.0, RNSD_PAUSE_MS.1, address.seed());
        loop {
            sleep(backoff.after(TransportErrorKind::Unavailable)).await;
            if self.anonymous(service).await.is_ok() {
                return;
            }
        }
    }
}

impl From<Station> for Mesh {
    fn from(station: Station) -> Self {
        Self::new(Access::Radio(station))
    }
}

/// Prints the URL prefix for this mesh, without a destination address.
impl fmt::Display for Mesh {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.access {
            Access::Rnsd(server) => write!(f, "rns://{server}"),
            Access::Radio(_) => f.write_str("rns://radio"),
        }
    }
}
