//! The start of a greeting's nonce, which says whether the channel stays with one user of one machine.

use crate::Medium;

const LOCAL: &[u8; 8] = b"dhlrs+s\0";
const REMOTE: &[u8; 8] = b"dhlrs+s\x01";

pub(crate) fn mark(nonce: &mut [u8; 32], medium: Medium) {
    let mark = if medium == Medium::Local {
        LOCAL
    } else {
        REMOTE
    };
    nonce[..mark.len()].copy_from_slice(mark);
}

/// Whether a connection is encrypted: always, unless both sides report a local channel.
pub(crate) fn seals(ours: Medium, their_nonce: &[u8; 32]) -> bool {
    ours != Medium::Local || !their_nonce.starts_with(LOCAL)
}
