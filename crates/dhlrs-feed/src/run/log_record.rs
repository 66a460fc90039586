//! The records in which a replica logs its own events, and their signatures.

use dhlrs_identity::Signature;
use serde::{Deserialize, Serialize};

use crate::{EventId, FeedEnd, RUN_BYTES_MAX, RunHeader};

/// The log record of one transaction. The caller must persist the record before acknowledging the transaction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OwnRecord {
    pub(super) first: u64,
    pub(super) count: u16,
    /// Set if this transaction starts a new event batch. Contains the batch's wall-clock time in ms, then the sequence
    /// number and id of the control record that the batch refers to.
    pub(super) opens: Option<(u64, u64, EventId)>,
    pub(super) last: EventId,
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "dhlrs_codec::bounded_bytes::<_, RUN_BYTES_MAX>"
    )]
    pub(super) bodies: Vec<u8>,
}

impl OwnRecord {
    /// Whether an event batch begins with this transaction.
    #[must_use]
    pub const fn begins_run(&self) -> bool {
        self.opens.is_some()
    }

    /// Returns the number of events in the feed before this transaction.
    #[must_use]
    pub const fn before(&self) -> u64 {
        self.first.saturating_sub(1)
    }

    /// The end of the feed after this transaction.
    #[must_use]
    pub const fn end(&self) -> FeedEnd {
        FeedEnd {
            seq: self.before().saturating_add(self.count as u64),
            id: self.last,
        }
    }
}

/// The log record of a batch's signature, which covers the events logged since the previous batch. The caller must
/// persist the record before sending the batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SealRecord {
    pub(super) header: RunHeader,
    pub(super) signature: Signature,
}
