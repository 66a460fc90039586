//! Request sessions, as records and checkpoints hold them.

use std::collections::VecDeque;

use dhlrs_path::NodeName;
use dhlrs_wire::Revision;
use serde::{Deserialize, Serialize};

/// The name of a session: 16 random bytes, chosen by the store.
pub(crate) type SessionId = [u8; 16];

/// The process that opened a session. No other process may use the session, and the limits count sessions by opener.
///
/// The name of a session is no secret, because watchers see it with each change. So a request must come from the source that
/// opened the session. The neighbour that passes the request on vouches for the source, as it does for every request. That
/// neighbour may be another one than at the opening.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Opener {
    /// The name of the process that opened the session.
    pub(crate) source: String,
    /// The key of the neighbour that vouched for the source. `None`: the request came from within the process.
    pub(crate) neighbour: Option<[u8; 32]>,
}

impl Opener {
    pub(crate) fn new(source: &NodeName, neighbour: Option<[u8; 32]>) -> Self {
        Self {
            source: source.to_string(),
            neighbour,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Session {
    pub(crate) opener: Opener,
    pub(crate) last_counter: u64,
    /// The tickets and encoded answers of the last counters up to `last_counter`, without a gap. A checkpoint has 0 for each
    /// ticket, because everything that it holds is durable.
    pub(crate) answers: VecDeque<(u64, Vec<u8>)>,
    /// The value of `Sessions::uses` when the session was last used: the smallest one is the longest idle.
    pub(crate) used: u64,
}

/// A write that was applied under a key of its caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyedWrite {
    pub(crate) key: [u8; 16],
    pub(crate) request: [u8; 16],
    pub(crate) wall_ms: u64,
    pub(crate) revision: Revision,
    pub(crate) receipt: Box<str>,
}

/// One session in a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SessionImage {
    pub(crate) id: SessionId,
    pub(crate) session: Session,
}
