//! The control log of a store with a root: what it says, and asking its keeper to decide.

use dhlrs_codec::bounded_vec;
use dhlrs_feed::{Capability, CloseReason, EventId, FeedId};
use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

/// Feeds on one page.
pub const CONTROL_ROWS_MAX: usize = 1_024;

/// A request about a store with a root. All variants but the first go to the process that has the root key, and are
/// idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlRequest {
    /// Reads the control log, as far as the asked replica has it.
    Show {
        /// The feed of the last row of the page before.
        after: Option<FeedId>,
    },
    /// Lets an author write this, and nothing else.
    Grant {
        /// The author: the key of its process.
        author: PublicKey,
        /// The writes that the author is allowed.
        capability: Capability,
    },
    /// Lets an author write no more, for good.
    Revoke {
        /// The author.
        author: PublicKey,
    },
    /// Ends the feed of an author that compaction waits for. It gets another one when it is back.
    Evict {
        /// The author.
        author: PublicKey,
    },
    /// Says that this is the last record that was written with the root key: here it goes on.
    Adopt {
        /// The record's number.
        number: u64,
        /// Its id.
        id: EventId,
    },
}

/// How a replica stands to the control log of its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlStanding {
    /// The root key.
    pub root: PublicKey,
    /// The number of the newest record that it has.
    pub number: u64,
    /// The newest record that it has reduced.
    pub reduced: u64,
    /// The newest Mark, where history is compacted; 0 if there is none.
    pub mark: u64,
    /// Whether it may write.
    pub author: AuthorStanding,
}

/// Whether a process may write to a store with a root.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthorStanding {
    /// It may.
    Granted,
    /// Its feed has ended, and it has asked the root for another one.
    Waits,
    /// It was never granted anything.
    NotGranted,
    /// It may not, for good.
    Revoked,
}

impl AuthorStanding {
    /// The standing's name, as programs see it in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Granted => "granted",
            Self::Waits => "waits",
            Self::NotGranted => "not_granted",
            Self::Revoked => "revoked",
        }
    }
}

/// The state of the control log, and a page of its feeds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlStatus {
    /// How the asked replica stands to it.
    pub standing: ControlStanding,
    /// The id of the newest record.
    pub head: EventId,
    /// The root's clock when it wrote that one, in milliseconds since 1970.
    pub wall_ms: u64,
    /// The asked process has the root key.
    pub is_keeper: bool,
    /// It may write the next record.
    pub may_write: bool,
    /// Where the log parts, if the root key was used in two places.
    pub forked_at: Option<u64>,
    /// Authors that have asked for another feed and wait for the root.
    pub asks: u64,
    /// Feeds in the order of their names, at most [`CONTROL_ROWS_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, CONTROL_ROWS_MAX>")]
    pub rows: Vec<ControlRow>,
    /// Where to go on: the feed of the last row, while there are more.
    pub next: Option<FeedId>,
}

/// One feed as the control log has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlRow {
    /// Whose it is; its epoch is the number of the record that opened it.
    pub feed: FeedId,
    /// The writes that the feed is allowed.
    pub capability: Capability,
    /// How many bytes it may still grow by; `None`: any number.
    pub bytes_left: Option<u64>,
    /// How far the newest Mark that lists it does.
    pub marked: u64,
    /// The next Mark waits for its author.
    pub is_awaited: bool,
    /// Its last event and why it ended, if it did.
    pub close: Option<(u64, CloseReason)>,
}
