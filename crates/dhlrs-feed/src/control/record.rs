//! Control records, signed by the root key: which authors may write, where feeds end, and where history is compacted. A
//! compaction point is called `Mark` in the code.

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

use crate::{Capability, EventError, FeedEnd, FeedId};

/// The maximum number of feeds that one compaction point lists, so that the compaction point fits into a message.
pub const MARK_FEEDS_MAX: usize = 10_000;

/// The content of one record of the control log. Records are numbered from 1; the first opens the root-key node's own
/// feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ControlRecord {
    /// Opens a feed for an author that has no open feed. The record's number is the feed's epoch.
    Open {
        /// The author.
        author: PublicKey,
        /// The rights of the author in this feed.
        capability: Capability,
        /// The nonce of the [`Ask`](crate::Ask) that the record answers; 0 if the feed was not requested.
        nonce: u64,
    },
    /// Closes a feed. Events after `end` are invalid.
    Close {
        /// The feed.
        feed: FeedId,
        /// The last event that remains valid. `None`: all events of the feed are invalid.
        end: Option<FeedEnd>,
        /// The number of events that the branches of a forked feed share. A dependency on a discarded branch is valid
        /// up to that number. `None`: the root-key node knows of no fork. With `None`, a dependency is ignored if its
        /// id does not match the event at that sequence number.
        fork: Option<u64>,
        /// Why the feed is closed.
        why: CloseReason,
    },
    /// The point of history at which every replica compacts.
    Mark {
        /// The feeds that have advanced since the previous compaction point, with their new positions, sorted by feed
        /// id.
        #[serde(deserialize_with = "dhlrs_codec::bounded_vec::<_, _, MARK_FEEDS_MAX>")]
        ends: Vec<(FeedId, FeedEnd)>,
        /// The hash of the checkpoint at this point, which is equal on every replica.
        hash: [u8; 32],
    },
}

/// Why the root-key node closed a feed. The reason determines whether the author can get a new feed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum CloseReason {
    /// The author was permanently revoked.
    Revoked,
    /// The author was offline for too long, and compaction had to wait for it.
    Evicted,
    /// The feed was forked, because the author's key was used by two writers.
    Forked,
    /// The author asked for a new feed, because a backup was restored.
    Restored,
    /// The author asked for a new feed, because its clock had been wrong.
    ClockMended,
    /// The author's capability is changing, which requires a new feed.
    Capability,
}

impl CloseReason {
    /// Whether this reason bars the author from getting a new feed.
    #[must_use]
    pub const fn is_final(self) -> bool {
        matches!(self, Self::Revoked)
    }

    /// The reason's name, as programs see it in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Revoked => "revoked",
            Self::Evicted => "evicted",
            Self::Forked => "forked",
            Self::Restored => "restored",
            Self::ClockMended => "clock_mended",
            Self::Capability => "regranted",
        }
    }
}

impl ControlRecord {
    /// The author whose feed the record opens or closes; `None` for a compaction point.
    #[must_use]
    pub const fn about(&self) -> Option<&PublicKey> {
        match self {
            Self::Open { author, .. } => Some(author),
            Self::Close { feed, .. } => Some(&feed.author),
            Self::Mark { .. } => None,
        }
    }

    /// Encodes the record.
    ///
    /// # Errors
    ///
    /// When the record is too large.
    pub fn encode(&self) -> Result<Vec<u8>, EventError> {
        dhlrs_codec::encode(self, CONTROL_RECORD_BYTES_MAX).map_err(EventError::encode)
    }

    /// Decodes a record. Never panics; memory and time are in proportion to the input.
    ///
    /// # Errors
    ///
    /// When the bytes are not a valid record.
    pub fn decode(bytes: &[u8]) -> Result<Self, EventError> {
        dhlrs_codec::decode(bytes, CONTROL_RECORD_BYTES_MAX).map_err(EventError::decode)
    }
}

// For each feed that a compaction point may list: a key and an id of 32 bytes each, and three numbers of at most 10
// bytes.
pub(crate) const CONTROL_RECORD_BYTES_MAX: usize = MARK_FEEDS_MAX * 96 + 64;
