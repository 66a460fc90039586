//! The mirror state that log records and checkpoints store in addition to the tree.

use dhlrs_wire::Revision;
use serde::{Deserialize, Serialize};

/// A [`Mirroring`](crate::Mirroring) as the log keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MirrorOptions {
    /// The address of the source's store, followed by the fallback addresses.
    pub(crate) addresses: Vec<String>,
    pub(crate) path: String,
    /// The pause in ms between an answer and the next poll.
    pub(crate) every_ms: u64,
}

/// Identifies the source state that a mirror's tree matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mirrored {
    pub(crate) revision: Revision,
    /// Wall-clock time in ms of the source's answer.
    pub(crate) wall_ms: u64,
}
