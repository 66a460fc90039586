//! One Reticulum stack with one interface.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_transport::{TransportError, TransportErrorKind};
use personal_rns::engine::{EstablishLink, LinkEstablished, Settlement};
use personal_rns::prelude::*;
use personal_rns::routing::delivery::Delivery;
use personal_rns::routing::links::LinkId;
use personal_rns::runtime::CryptoPoolConfig;
use tokio::runtime::Builder;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::sleep;
use tracing::warn;

use super::interfaces;
use super::link::Arrived;
use super::{MeshIdentity, MeshLink, MeshSender, MeshService, RESOURCE_BYTES_MAX};
use crate::mesh::Access;
use crate::{Mesh, MeshAddress};

/// Maximum number of links of one endpoint. It closes further ones.
const LINKS_MAX: usize = 64;

/// Maximum number of messages that wait for the reader of one link. Further ones are dropped, as a radio may drop them.
const INBOX_MESSAGES_MAX: usize = 256;

/// Maximum total size in bytes of the messages that wait in one endpoint.
const INBOX_BYTES_MAX: usize = 16 << 20;

/// Time in ms for which a stack runs after its last user, so that the packets that close its links leave.
const FLUSH_MS: u64 = 100;

/// Time in ms between two looks whether an address has announced.
const ANNOUNCED_POLL_MS: u64 = 3_000;

/// A new link, with its inbox. `None`: an attempt to establish one has failed.
type Established = Option<(LinkEstablished, mpsc::Receiver<Arrived>)>;

/// A running stack. It stops when this and all its links are dropped, or when its connection to `rnsd` ends.
pub(crate) struct Endpoint {
    handle: PrnsNodeHandle,
    service: MeshService,
    address: MeshAddress,
    established: mpsc::Receiver<Established>,
    life: Arc<oneshot::Sender<()>>,
}

impl Endpoint {
    /// Starts a stack, and waits until it can send. The stack keeps `guard` until it has stopped.
    pub(crate) async fn open(
        mesh: &Mesh,
        service: MeshService,
        identity: &MeshIdentity,
        guard: impl Send + 'static,
    ) -> Result<Self, TransportError> {
        let (opened, endpoint) = oneshot::channel();
        let (access, identity) = (mesh.0.clone(), identity.clone());
        // The future of the stack is not `Send`, so it is made where it runs.
        let start = async move || {
            run(access, service, identity, opened).await;
            drop(guard);
        };
        let failed = |why: &str| {
            TransportError::new(TransportErrorKind::Unavailable, format!("{mesh}: {why}"))
        };
        match &mesh.0 {
            Access::Radio(station) => {
                station
                    .host(Box::new(|| Box::pin(async { start().await })))
                    .await
            }
            Access::Rnsd(_) => {
                let thread = std::thread::Builder::new().name("dhlrs-reticulum".to_owned());
                let runs = move || match Builder::new_current_thread().enable_all().build() {
                    Ok(runtime) => runtime.block_on(start()),
                    Err(error) => warn!(%error, "the runtime for Reticulum cannot start"),
                };
                let spawned = thread.spawn(runs);
                spawned.map_err(|cause| failed(&format!("cannot start a thread: {cause}")))?;
            }
        }
        let stopped = |_| failed("the Reticulum stack has stopped");
        endpoint.await.map_err(stopped)?
    }

    /// Announces the endpoint's address, without data.
    pub(crate) fn announce(&self) {
        self.handle.issue(PrnsCommand::AnnounceNow(AnnounceNow {
            destination: DestinationHash::new(self.address.0),
            target: AnnounceTarget::AllInterfaces,
            app_data: AnnounceAppData::Registered,
        }));
    }

    /// Requests the path to an address. Without an answer, this takes 15 s.
    pub(crate) async fn finds_path(&self, address: MeshAddress) -> bool {
        let destination = DestinationHash::new(address.0);
        // If an announce has come just before the request, the stack ignores the answer as a repetition.
        let has_announced = async {
            while (self.handle.destination_identity_hash(destination).await).is_none() {
                sleep(Duration::from_millis(ANNOUNCED_POLL_MS)).await;
            }
        };
        tokio::select! {
            found = self.handle.request_path(destination) => found.is_ok(),
            () = has_announced => true,
        }
    }

    /// Establishes a link to an address whose path is known. `None`: there was no answer.
    pub(crate) async fn establish(&mut self, address: MeshAddress) -> Option<MeshLink> {
        let destination = DestinationHash::new(address.0);
        // With `issue`, the link gets its inbox before the stack takes its first packet.
        (self.handle).issue(PrnsCommand::EstablishLink(EstablishLink { destination }))?;
        let link = self.next_link().await?;
        let resources = resources(self.service);
        (self
            .handle
            .set_link_resource_strategy(link.sender.id, resources)
            .await)
            .ok();
        Some(link)
    }

    /// Waits for a new link. `None`: the stack has stopped, or `establish` has failed. Dropping the future loses no link.
    pub(crate) async fn next_link(&mut self) -> Option<MeshLink> {
        let (established, inbox) = self.established.recv().await??;
        Some(MeshLink {
            sender: MeshSender {
                handle: self.handle.clone(),
                id: established.link_id,
            },
            rtt_ms: established.rtt_millis,
            inbox,
            _life: Arc::clone(&self.life),
        })
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.established.is_closed()
    }
}

async fn run(
    access: Access,
    service: MeshService,
    identity: MeshIdentity,
    opened: oneshot::Sender<Result<Endpoint, TransportError>>,
) {
    let (to_endpoint, established) = mpsc::channel(LINKS_MAX);
    let stack = PrnsNode::new_with_handle(|handle| {
        let mut switch = Switch {
            handle,
            established: to_endpoint,
            inboxes: HashMap::new(),
            room: Arc::new(Semaphore::new(INBOX_BYTES_MAX)),
            has_warned: false,
        };
        PrnsNodeRecipe {
            transport_identity: None,
            pre_configured_destinations: [destination(service, &identity)],
            app_state: (),
            storage: GrowableHeap,
            request_endpoints: request_endpoints![],
            on_event: move |event, _: &()| switch.take(event),
            interfaces: ManuallyAttached,
            persistence: NoPersistence,
        }
    });
    let stack = stack
        .with_crypto_pool(CryptoPoolConfig::Inline)
        .with_resource_memory_limits(ResourceMemoryLimits {
            incoming_bytes: INBOX_BYTES_MAX,
            ..ResourceMemoryLimits::default()
        });
    let handle = stack.handle();
    let lives = async {
        let lost = match interfaces::attach(&handle, &access).await {
            Ok(lost) => lost,
            Err(error) => return drop(opened.send(Err(error))),
        };
        let (life, unused) = oneshot::channel();
        let _ = opened.send(Ok(Endpoint {
            handle: handle.clone(),
            service,
            address: identity.address(service),
            established,
            life: Arc::new(life),
        }));
        tokio::select! {
            () = lost => {}
            _ = unused => sleep(Duration::from_millis(FLUSH_MS)).await,
        }
    };
    tokio::select! {
        () = lives => {}
        stopped = stack.run() => warn!("the Reticulum stack has stopped: {stopped:?}"),
    }
}

fn destination(service: MeshService, identity: &MeshIdentity) -> PreConfiguredDestination<'static> {
    PreConfiguredDestination::Single {
        resource_strategy: resources(service),
        maximum_request_bytes: Default::default(),
        app_name: service.app,
        aspects: service.aspects,
        identity: identity.0.clone(),
        announce_app_data: b"",
        // A proof would cost 115 bytes for each packet.
        proof: ProofStrategy::ProveNone,
        link_requests: LinkRequestPolicy::AcceptAll,
        ratchet: RatchetPolicy::NoRatchets,
        request_endpoints: ServeMyRequestEndpoints::No,
    }
}

fn resources(service: MeshService) -> ResourceStrategy {
    match service.takes_resources {
        true => ResourceStrategy::Accept {
            max_uncompressed_bytes: RESOURCE_BYTES_MAX as u64,
            accept_compressed: true,
        },
        false => ResourceStrategy::AcceptNone,
    }
}

/// Passes the events of the stack to its links. It runs inside the stack, and must not block.
struct Switch {
    handle: PrnsNodeHandle,
    established: mpsc::Sender<Established>,
    inboxes: HashMap<LinkId, mpsc::Sender<Arrived>>,
    /// One permit for each byte of [`INBOX_BYTES_MAX`].
    room: Arc<Semaphore>,
    /// Whether the limit of links was logged since the last link that had room.
    has_warned: bool,
}

impl Switch {
    fn take(&mut self, event: PrnsEvent<'_>) {
        match event {
            PrnsEvent::Message(Message::Delivered(Delivery::Link(packet))) => {
                self.deliver(packet.link_id, packet.plaintext);
            }
            PrnsEvent::Message(Message::Resource { link_id, data, .. }) => {
                self.deliver(link_id, data);
            }
            PrnsEvent::Diagnostic(Diagnostic::LinkEstablished(link)) => self.open(link),
            PrnsEvent::Diagnostic(Diagnostic::CommandSettled {
                settlement: Settlement::EstablishLink(outcome),
                ..
            }) => match outcome {
                Ok(link) => self.open(link),
                Err(_) => drop(self.established.try_send(None)),
            },
            PrnsEvent::Diagnostic(Diagnostic::LinkClosed { link_id, .. }) => {
                self.inboxes.remove(&link_id);
            }
            _ => {}
        }
    }

    fn open(&mut self, link: LinkEstablished) {
        // The stack does not report the links that this side closes.
        self.inboxes.retain(|_, inbox| !inbox.is_closed());
        let is_full = self.inboxes.len() >= LINKS_MAX;
        if is_full && !self.has_warned {
            warn!("the Reticulum listener has {LINKS_MAX} links, and closes further ones");
        }
        self.has_warned = is_full;
        let (sender, inbox) = mpsc::channel(INBOX_MESSAGES_MAX);
        if is_full || self.established.try_send(Some((link, inbox))).is_err() {
            self.handle.close_link(link.link_id);
            return;
        }
        self.inboxes.insert(link.link_id, sender);
    }

    fn deliver(&self, link: LinkId, message: &[u8]) {
        let bytes = u32::try_from(message.len()).unwrap_or(u32::MAX);
        if let Some(inbox) = self.inboxes.get(&link)
            && let Ok(permit) = Arc::clone(&self.room).try_acquire_many_owned(bytes)
        {
            let _ = inbox.try_send((message.to_vec(), permit));
        }
    }
}
