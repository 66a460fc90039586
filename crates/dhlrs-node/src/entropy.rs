//! Random bytes from the operating system.

use crate::error::{NodeError, NodeErrorKind};

pub(crate) fn random_bytes() -> Result<[u8; 32], NodeError> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|error| {
        let what = "cannot get random bytes from the operating system";
        NodeError::caused_by(NodeErrorKind::Entropy, what, error)
    })?;
    Ok(bytes)
}

pub(crate) fn random_seed() -> Result<u64, NodeError> {
    Ok(u64::from_le_bytes(
        *random_bytes()?.first_chunk().unwrap_or(&[0; 8]),
    ))
}
