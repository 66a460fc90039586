//! URLs, channels and listeners.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use dhlrs_transport::{
    Airtime, Announce, Channel, Listener, RadioTransport, Transport, TransportError,
    TransportErrorKind, TransportUrl,
};
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::announces::QUEUE_ANNOUNCES_MAX;
use crate::ledger::{Ledger, SLOT_MS};
use crate::meter::Meter;
use crate::{
    ANNOUNCE_EVERY, Heard, Mesh, MeshAddress, MeshIdentity, MeshListener, MeshService, Station,
    pump,
};

/// The transport for `rns://HOST:PORT/ADDRESS`.
///
/// HOST:PORT is the address of this side's own `rnsd`. ADDRESS is the destination hash of the listening node, in 32 hex
/// digits. For `listen`, ADDRESS must be this transport's own address, or be omitted.
///
/// `?budget=5kB/h` on any URL bounds the bytes of all channels and listeners of this transport together.
#[derive(Clone, Debug)]
pub struct ReticulumTransport {
    identity: MeshIdentity,
    /// The simulated station to use. `None`: use the `rnsd` in each URL.
    station: Option<Station>,
    listening: Listening,
    meter: Meter,
    /// The memberships whose listener is not open yet.
    joined: Arc<Mutex<BTreeMap<TransportUrl, Membership>>>,
}

/// The card that a listener announces, and the queue for the cards of other nodes.
type Membership = (Vec<u8>, mpsc::Sender<Announce>);

/// The meshes in which a listener, or a channel that it accepted, is still open.
type Listening = Arc<Mutex<BTreeSet<String>>>;

impl ReticulumTransport {
    /// Creates a transport whose address is derived from 32 secret bytes, such as the secret key of its node.
    #[must_use]
    pub fn new(secret: &[u8; 32]) -> Self {
        Self {
            identity: MeshIdentity::derived(secret),
            station: None,
            listening: Listening::default(),
            meter: Meter::default(),
            joined: Arc::default(),
        }
    }

    /// Uses a station of the simulated radio instead of `rnsd`. URLs are then `rns://radio/ADDRESS`.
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

    /// Returns the mesh of a URL, and its address if it has one.
    fn parse(&self, url: &TransportUrl) -> Result<(Mesh, Option<MeshAddress>), TransportError> {
        if url.scheme() != "rns" {
            return Err(misspelt(url));
        }
        let mesh = match &self.station {
            Some(station) => station.clone().into(),
            None => Mesh::rnsd(&url.authority().to_string()).map_err(|_| misspelt(url))?,
        };
        let mesh = Mesh {
            meter: self.meter.clone(),
            ..mesh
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
        self.meter
            .with(|ledger, _| ledger.limit(url.budget_bytes_per_h()));
        while !self.meter.with(Ledger::begins_attempt) {
            sleep(Duration::from_millis(SLOT_MS)).await;
        }
        let link = mesh.connect(MeshService::NODE, address).await?;
        Ok(pump::channel(
            link,
            format!("{mesh}/{address}"),
            &self.meter,
        ))
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        let (mesh, address) = self.parse(url)?;
        let own = self.address();
        if address.is_some_and(|address| address != own) {
            let detail = format!(
                "{url}: this node's address is {own}, which is derived from its key and cannot be chosen; listen at {mesh}"
            );
            return Err(TransportError::new(TransportErrorKind::BadUrl, detail));
        }
        let claim = Arc::new(Claim::new(&self.listening, mesh.to_string())?);
        self.meter
            .with(|ledger, _| ledger.limit(url.budget_bytes_per_h()));
        let (card, announces) = self
            .joined
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(url)
            .unzip();
        let (identity, card) = (self.identity.clone(), Some(card.unwrap_or_default()));
        let url = format!("{mesh}/{own}").parse()?;
        let links = MeshListener::holding(
            mesh.clone(),
            MeshService::NODE,
            identity,
            ANNOUNCE_EVERY,
            card,
            claim,
        )
        .await;
        Ok(Box::new(NodeListener {
            url,
            mesh,
            links,
            announces,
        }))
    }

    fn radio(&self) -> Option<&dyn RadioTransport> {
        Some(self)
    }
}

#[async_trait]
impl RadioTransport for ReticulumTransport {
    async fn hears(&self, url: &TransportUrl) {
        match self.parse(url) {
            Ok((mesh, Some(address))) => mesh.hears(MeshService::NODE, address).await,
            _ => std::future::pending().await,
        }
    }

    fn join(&self, url: &TransportUrl, card: Vec<u8>) -> mpsc::Receiver<Announce> {
        let (sender, announces) = mpsc::channel(QUEUE_ANNOUNCES_MAX);
        self.joined
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(url.clone(), (card, sender));
        announces
    }

    fn airtime(&self) -> Airtime {
        self.meter.with(Ledger::airtime)
    }
}

fn misspelt(url: &TransportUrl) -> TransportError {
    let detail = format!(
        "{url}: expected rns://HOST:PORT/ADDRESS. HOST:PORT is the TCPServerInterface of your own rnsd. ADDRESS is the \
         32 hex digits from the `ready` line of the listening node; omit it to listen"
    );
    TransportError::new(TransportErrorKind::BadUrl, detail)
}

struct NodeListener {
    url: TransportUrl,
    mesh: Mesh,
    links: MeshListener,
    /// The queue for received announces; `None` if the node has not joined a mesh.
    announces: Option<mpsc::Sender<Announce>>,
}

impl NodeListener {
    fn report(&self, heard: &Heard) {
        if let Some(announces) = &self.announces
            && let Ok(url) = format!("{}/{}", self.mesh, heard.address).parse()
        {
            let _ = announces.try_send(Announce {
                url,
                card: heard.card().to_vec(),
                is_first: heard.is_first(),
            });
        }
    }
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
        let link = loop {
            tokio::select! {
                link = self.links.accept() => break link,
                Some(heard) = self.links.heard() => self.report(&heard),
            }
        };
        let link = link.ok_or_else(|| {
            let detail = format!("{}: the listener has stopped", self.url);
            TransportError::new(TransportErrorKind::Closed, detail)
        })?;
        Ok(pump::channel(link, self.url.to_string(), &self.mesh.meter))
    }
}

/// The exclusive right to answer for this transport's address in one mesh. Two endpoints with one address would both
/// answer.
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
