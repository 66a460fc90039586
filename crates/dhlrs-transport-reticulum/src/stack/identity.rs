//! Identities, their keys, and the services that they offer.

use std::fmt;

use dhlrs_transport::{TransportError, TransportErrorKind};
use personal_rns::crypto::Ed25519Signature;
use personal_rns::identity::{
    IdentityHash, PrivateIdentityMaterial, PublicIdentityMaterial, Zeroizing,
};
use personal_rns::routing::announce::derive_single_destination_hash;

use crate::MeshAddress;

/// The name under which a protocol is reached, such as `dhlrs.node`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MeshService {
    pub(crate) app: &'static str,
    pub(crate) aspects: &'static [&'static str],
    pub(crate) takes_resources: bool,
}

impl MeshService {
    /// The service of dhlrs nodes. Its links carry only packets.
    pub const NODE: Self = Self {
        app: "dhlrs",
        aspects: &["node"],
        takes_resources: false,
    };

    /// The service of meshlogd. Its links also carry resources.
    pub const MESHLOG: Self = Self {
        app: "meshlog",
        aspects: &["sync"],
        takes_resources: true,
    };

    pub(super) fn address_of(self, identity: &IdentityHash) -> MeshAddress {
        let destination = derive_single_destination_hash(identity, self.app, self.aspects);
        // This cannot fail, because the service names are valid constants.
        MeshAddress(destination.map_or([0; 16], |destination| *destination.as_bytes()))
    }
}

/// A Reticulum identity with its secret keys.
#[derive(Clone)]
pub struct MeshIdentity(pub(super) Zeroizing<[u8; 64]>);

impl MeshIdentity {
    /// Derives an identity from 32 secret bytes. The identity reveals nothing about other keys derived from the same
    /// secret.
    #[must_use]
    pub fn derived(secret: &[u8; 32]) -> Self {
        let mut bytes = Zeroizing::new([0; 64]);
        let mut hasher = blake3::Hasher::new_derive_key("dhlrs reticulum identity");
        hasher.update(secret).finalize_xof().fill(&mut *bytes);
        Self(bytes)
    }

    pub(crate) fn random() -> Result<Self, TransportError> {
        let mut bytes = Zeroizing::new([0; 64]);
        getrandom::fill(&mut *bytes).map_err(|cause| {
            let detail = format!("cannot get random bytes from the system: {cause}");
            TransportError::new(TransportErrorKind::Unavailable, detail)
        })?;
        Ok(Self(bytes))
    }

    /// The identity hash.
    #[must_use]
    pub fn hash(&self) -> [u8; 16] {
        *self.material().identity_hash().as_bytes()
    }

    /// The address at which this identity offers a service.
    #[must_use]
    pub fn address(&self, service: MeshService) -> MeshAddress {
        service.address_of(&self.material().identity_hash())
    }

    /// The public keys.
    #[must_use]
    pub fn key(&self) -> MeshKey {
        MeshKey(self.material().public())
    }

    /// Returns the Ed25519 signature of a message.
    #[must_use]
    pub fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.material().sign(message).0
    }

    fn material(&self) -> PrivateIdentityMaterial {
        PrivateIdentityMaterial::from_bytes(*self.0)
    }
}

impl fmt::Debug for MeshIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MeshIdentity({:032x})", u128::from_be_bytes(self.hash()))
    }
}

/// The public keys of an identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MeshKey(pub(super) PublicIdentityMaterial);

impl MeshKey {
    /// Whether the identity has signed this message.
    #[must_use]
    pub fn has_signed(&self, message: &[u8], signature: &[u8; 64]) -> bool {
        let signature = Ed25519Signature(*signature);
        self.0.verify(message, &signature).is_ok()
    }
}
