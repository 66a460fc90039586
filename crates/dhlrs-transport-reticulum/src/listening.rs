//! An address that takes links, whichever `rnsd` comes and goes.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_transport::{Backoff, TransportError, TransportErrorKind};
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::AbortHandle;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tracing::{debug, info, warn};

use crate::mesh::Access;
use crate::stack::Endpoint;
use crate::{Mesh, MeshAddress, MeshIdentity, MeshLink, MeshService};

/// Time in ms that `rnsd` gets to learn an announced address, before it is asked for the path.
const LEARN_MS: u64 = 2_000;

/// Number of unanswered requests for the own path that draw a warning. One is too few: `rnsd` drops an answer that waits when
/// other peers ask for the same path, as they do after its restart.
const ROUTING_REQUESTS_MAX: usize = 2;

/// Takes the links to one address. Dropping it ends the announces; its links live on.
///
/// While `rnsd` cannot be reached, at the start or later, it logs a warning and tries again.
#[derive(Debug)]
pub struct MeshListener {
    address: MeshAddress,
    links: Mutex<mpsc::Receiver<MeshLink>>,
    is_listening: watch::Receiver<bool>,
    task: AbortHandle,
}

/// The work of a listener.
struct Keeper {
    mesh: Mesh,
    service: MeshService,
    identity: MeshIdentity,
    announce_every: Duration,
    links: mpsc::Sender<MeshLink>,
    is_listening: watch::Sender<bool>,
    guard: Arc<dyn Send + Sync>,
}

impl MeshListener {
    /// Makes the first attempt to reach the mesh. The address is announced at each connection to `rnsd`, and then at each
    /// `announce_every`: the mesh finds no path to an address that has never announced.
    pub async fn open(
        mesh: Mesh,
        service: MeshService,
        identity: MeshIdentity,
        announce_every: Duration,
    ) -> Self {
        Self::holding(mesh, service, identity, announce_every, Arc::new(())).await
    }

    /// Like [`open`](Self::open). Each stack keeps `guard` until it has stopped.
    pub(crate) async fn holding(
        mesh: Mesh,
        service: MeshService,
        identity: MeshIdentity,
        announce_every: Duration,
        guard: Arc<dyn Send + Sync>,
    ) -> Self {
        let address = identity.address(service);
        let first = Endpoint::open(&mesh, service, &identity, Arc::clone(&guard)).await;
        let (to_accept, links) = mpsc::channel(1);
        let (state, is_listening) = watch::channel(first.is_ok());
        let keeper = Keeper {
            mesh,
            service,
            identity,
            announce_every: announce_every.max(Duration::from_secs(1)),
            links: to_accept,
            is_listening: state,
            guard,
        };
        Self {
            address,
            links: Mutex::new(links),
            is_listening,
            task: tokio::spawn(keeper.run(first)).abort_handle(),
        }
    }

    /// The address to which peers connect.
    #[must_use]
    pub fn address(&self) -> MeshAddress {
        self.address
    }

    /// Waits for the next link. Dropping the future loses none. `None`: the runtime is shutting down.
    pub async fn accept(&self) -> Option<MeshLink> {
        self.links.lock().await.recv().await
    }

    /// Waits until the state of the connection to `rnsd` differs from `is_listening`.
    pub async fn changed(&self, is_listening: bool) {
        let mut state = self.is_listening.clone();
        if state.wait_for(|now| *now != is_listening).await.is_err() {
            pending().await
        }
    }
}

impl Drop for MeshListener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Keeper {
    /// Serves one endpoint after the other.
    async fn run(self, mut opened: Result<Endpoint, TransportError>) {
        let (mesh, address) = (&self.mesh, self.identity.address(self.service));
        let mut backoff = Backoff::new(u128::from_le_bytes(address.0) as u64);
        loop {
            let error = match opened {
                Ok(endpoint) => {
                    if backoff.failures() > 0 {
                        info!("listening at {mesh}/{address} again");
                    }
                    self.is_listening.send_replace(true);
                    if self.serve(endpoint).await {
                        backoff.reset();
                    }
                    let detail = format!("{mesh}: rnsd has closed the connection");
                    TransportError::new(TransportErrorKind::Unavailable, detail)
                }
                Err(error) => error,
            };
            self.is_listening.send_replace(false);
            match backoff.failures() {
                0 => warn!(%error, "not listening at {mesh}/{address}; trying again"),
                _ => debug!(%error, "not listening at {mesh}/{address}; trying again"),
            }
            sleep(backoff.after(error.kind())).await;
            opened =
                Endpoint::open(mesh, self.service, &self.identity, Arc::clone(&self.guard)).await;
        }
    }

    /// Announces and takes links until the endpoint ends. Returns whether it has lasted for longer than a moment.
    async fn serve(&self, mut endpoint: Endpoint) -> bool {
        let began = tokio::time::Instant::now();
        let mut announces = interval(self.announce_every);
        announces.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut check = pin!(async {
            self.check_routing().await;
            pending::<()>().await
        });
        loop {
            tokio::select! {
                _ = announces.tick() => endpoint.announce(),
                () = &mut check => {}
                link = endpoint.next_link() => match link {
                    Some(link) => drop(self.links.send(link).await),
                    None => return began.elapsed() >= Duration::from_millis(LEARN_MS),
                },
            }
        }
    }

    /// Warns if `rnsd` does not tell a second endpoint the path to this one. No peer would find it then. A transport node
    /// answers from its table, so the check costs no airtime.
    async fn check_routing(&self) {
        let (mesh, address) = (&self.mesh, self.identity.address(self.service));
        if !matches!(mesh.0, Access::Rnsd(_)) {
            return;
        }
        sleep(Duration::from_millis(LEARN_MS)).await;
        for _ in 0..ROUTING_REQUESTS_MAX {
            let Ok(identity) = MeshIdentity::random() else {
                return;
            };
            let Ok(other) = Endpoint::open(mesh, self.service, &identity, ()).await else {
                return;
            };
            if other.finds_path(address).await || other.has_ended() {
                return;
            }
        }
        warn!(
            "no peer can reach {mesh}/{address}: rnsd is no transport node, or this is not its port. Set \
             `enable_transport = Yes`, and `mode = gateway` for its TCPServerInterface"
        );
    }
}
