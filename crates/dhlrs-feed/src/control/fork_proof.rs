//! Proofs that the root key has signed two branches of the control log.

use dhlrs_identity::{PublicKey, Verifier};
use serde::{Deserialize, Serialize};

use crate::{ControlError, EventError, EventId, RecordClaim, StoreId};

/// The maximum size in bytes of an encoded [`ControlForkProof`].
pub const CONTROL_FORK_PROOF_BYTES_MAX: usize = 384;

/// Two contradictory claims signed by the root-key node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ControlForkProof {
    // Invariant: the claims contradict each other, and are sorted by record number, then by id.
    claims: [RecordClaim; 2],
}

impl ControlForkProof {
    /// Builds a proof from two claims; `None` if they do not contradict each other.
    #[must_use]
    pub fn new(store: &StoreId, one: RecordClaim, other: RecordClaim) -> Option<Self> {
        let place = |claim: &RecordClaim| -> (u64, EventId) { (claim.number, claim.id(store)) };
        let (low, high) = match place(&one) <= place(&other) {
            true => (one, other),
            false => (other, one),
        };
        let (low_id, high_id) = (low.id(store), high.id(store));
        let is_apart = match high.number - low.number {
            0 => low_id != high_id,
            1 => high.prev != low_id,
            _ => false,
        };
        is_apart.then_some(Self {
            claims: [low, high],
        })
    }

    /// Returns the sequence number at which the control log forks. This is the lower of the numbers in the two claims.
    #[must_use]
    pub const fn number(&self) -> u64 {
        let [one, _] = &self.claims;
        one.number
    }

    /// Returns the two claims, sorted by record number.
    #[must_use]
    pub const fn claims(&self) -> &[RecordClaim; 2] {
        &self.claims
    }

    /// Checks both signatures, and that the claims contradict each other.
    ///
    /// # Errors
    ///
    /// [`Malformed`](crate::ControlErrorKind::Malformed) when the claims do not contradict each other,
    /// [`BadSignature`](crate::ControlErrorKind::BadSignature) when the root-key node did not sign both.
    pub fn verify(
        &self,
        store: &StoreId,
        root: &PublicKey,
        verifier: &dyn Verifier,
    ) -> Result<(), ControlError> {
        let [one, other] = self.claims;
        if Self::new(store, one, other).as_ref() != Some(self) {
            return Err(ControlError::no_record());
        }
        (self.claims.iter()).try_for_each(|claim| claim.verify(store, root, verifier))
    }

    /// Encodes the proof.
    ///
    /// # Errors
    ///
    /// Never fails, because a proof always fits within the size limit.
    pub fn encode(&self) -> Result<Vec<u8>, EventError> {
        dhlrs_codec::encode(self, CONTROL_FORK_PROOF_BYTES_MAX).map_err(EventError::encode)
    }

    /// Decodes a proof without verifying it.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid proof.
    pub fn decode(bytes: &[u8]) -> Result<Self, EventError> {
        dhlrs_codec::decode(bytes, CONTROL_FORK_PROOF_BYTES_MAX).map_err(EventError::decode)
    }
}
