//! The offer to encrypt a connection, encoded at the start of a greeting's nonce. Releases without link encryption
//! treat the offer as random bytes.

use crate::Medium;

const OFFER: &[u8; 7] = b"dhlrs+s";

/// Writes the offer of a side whose channel has this medium.
pub(crate) fn mark(nonce: &mut [u8; 32], medium: Medium) {
    nonce[..OFFER.len()].copy_from_slice(OFFER);
    nonce[OFFER.len()] = u8::from(medium != Medium::Local);
}

/// Whether a connection is encrypted. `ours` is `None` if this side makes no offer.
pub(crate) fn seals(ours: Option<Medium>, their_nonce: &[u8; 32]) -> bool {
    match (ours, their_nonce.strip_prefix(OFFER)) {
        (Some(ours), Some([0, ..])) => ours != Medium::Local,
        (Some(_), Some([1, ..])) => true,
        _ => false,
    }
}
