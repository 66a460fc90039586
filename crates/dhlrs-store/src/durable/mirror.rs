//! The state of a mirror that records and checkpoints hold beside its tree.

use dhlrs_wire::Revision;
use serde::{Deserialize, Serialize};

/// A [`Mirroring`](crate::Mirroring) as the log keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MirrorOptions {
    /// The address of the original's store, then the others that may answer for it.
    pub(crate) addresses: Vec<String>,
    pub(crate) path: String,
    /// The pause in ms between an answer and the next question.
    pub(crate) every_ms: u64,
}

/// The state of the original that the tree of a mirror equals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mirrored {
    pub(crate) revision: Revision,
    /// Wall-clock time in ms of the answer.
    pub(crate) wall_ms: u64,
}
