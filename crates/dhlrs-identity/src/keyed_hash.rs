//! Signatures for simulations.

use core::fmt;

use crate::{Domain, PublicKey, Signature, Signer, Verifier, VerifyError, VerifyErrorKind};

/// A cheap substitute for a real signer, to save CPU time in simulations.
///
/// All signers and verifiers of a realm share one secret, so any holder of the secret can forge signatures.
#[derive(Clone)]
pub struct KeyedHashSigner {
    realm: [u8; 32],
    key: PublicKey,
}

impl KeyedHashSigner {
    /// Returns the signer of `key` in the realm.
    #[must_use]
    pub const fn new(realm: [u8; 32], key: PublicKey) -> Self {
        Self { realm, key }
    }
}

impl Signer for KeyedHashSigner {
    fn public_key(&self) -> PublicKey {
        self.key
    }

    fn sign(&self, domain: &Domain, message: &[u8]) -> Signature {
        keyed_hash(&self.realm, &self.key, domain, message)
    }
}

impl fmt::Debug for KeyedHashSigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyedHashSigner({})", self.key)
    }
}

/// Verifies the signatures of the [`KeyedHashSigner`]s in its realm.
#[derive(Clone)]
pub struct KeyedHashVerifier {
    realm: [u8; 32],
}

impl KeyedHashVerifier {
    /// Returns the verifier of a realm.
    #[must_use]
    pub const fn new(realm: [u8; 32]) -> Self {
        Self { realm }
    }
}

impl Verifier for KeyedHashVerifier {
    fn verify(
        &self,
        key: &PublicKey,
        domain: &Domain,
        message: &[u8],
        signature: &Signature,
    ) -> Result<(), VerifyError> {
        if keyed_hash(&self.realm, key, domain, message) == *signature {
            return Ok(());
        }
        Err(VerifyError::new(VerifyErrorKind::BadSignature, *key))
    }
}

impl fmt::Debug for KeyedHashVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyedHashVerifier")
    }
}

fn keyed_hash(realm: &[u8; 32], key: &PublicKey, domain: &Domain, message: &[u8]) -> Signature {
    let mut bytes = [0; 64];
    blake3::Hasher::new_keyed(realm)
        .update(key.as_bytes())
        .update(&domain.separate(message))
        .finalize_xof()
        .fill(&mut bytes);
    Signature::from_bytes(bytes)
}
