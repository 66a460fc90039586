//! The Reticulum stack. Only this module uses `personal-rns`.

mod endpoint;
mod header;
mod identity;
mod interfaces;
mod keepalives;
mod link;
mod metered;
mod switch;

pub(crate) use endpoint::{Endpoint, EndpointEvent, LinkOpener};
pub use identity::{MeshIdentity, MeshKey, MeshService};
pub use link::{MeshLink, MeshSender, PACKET_BYTES_MAX, RESOURCE_BYTES_MAX};
