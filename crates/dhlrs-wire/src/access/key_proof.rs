//! The proof with which a replica signs in.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use dhlrs_identity::{Domain, PublicKey, Signature, Signer, Verifier};

const SIGN_IN: Domain = Domain::new("dhlrs 1 sign-in");

/// A key, and its signature of a token. Without the signature, a user could take over or end the sign-in of another's key.
#[derive(Clone, Copy, Debug)]
pub struct KeyProof {
    key: PublicKey,
    signature: Signature,
}

impl KeyProof {
    pub fn new(signer: &dyn Signer, token: &[u8]) -> Self {
        Self {
            key: signer.public_key(),
            signature: signer.sign(&SIGN_IN, token),
        }
    }

    /// Returns the key. `None`: it has not signed this token.
    pub fn key(&self, verifier: &dyn Verifier, token: &[u8]) -> Option<PublicKey> {
        let verified = verifier.verify(&self.key, &SIGN_IN, token, &self.signature);
        verified.is_ok().then_some(self.key)
    }
}

impl fmt::Display for KeyProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let signature = URL_SAFE_NO_PAD.encode(self.signature.as_bytes());
        write!(f, "{}.{signature}", self.key)
    }
}

impl FromStr for KeyProof {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let proof = text.split_once('.').and_then(|(key, signature)| {
            let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
            Some(Self {
                key: key.parse().ok()?,
                signature: Signature::from_bytes(signature.try_into().ok()?),
            })
        });
        proof.ok_or("a proof must be a key, a dot and a signature")
    }
}
