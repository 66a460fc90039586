//! The protocol version. A greeting states it in the last 8 bytes of its incarnation.
//!
//! All releases share one layout of the greeting. So two nodes of different versions learn each other's names, and can say
//! which of them needs the upgrade.

use dhlrs_path::NodeName;

/// The version of the frames and of all messages in them. Nodes of different versions refuse each other.
pub const VERSION: u16 = 8;

const MARK: &[u8; 6] = b"dhlrs+";

/// The version of a greeting without the mark.
const UNMARKED: u16 = 1;

pub(crate) fn mark(incarnation: &mut [u8; 16]) {
    incarnation[8..14].copy_from_slice(MARK);
    incarnation[14..].copy_from_slice(&VERSION.to_le_bytes());
}

/// Returns the message for both ends if the peer has another version.
pub(crate) fn mismatch(own: &NodeName, peer: &NodeName, incarnation: &[u8; 16]) -> Option<String> {
    let theirs = match incarnation[8..].strip_prefix(MARK) {
        Some(&[low, high]) => u16::from_le_bytes([low, high]),
        _ => UNMARKED,
    };
    let (older, newer) = if theirs < VERSION {
        (peer, own)
    } else {
        (own, peer)
    };
    (theirs != VERSION).then(|| {
        format!(
            "upgrade node `{older}`; its data is kept. It has protocol version {}, and `{newer}` links only with version {}",
            theirs.min(VERSION),
            theirs.max(VERSION)
        )
    })
}
