//! Passes the events of a stack to its links and its endpoint. It runs inside the stack, and must not block.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use personal_rns::engine::{EstablishLink, LinkEstablished, Settlement};
use personal_rns::prelude::*;
use personal_rns::routing::announce::AnnounceObservation;
use personal_rns::routing::delivery::Delivery;
use personal_rns::routing::links::LinkId;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tracing::warn;

use super::MeshService;
use super::link::Arrived;
use crate::{Heard, MeshAddress};

/// Maximum number of links of one endpoint. Further links are closed.
pub(super) const LINKS_MAX: usize = 64;

/// Maximum number of messages that wait for the reader of one link. Further messages are dropped, as a radio may drop
/// them.
const INBOX_MESSAGES_MAX: usize = 256;

/// Maximum total size in bytes of the messages that wait in one endpoint.
pub(super) const INBOX_BYTES_MAX: usize = 16 << 20;

/// A new link, with its inbox.
pub(super) type Established = (LinkEstablished, mpsc::Receiver<Arrived>);

pub(super) struct Switch {
    service: MeshService,
    accepted: mpsc::Sender<Established>,
    heard: mpsc::Sender<Heard>,
    /// The attempts to establish a link, each with its address.
    attempts: HashMap<CommandId, (MeshAddress, oneshot::Sender<Established>)>,
    links: HashMap<LinkId, Link>,
    /// One permit for each byte of [`INBOX_BYTES_MAX`].
    room: Arc<Semaphore>,
    /// Whether the link limit warning has been logged since a link was last accepted.
    has_warned: bool,
}

struct Link {
    inbox: mpsc::Sender<Arrived>,
    /// The peer's address. `None` if the peer opened the link, and has not identified itself.
    peer: Option<MeshAddress>,
}

pub(super) fn lock(switch: &Mutex<Switch>) -> MutexGuard<'_, Switch> {
    switch.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Switch {
    pub(super) fn new(
        service: MeshService,
        accepted: mpsc::Sender<Established>,
        heard: mpsc::Sender<Heard>,
    ) -> Self {
        Self {
            service,
            accepted,
            heard,
            attempts: HashMap::new(),
            links: HashMap::new(),
            room: Arc::new(Semaphore::new(INBOX_BYTES_MAX)),
            has_warned: false,
        }
    }

    /// Starts establishing a link. The link's inbox is created before the stack processes the link's first packet.
    pub(super) fn establish(
        &mut self,
        handle: &PrnsNodeHandle,
        address: MeshAddress,
    ) -> oneshot::Receiver<Established> {
        let (sender, established) = oneshot::channel();
        let destination = DestinationHash::new(address.0);
        if let Some(command) =
            handle.issue(PrnsCommand::EstablishLink(EstablishLink { destination }))
        {
            self.attempts.insert(command, (address, sender));
        }
        established
    }

    pub(super) fn is_linked(&self, address: MeshAddress) -> bool {
        self.links
            .values()
            .any(|link| link.peer == Some(address) && !link.inbox.is_closed())
    }

    pub(super) fn take(&mut self, handle: &PrnsNodeHandle, event: PrnsEvent<'_>) {
        match event {
            PrnsEvent::Message(Message::Delivered(Delivery::Link(packet))) => {
                self.deliver(packet.link_id, packet.plaintext)
            }
            PrnsEvent::Message(Message::Resource { link_id, data, .. }) => {
                self.deliver(link_id, data)
            }
            PrnsEvent::Diagnostic(Diagnostic::LinkEstablished(link)) => {
                let opened = self.open(link, None);
                if opened.is_none_or(|opened| self.accepted.try_send(opened).is_err()) {
                    handle.close_link(link.link_id);
                }
            }
            PrnsEvent::Diagnostic(Diagnostic::CommandSettled {
                id,
                settlement: Settlement::EstablishLink(outcome),
            }) => {
                if let (Some((address, caller)), Ok(link)) = (self.attempts.remove(&id), outcome)
                    && self
                        .open(link, Some(address))
                        .is_none_or(|opened| caller.send(opened).is_err())
                {
                    handle.close_link(link.link_id);
                }
            }
            PrnsEvent::Diagnostic(Diagnostic::PeerIdentified { link_id, identity }) => {
                let address = self.service.address_of(&identity);
                self.links
                    .entry(link_id)
                    .and_modify(|link| link.peer = Some(address));
                let _ = self.heard.try_send(Heard {
                    address,
                    data: Vec::new(),
                });
            }
            PrnsEvent::Diagnostic(Diagnostic::LinkClosed { link_id, .. }) => {
                drop(self.links.remove(&link_id))
            }
            _ => {}
        }
    }

    pub(super) fn hear(&mut self, announce: &AnnounceObservation<'_>) {
        let address = MeshAddress(*announce.destination.as_bytes());
        // `rnsd` answers path requests from its routing table, so a path response does not prove that the peer is
        // alive.
        if announce.is_path_response
            || address != self.service.address_of(&announce.announced_identity)
        {
            return;
        }
        let heard = Heard {
            address,
            data: announce.app_data.to_vec(),
        };
        if heard.is_first() {
            self.links.retain(|_, link| link.peer != Some(address));
        }
        let _ = self.heard.try_send(heard);
    }

    /// Registers a link. Returns `None` if the link limit has been reached.
    fn open(&mut self, link: LinkEstablished, peer: Option<MeshAddress>) -> Option<Established> {
        // The stack does not report the links that this side closes.
        self.links.retain(|_, link| !link.inbox.is_closed());
        let is_full = self.links.len() >= LINKS_MAX;
        if is_full && !self.has_warned {
            warn!("the Reticulum listener has {LINKS_MAX} links, and closes further ones");
        }
        self.has_warned = is_full;
        (!is_full).then(|| {
            let (inbox, arrived) = mpsc::channel(INBOX_MESSAGES_MAX);
            self.links.insert(link.link_id, Link { inbox, peer });
            (link, arrived)
        })
    }

    fn deliver(&self, link: LinkId, message: &[u8]) {
        let bytes = u32::try_from(message.len()).unwrap_or(u32::MAX);
        if let Some(link) = self.links.get(&link)
            && let Ok(permit) = Arc::clone(&self.room).try_acquire_many_owned(bytes)
        {
            let _ = link.inbox.try_send((message.to_vec(), permit));
        }
    }
}
