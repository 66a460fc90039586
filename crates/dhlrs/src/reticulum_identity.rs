//! The radio transport of an identity.

use dhlrs_node::Identity;
use dhlrs_transport_reticulum::ReticulumTransport;

/// Adds [`reticulum`](Self::reticulum) to [`Identity`]. The [prelude](crate::prelude) includes this trait.
pub trait ReticulumIdentity {
    /// Returns the `rns://` transport for a node with this identity. The transport's address stays the same as long as
    /// the key does.
    #[must_use]
    fn reticulum(&self) -> ReticulumTransport;
}

impl ReticulumIdentity for Identity {
    fn reticulum(&self) -> ReticulumTransport {
        ReticulumTransport::new(&self.secret_bytes())
    }
}
