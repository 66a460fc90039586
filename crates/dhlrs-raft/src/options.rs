//! The options of a member.

use std::time::Duration;

use crate::timers::ELECTION_TIMEOUT;

/// The default of [`MemberOptions::checkpoint_bytes_min`].
pub const CHECKPOINT_BYTES_MIN: u64 = 64 << 20;

/// The options of a member.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MemberOptions {
    /// The number of voters wanted, from 1 to [`VOTERS_MAX`](crate::VOTERS_MAX).
    pub size: usize,
    /// The place of the store among those of the cluster, from 0.
    pub shard: u8,
    /// A checkpoint is due when the log has grown by so many bytes, and by the size of the last checkpoint.
    pub checkpoint_bytes_min: u64,
    /// Whether the member founds no group before [`Member::allow_founding`](crate::Member::allow_founding).
    pub awaits_discovery: bool,
    /// Whether no other process can link with the member, so that it founds its group at once.
    pub is_alone: bool,
    /// The least silence of a leader before an election. The other timers grow with it.
    pub election_timeout: Duration,
    /// Whether the member only copies.
    pub never_votes: bool,
    /// A hash of the store's forwards and topics, by which members compare them. 0: it has none.
    pub outlets: u64,
}

impl MemberOptions {
    /// The options for the first store of a cluster with so many voters.
    #[must_use]
    pub fn new(size: usize) -> Self {
        Self {
            size,
            shard: 0,
            checkpoint_bytes_min: CHECKPOINT_BYTES_MIN,
            awaits_discovery: false,
            is_alone: false,
            election_timeout: ELECTION_TIMEOUT,
            never_votes: false,
            outlets: 0,
        }
    }
}
