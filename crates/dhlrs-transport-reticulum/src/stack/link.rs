//! One Reticulum link.

use std::fmt;
use std::sync::Arc;

use personal_rns::engine::{SendToLink, SendToLinkPayload};
use personal_rns::identity::IdentityHash;
use personal_rns::node_introspection::DestinationIdentityQuery;
use personal_rns::routing::links::LinkId;
use personal_rns::{PrnsCommand, PrnsNodeHandle};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use super::MeshKey;
use super::keepalives::KeptAlive;

/// Maximum size in bytes of a message that travels as one packet.
pub const PACKET_BYTES_MAX: usize = 431;

/// Maximum size in bytes of a message that travels as a resource.
pub const RESOURCE_BYTES_MAX: usize = 1 << 20;

/// A received message, and the permit that accounts for its memory.
pub(super) type Arrived = (Vec<u8>, OwnedSemaphorePermit);

/// An encrypted Reticulum link. It may lose messages, and notices a lost peer. The link is closed on drop.
pub struct MeshLink {
    pub(super) sender: MeshSender,
    pub(super) rtt_ms: u64,
    pub(super) inbox: mpsc::Receiver<Arrived>,
    /// Keeps the endpoint running.
    pub(super) _life: Arc<oneshot::Sender<()>>,
    pub(super) _kept_alive: KeptAlive,
}

/// Sends over a [`MeshLink`], while the link is open.
#[derive(Clone)]
pub struct MeshSender {
    pub(super) handle: PrnsNodeHandle,
    pub(super) id: LinkId,
}

impl MeshLink {
    /// Waits for the next packet or resource. `None`: the link has ended. Dropping the future loses no message.
    pub async fn recv(&mut self) -> Option<Vec<u8>> {
        self.inbox.recv().await.map(|(bytes, _)| bytes)
    }

    /// The sending half.
    #[must_use]
    pub fn sender(&self) -> &MeshSender {
        &self.sender
    }

    /// Returns the keys of the identity with this hash. `None`: the endpoint has received no announce from that
    /// identity.
    pub async fn key_of(&self, hash: [u8; 16]) -> Option<MeshKey> {
        let query = DestinationIdentityQuery::Identity(IdentityHash::new(hash));
        let known = self.sender.handle.destination_identity(query).await?;
        Some(MeshKey(known.public))
    }

    /// The round trip in ms that was measured when the link was established.
    pub(crate) fn rtt_ms(&self) -> u64 {
        self.rtt_ms
    }
}

impl MeshSender {
    /// Sends a message as one packet if it fits, and as a resource otherwise. A packet may be lost. `false`: the peer has
    /// not confirmed the resource.
    pub async fn send(&self, message: &[u8]) -> bool {
        if self.send_packet(message) {
            return true;
        }
        let bytes = message.len() as u64;
        (self.handle.send_resource(self.id, bytes, message).await).is_ok()
    }

    /// Sends a message as one packet. Returns `false` if the message does not fit.
    pub(crate) fn send_packet(&self, message: &[u8]) -> bool {
        let payload = SendToLinkPayload::from_slice(message).ok();
        let Some(payload) = payload.filter(|_| message.len() <= PACKET_BYTES_MAX) else {
            return false;
        };
        // `send_link_packet` would wait for a proof, which our destinations do not send.
        let link_id = self.id;
        let send = SendToLink { link_id, payload };
        self.handle.issue(PrnsCommand::SendToLink(send));
        true
    }
}

impl Drop for MeshLink {
    fn drop(&mut self) {
        self.sender.handle.close_link(self.sender.id);
    }
}

impl fmt::Debug for MeshLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MeshLink").field(&self.sender.id).finish()
    }
}

impl fmt::Debug for MeshSender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MeshSender").field(&self.id).finish()
    }
}
