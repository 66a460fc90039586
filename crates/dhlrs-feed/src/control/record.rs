//! Control records: the root's decisions on which authors write, where feeds end, and where history is compacted.

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

use crate::{Capability, EventError, FeedEnd, FeedId};

/// The most feeds that one Mark lists, so that the Mark fits into a message.
pub const MARK_FEEDS_MAX: usize = 10_000;

/// The content of one record of the control log. Records are numbered from 1; the first opens the root's own feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ControlRecord {
    /// Opens a feed for an author that has none open. The record's number is the feed's epoch.
    Open {
        /// The author.
        author: PublicKey,
        /// The rights of the author in this feed.
        capability: Capability,
        /// The nonce of the [`Ask`](crate::Ask) that the record answers; 0 if it answers none.
        nonce: u64,
    },
    /// Closes a feed: the events above its end are void.
    Close {
        /// The feed.
        feed: FeedId,
        /// The last event that counts; `None` if none does.
        end: Option<FeedEnd>,
        /// The number of events that the branches of a forked feed share. A dependency on a void branch counts up to there.
        /// `None` if the root knows of no fork: then a dependency counts for nothing if its id differs from that of the
        /// event with its number.
        fork: Option<u64>,
        /// The reason.
        why: CloseReason,
    },
    /// The point of history at which every replica compacts.
    Mark {
        /// The feeds that have advanced since the Mark before, with their ends, in the order of feeds.
        #[serde(deserialize_with = "dhlrs_codec::bounded_vec::<_, _, MARK_FEEDS_MAX>")]
        ends: Vec<(FeedId, FeedEnd)>,
        /// The hash of the checkpoint at this point, which is equal on every replica.
        hash: [u8; 32],
    },
}

/// Why the root closed a feed. This decides whether the author gets another one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum CloseReason {
    /// The author was revoked, for good.
    Revoked,
    /// The author was offline for too long, and compaction had to wait for it.
    Evicted,
    /// The feed was forked, because the author's key was used twice.
    Forked,
    /// The author asked for a new feed, because a backup was restored.
    Restored,
    /// The author asked for a new feed, because its clock had been wrong.
    ClockMended,
    /// The author gets another capability, with its next feed.
    Capability,
}

impl CloseReason {
    /// Whether the author gets no other feed.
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
    /// The author whose feed the record opens or closes; `None` for a Mark.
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
    /// When it is too large.
    pub fn encode(&self) -> Result<Vec<u8>, EventError> {
        dhlrs_codec::encode(self, CONTROL_RECORD_BYTES_MAX).map_err(EventError::encode)
    }

    /// Decodes a record. Never panics; memory and time are in proportion to the input.
    ///
    /// # Errors
    ///
    /// When the bytes are no record.
    pub fn decode(bytes: &[u8]) -> Result<Self, EventError> {
        dhlrs_codec::decode(bytes, CONTROL_RECORD_BYTES_MAX).map_err(EventError::decode)
    }
}

// For each feed that a Mark may list: a key and an id of 32 bytes each, and three numbers of at most 10 bytes.
pub(crate) const CONTROL_RECORD_BYTES_MAX: usize = MARK_FEEDS_MAX * 96 + 64;
