//! URLs, channels and listeners.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use dhlrs_transport::{
    Channel, Listener, Transport, TransportError, TransportErrorKind, TransportUrl,
};

use crate::{Mesh, MeshAddress, MeshIdentity, MeshListener, MeshService, Station, pump};

/// Time between two announces of a listener.
const ANNOUNCE_EVERY: Duration = Duration::from_secs(600);

/// The transport for `rns://HOST:PORT/ADDRESS`.
///
/// HOST:PORT names this side's own `rnsd`. ADDRESS is the destination hash of the listening node, in 32 hex digits. `listen`
/// takes this transport's own address, or none.
#[derive(Clone, Debug)]
pub struct ReticulumTransport {
    identity: MeshIdentity,
    /// `None`: URLs name an `rnsd`.
    station: Option<Station>,
    listening: Listening,
}

/// The meshes at which a listener or one of its channels lives.
type Listening = Arc<Mutex<BTreeSet<String>>>;

impl ReticulumTransport {
    /// A transport whose address follows from 32 secret bytes, such as the secret key of its node.
    #[must_use]
    pub fn new(secret: &[u8; 32]) -> Self {
        Self {
            identity: MeshIdentity::derived(secret),
            station: None,
            listening: Listening::default(),
        }
    }

    /// Uses a station of the radio in memory instead of `rnsd`. URLs are then `rns://radio/ADDRESS`.
    #[must_use]
    pub fn on(mut self, station: Station) -> Self {
        self.station = Some(station);
        self
    }

    /// The identity with which this transport listens.
    #[must_use]
    pub fn identity(&self) -> &MeshIdentity {
        &self.identity
    }

    /// The address at which this transport listens.
    #[must_use]
    pub fn address(&self) -> MeshAddress {
        self.identity.address(MeshService::NODE)
    }

    /// The mesh of a URL, and its address if it has one.
    fn parse(&self, url: &TransportUrl) -> Result<(Mesh, Option<MeshAddress>), TransportError> {
        if url.scheme() != "rns" {
            return Err(misspelt(url));
        }
        let mesh = match &self.station {
            Some(station) => station.clone().into(),
            None => Mesh::rnsd(&url.authority().to_string()).map_err(|_| misspelt(url))?,
        };
        match url.path().trim_start_matches('/') {
            "" => Ok((mesh, None)),
            text => {
                let address = MeshAddress::parse(text).ok_or_else(|| misspelt(url))?;
                Ok((mesh, Some(address)))
            }
        }
    }
}

#[async_trait]
impl Transport for ReticulumTransport {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        let (mesh, address) = self.parse(url)?;
        let address = address.ok_or_else(|| misspelt(url))?;
        let link = mesh.connect(MeshService::NODE, address).await?;
        Ok(pump::channel(link, format!("{mesh}/{address}")))
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        let (mesh, address) = self.parse(url)?;
        let own = self.address();
        if address.is_some_and(|address| address != own) {
            let detail = format!(
                "{url}: the address of this node follows from its key, and is {own}; listen at {mesh}"
            );
            return Err(TransportError::new(TransportErrorKind::BadUrl, detail));
        }
        let claim = Arc::new(Claim::new(&self.listening, mesh.to_string())?);
        let url = format!("{mesh}/{own}").parse()?;
        let identity = self.identity.clone();
        let links =
            MeshListener::holding(mesh, MeshService::NODE, identity, ANNOUNCE_EVERY, claim).await;
        Ok(Box::new(NodeListener { url, links }))
    }
}

fn misspelt(url: &TransportUrl) -> TransportError {
    let detail = format!(
        "{url}: write rns://HOST:PORT/ADDRESS, with the TCPServerInterface of your own rnsd and the 32 hex digits from the \
         `ready` line of the listening node"
    );
    TransportError::new(TransportErrorKind::BadUrl, detail)
}

struct NodeListener {
    url: TransportUrl,
    links: MeshListener,
}

#[async_trait]
impl Listener for NodeListener {
    fn url(&self) -> &TransportUrl {
        &self.url
    }

    fn is_local(&self) -> bool {
        false
    }

    async fn changed(&self, is_listening: bool) {
        self.links.changed(is_listening).await;
    }

    async fn accept(&self) -> Result<Box<dyn Channel>, TransportError> {
        let link = self.links.accept().await.ok_or_else(|| {
            let detail = format!("{}: the listener has ended", self.url);
            TransportError::new(TransportErrorKind::Closed, detail)
        })?;
        Ok(pump::channel(link, self.url.to_string()))
    }
}

/// The right to answer for this transport's address in one mesh. Two endpoints with one address would both answer.
struct Claim {
    listening: Listening,
    mesh: String,
}

impl Claim {
    fn new(listening: &Listening, mesh: String) -> Result<Self, TransportError> {
        let mut meshes = listening.lock().unwrap_or_else(PoisonError::into_inner);
        if !meshes.insert(mesh.clone()) {
            let detail = format!("{mesh}: this node listens there already");
            let kind = TransportErrorKind::AddressInUse;
            return Err(TransportError::new(kind, detail));
        }
        let listening = Arc::clone(listening);
        Ok(Self { listening, mesh })
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let meshes = self.listening.lock();
        (meshes.unwrap_or_else(PoisonError::into_inner)).remove(&self.mesh);
    }
}
