//! The mirror state that log records and checkpoints store in addition to the tree.

use dhlrs_wire::Revision;
use serde::{Deserialize, Serialize};

/// A `Mirroring` as the log keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MirrorOptions {
    /// The address of the source's store, followed by the fallback addresses.
    pub addresses: Vec<String>,
    pub path: String,
    /// The pause in ms between an answer and the next poll.
    pub every_ms: u64,
}

/// Identifies the source state that a mirror's tree matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirrored {
    pub revision: Revision,
    /// Wall-clock time in ms of the source's answer.
    pub wall_ms: u64,
}
