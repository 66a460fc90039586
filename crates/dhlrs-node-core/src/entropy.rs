//! Random bytes from the operating system.

use crate::error::{NodeError, NodeErrorKind};

/// Returns bytes that are fit for a secret key.
pub fn random_bytes() -> Result<[u8; 32], NodeError> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|error| {
        let what = "cannot get random bytes from the operating system";
        NodeError::caused_by(NodeErrorKind::Entropy, what, error)
    })?;
    Ok(bytes)
}

/// Returns the seed for a random generator.
pub fn random_seed() -> Result<u64, NodeError> {
    Ok(u64::from_le_bytes(
        *random_bytes()?.first_chunk().unwrap_or(&[0; 8]),
    ))
}
