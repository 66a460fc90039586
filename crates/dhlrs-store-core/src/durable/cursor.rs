//! The logged progress of forwards and publications.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::durable::session::SessionId;

/// Identifies a forward in its store's log: a hash of the store's name, the pattern and the target. The cursor is
/// therefore found after a restart, even if the process was renamed.
pub type ForwardId = [u8; 16];

/// The session id that is logged when a forward abandons its session. No target knows this id.
pub const NO_SESSION: SessionId = [0; 16];

/// The cursors of all forwards and publications of a store.
#[derive(Clone, Debug, Default)]
pub struct Cursors {
    pub forwards: BTreeMap<ForwardId, ForwardCursor>,
    pub topics: BTreeMap<ForwardId, TopicCursor>,
}

/// The cursors after a commit group of a strong store.
#[derive(Debug, Default)]
pub struct ProposedCursors {
    pub forwards: BTreeMap<ForwardId, ForwardCursor>,
    /// `None`: the group does not change them.
    pub topics: Option<BTreeMap<ForwardId, TopicCursor>>,
}

/// The progress of a forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardCursor {
    /// The session at the target. `None`: the next message opens one.
    pub session: Option<SessionId>,
    /// The counter of the last message that was answered.
    pub counter: u64,
    /// The target has answered every message of this revision and of all earlier revisions.
    pub revision: u64,
    /// The number of answered messages in the next revision that produces any messages.
    pub sent_of_next: u64,
    /// A bitmap of later messages that were answered in an earlier session; the lowest bit is the next message. They
    /// have no counter in the current session, and are not resent.
    pub answered_ahead: u64,
    /// The number of messages and edits that the target has refused. They are not sent again.
    pub refused: u64,
    /// Whether the forward has stopped permanently, because more changes waited than the limit allows. The target has
    /// missed changes.
    pub stopped: bool,
    /// Set only in checkpoints: the last revision before the checkpoint that produced messages. May be 0 if the target
    /// has answered those messages.
    pub needs_older: u64,
}

impl ForwardCursor {
    pub fn new(revision: u64) -> Self {
        Self {
            session: None,
            counter: 0,
            revision,
            sent_of_next: 0,
            answered_ahead: 0,
            refused: 0,
            stopped: false,
            needs_older: 0,
        }
    }

    pub fn has_answered_ahead(&self, place: usize) -> bool {
        self.answered_ahead & bit(place) != 0
    }

    /// Returns the position that determines the next message and its counter.
    pub fn place(&self) -> (u64, u64, u64) {
        (self.revision, self.sent_of_next, self.counter)
    }
}

/// The progress of a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicCursor {
    /// The topic has received all records up to and including this revision.
    pub revision: u64,
    /// The number of records of the next revision that the topic has also received.
    pub records_of_next: u64,
    /// The position of the newest record that was seen in the topic, in the topic's own notation. `None`: the topic was
    /// never compared with the tree.
    pub position: Option<String>,
    /// Whether the topic may differ from the tree. If so, the topic must be compared with the tree.
    pub differs: bool,
}

impl TopicCursor {
    pub fn go_to(&mut self, revision: u64) {
        if revision > self.revision {
            self.revision = revision;
            self.records_of_next = 0;
        }
    }
}

/// Returns the bit for the message at this index. 0: the message is beyond the first 64.
pub fn bit(place: usize) -> u64 {
    u32::try_from(place)
        .ok()
        .and_then(|place| 1_u64.checked_shl(place))
        .unwrap_or(0)
}
