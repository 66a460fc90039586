//! Identifiers of connections and peers.
//!
//! If the key alone identified a peer, `watch` in one terminal would disconnect `set` in another. If the name alone
//! did, or if a connection took over before its proof, any process could close any link.

use core::fmt;

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;

/// Identifies a connection. The driver chooses the number and never reuses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(u64);

impl LinkId {
    /// Creates the id with this number.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// The number.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for LinkId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "link {}", self.0)
    }
}

/// The process at the other end of a link: its proven key and its name.
///
/// Several processes may share a key, for example the commands of one user. Such processes have different names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Peer {
    /// The key.
    pub key: PublicKey,
    /// The name.
    pub name: NodeName,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.key)
    }
}
