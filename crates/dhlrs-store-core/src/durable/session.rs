//! Request sessions, as stored in log records and checkpoints.

use std::collections::VecDeque;

use dhlrs_path::NodeName;
use dhlrs_wire::{KeySeries, Revision};
use serde::{Deserialize, Serialize};

/// The id of a session: 16 random bytes, chosen by the store.
pub type SessionId = [u8; 16];

/// The process that opened a session. No other process may use the session, and the limits count sessions by opener.
///
/// A session id is not secret, because watchers see it with each change. A request must therefore come from the source
/// that opened the session. The neighbour that relays the request vouches for the source, as for every request. This
/// neighbour may differ from the neighbour that relayed the opening request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opener {
    /// The name of the process that opened the session.
    pub source: String,
    /// The key of the neighbour that vouched for the source. `None`: the request came from within the process.
    pub neighbour: Option<[u8; 32]>,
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
pub struct Session {
    pub(crate) opener: Opener,
    pub(crate) last_counter: u64,
    /// The commit group number and encoded answer for each recent counter, consecutive up to `last_counter`. A
    /// checkpoint stores 0 as the commit group number, because all its content is durable. An empty answer is forgotten.
    pub answers: VecDeque<(u64, Vec<u8>)>,
    /// The value of `Sessions::uses` when the session was last used. The session with the smallest value has been idle
    /// longest.
    pub used: u64,
}

/// A write that was applied with a caller-supplied idempotency key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyedWrite {
    pub key: [u8; 16],
    pub request: [u8; 16],
    pub wall_ms: u64,
    pub revision: Revision,
    pub(crate) receipt: Box<str>,
}

/// An entry of the table of idempotency keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredKey {
    pub write: KeyedWrite,
    /// `None`: the key belongs to no series.
    pub(crate) series: Option<KeySeries>,
}

impl From<KeyedWrite> for StoredKey {
    fn from(write: KeyedWrite) -> Self {
        Self {
            write,
            series: None,
        }
    }
}

/// One session in a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionImage {
    pub id: SessionId,
    pub session: Session,
}
