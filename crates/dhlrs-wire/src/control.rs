//! Requests to read and extend the control log of a store with a root key.

use dhlrs_codec::bounded_vec;
use dhlrs_feed::{Capability, CloseReason, EventId, FeedId};
use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

/// The maximum number of feeds on one page.
pub const CONTROL_ROWS_MAX: usize = 1_024;

/// A request about a store with a root key. All variants except `Show` must be sent to the process that has the root
/// key, and are idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlRequest {
    /// Reads the receiving replica's copy of the control log.
    Show {
        /// The pagination cursor: the last feed of the previous page.
        after: Option<FeedId>,
    },
    /// Grants an author exactly this capability.
    Grant {
        /// The author: the key of its process.
        author: PublicKey,
        /// The writes that the author may make.
        capability: Capability,
    },
    /// Permanently revokes an author's right to write.
    Revoke {
        /// The author.
        author: PublicKey,
    },
    /// Ends the feed of an author that is holding up compaction. The author gets a new feed when it reconnects.
    Evict {
        /// The author.
        author: PublicKey,
    },
    /// Declares that the given record is the last record written with the root key, so that the control log can
    /// continue after that record.
    Adopt {
        /// The record's number.
        number: u64,
        /// The record's id.
        id: EventId,
    },
    /// Declares that an author is a browser, which is evicted after an absence of 30 days by default.
    Browser {
        /// The author.
        author: PublicKey,
    },
}

/// The status of a replica with respect to its store's control log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlStanding {
    /// The root key.
    pub root: PublicKey,
    /// The number of the newest record that the replica has.
    pub number: u64,
    /// The number of the newest record that the replica has applied.
    pub reduced: u64,
    /// The number of the newest compaction point; 0 if there is none.
    pub mark: u64,
    /// Whether the replica may write to the store.
    pub author: AuthorStanding,
}

/// Whether a process may write to a store with a root key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuthorStanding {
    /// The process may write.
    Granted,
    /// The process's feed was closed, and the process has asked the root-key node for a new feed.
    Waits,
    /// The process has never been granted write access.
    NotGranted,
    /// The process's right to write is permanently revoked.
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
    /// The status of the queried replica with respect to the control log.
    pub standing: ControlStanding,
    /// The id of the newest record.
    pub head: EventId,
    /// The root-key node's wall clock when it wrote the newest record, in milliseconds since 1970.
    pub wall_ms: u64,
    /// Whether the responding process has the root key.
    pub is_keeper: bool,
    /// Whether the responding process may write the next control record.
    pub may_write: bool,
    /// The record at which the control log forks, if the root key was used in two places.
    pub forked_at: Option<u64>,
    /// The number of authors that are waiting for the root-key node to open a new feed.
    pub asks: u64,
    /// The feeds, sorted by id, at most [`CONTROL_ROWS_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, CONTROL_ROWS_MAX>")]
    pub rows: Vec<ControlRow>,
    /// The cursor for the next page: the feed of the last row. `None`: there are no more rows.
    pub next: Option<FeedId>,
}

/// One feed, as recorded in the control log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlRow {
    /// The id of the feed. The id's epoch is the sequence number of the control record that opened the feed.
    pub feed: FeedId,
    /// The writes that are allowed in this feed.
    pub capability: Capability,
    /// The feed's remaining quota in bytes. `None`: no limit.
    pub bytes_left: Option<u64>,
    /// The sequence number up to which compaction points cover the feed.
    pub marked: u64,
    /// Whether the next compaction is waiting for an acknowledgement from the feed's author.
    pub is_awaited: bool,
    /// For a closed feed, its last sequence number and the reason for closing.
    pub close: Option<(u64, CloseReason)>,
}
