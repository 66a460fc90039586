//! The data by which a node announces itself to its mesh. Any participant can read or forge it; the handshake proves the key.

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;

/// The first bytes of the hash of a name.
pub(super) type Tag = [u8; 6];

/// Encoded as its fields in this order. Trailing bytes are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Card {
    pub(super) mesh: Tag,
    pub(super) node: Tag,
    pub(super) key: PublicKey,
}

impl Card {
    pub(super) fn new(mesh: &str, node: &NodeName, key: PublicKey) -> Self {
        Self {
            mesh: tag(mesh.as_bytes()),
            node: node_tag(node),
            key,
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        [&self.mesh[..], &self.node, self.key.as_bytes()].concat()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let (&mesh, rest) = bytes.split_first_chunk()?;
        let (&node, rest) = rest.split_first_chunk()?;
        Some(Self {
            mesh,
            node,
            key: PublicKey::from_bytes(*rest.first_chunk()?),
        })
    }
}

pub(super) fn node_tag(node: &NodeName) -> Tag {
    tag(node.as_str().as_bytes())
}

pub(super) fn tag(bytes: &[u8]) -> Tag {
    blake3::derive_key("dhlrs mesh tag 1", bytes)
        .first_chunk()
        .copied()
        .unwrap_or_default()
}
