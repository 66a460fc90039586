//! The keys that a process expects to have at its later starts.

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

/// How long a process keeps its key. It tells each peer, which may then remember the key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyTenure {
    /// Each start generates a new key.
    Ephemeral,
    /// The key is stored.
    #[default]
    Lasting,
    /// The process is a member of a cluster that rotates its secret, so a later start may have this key instead.
    Rotating(PublicKey),
}
