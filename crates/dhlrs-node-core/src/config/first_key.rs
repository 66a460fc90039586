//! The public key with which the replicas of a data directory have begun. A log stores the node's own events without their
//! key, so a backup that lacks the file `identity` names it in the file `first-key`.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use dhlrs_identity::{Domain, Ed25519Verifier, PublicKey, Signature, Signer};
use dhlrs_storage::file_names::{FIRST_KEY, IDENTITY};
use dhlrs_store::Keys;

use crate::config::identity::Identity;
use crate::error::{NodeError, NodeErrorKind};

/// Returns the key in the file `first-key`, else `own`, else the key of the file `identity`. Blocks.
pub fn first_key(dir: &Path, own: Option<PublicKey>) -> Result<Option<PublicKey>, NodeError> {
    if let Some(key) = key_in(&dir.join(FIRST_KEY))?.or(own) {
        return Ok(Some(key));
    }
    let seed = key_in(&dir.join(IDENTITY))?;
    Ok(seed.map(|seed| Identity::from_seed(*seed.as_bytes()).key()))
}

/// Returns keys that can read the replicas of a data directory, but not write to them. `None`: the directory names no key.
///
/// # Errors
///
/// [`Identity`](NodeErrorKind::Identity) if a file with a key cannot be read.
#[doc(hidden)]
pub fn reading_keys(dir: &Path) -> Result<Option<Keys>, NodeError> {
    Ok(first_key(dir, None)?.map(|key| Keys {
        signer: Arc::new(PublicOnly(key)),
        verifier: Arc::new(Ed25519Verifier),
    }))
}

/// Reads a file of 64 hex digits. `None`: the file is missing.
pub(crate) fn key_in(path: &Path) -> Result<Option<PublicKey>, NodeError> {
    let key = fs::read_to_string(path).and_then(|text| {
        let invalid = |_| io::Error::other("expected 64 lowercase hex digits");
        text.trim().parse().map_err(invalid)
    });
    match key {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        key => key.map(Some).map_err(|error| {
            let message = format!("cannot read {}: {error}", path.display());
            NodeError::caused_by(NodeErrorKind::Identity, message, error)
        }),
    }
}

/// A replay signs nothing, so this signer has no valid signatures.
struct PublicOnly(PublicKey);

impl Signer for PublicOnly {
    fn public_key(&self) -> PublicKey {
        self.0
    }

    fn sign(&self, _: &Domain, _: &[u8]) -> Signature {
        Signature::from_bytes([0; 64])
    }
}
