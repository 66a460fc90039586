//! The roster: the other replicas that a node knows, connected or not.

use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreName};
use serde::{Deserialize, Serialize};

use crate::text;

/// The maximum number of contacts that a node remembers across all its stores. Also the maximum number of rows in one
/// answer.
pub const ROSTER_ROWS_MAX: usize = 4_096;

/// The maximum number of keys in one [`Request::Names`](crate::Request::Names). Also the maximum number of node names that a
/// process remembers.
pub const NAMES_MAX: usize = 4_096;

/// The name under which a key last connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownName {
    /// The key.
    pub key: PublicKey,
    /// The name.
    #[serde(with = "text")]
    pub node: NodeName,
}

/// A replica at another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownReplica {
    #[serde(with = "text")]
    pub store: StoreName,
    pub key: PublicKey,
    pub is_connected: bool,
    /// The last contact with the replica. `None`: its key is known only as an author.
    pub contact: Option<LastContact>,
}

/// The state of a replica when it was last connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastContact {
    #[serde(with = "text")]
    pub node: NodeName,
    /// The time of the contact in ms since 1970, by the clock of the node that keeps the roster.
    pub wall_ms: u64,
    /// The protocol version of the replica's program. An older one than this node's is that of a contact before an upgrade.
    pub level: u16,
    pub state: ContactState,
}

/// The result of comparing two replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ContactState {
    /// The replicas have not compared their feeds yet. The comparison starts once their control logs are equal.
    Unknown,
    InSync,
    NotInSync,
    /// The replicas have different branches of the control log, and exchange nothing.
    CutOff,
    /// The replicas have compared their feeds, but the root key has revoked the remote replica, so its writes do not
    /// arrive.
    Revoked,
}

impl KnownReplica {
    #[must_use]
    pub fn state(&self) -> ContactState {
        self.contact
            .as_ref()
            .map_or(ContactState::Unknown, |contact| contact.state)
    }

    /// Whether the replica is connected, and has the same control records as the node that keeps the roster.
    #[must_use]
    pub fn is_heard(&self) -> bool {
        self.is_connected
            && matches!(
                self.state(),
                ContactState::InSync | ContactState::NotInSync | ContactState::Revoked
            )
    }
}

impl LastContact {
    /// Returns the replica's dhlrs version, as far as it can be inferred from the protocol version.
    #[must_use]
    pub fn version(&self) -> String {
        let release = match self.level {
            ..5 => "0.1.0",
            5 => "0.1.1",
            6 => "0.1.2",
            7 => "0.1.3",
            8 => "0.2",
            _ => "unknown",
        };
        format!("{release} (level {})", self.level)
    }
}

impl ContactState {
    pub const ALL: [Self; 5] = [
        Self::Unknown,
        Self::InSync,
        Self::NotInSync,
        Self::CutOff,
        Self::Revoked,
    ];

    /// The name in JSON and in the data directory.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::InSync => "in_sync",
            Self::NotInSync => "not_in_sync",
            Self::CutOff => "cut_off",
            Self::Revoked => "revoked",
        }
    }
}
