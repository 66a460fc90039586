//! The options of a member.

use std::time::Duration;

use crate::timers::ELECTION_TIMEOUT;

/// The default of [`MemberOptions::checkpoint_bytes_min`].
pub const CHECKPOINT_BYTES_MIN: u64 = 64 << 20;

/// The options of a member.
#[derive(Clone, Debug)]
pub struct MemberOptions {
    /// The number of voters wanted, from 1 to [`VOTERS_MAX`](crate::VOTERS_MAX).
    pub size: usize,
    /// The index of the store in the cluster, from 0.
    pub shard: u8,
    /// A checkpoint is due when the log has grown by at least this many bytes, and also by at least the size of the
    /// last checkpoint.
    pub checkpoint_bytes_min: u64,
    /// Whether the member waits for [`Member::allow_founding`](crate::Member::allow_founding)
    /// before it bootstraps a group.
    pub awaits_discovery: bool,
    /// Whether no other process can connect to this member. If so, the member bootstraps its group at once.
    pub is_alone: bool,
    /// The minimum time without hearing from a leader before an election starts. The other timers scale with this
    /// timeout.
    pub election_timeout: Duration,
    /// Whether the member replicates without ever voting.
    pub never_votes: bool,
    /// A hash of the store's forwards and topics, which members use to compare their configurations. 0: the store has
    /// no forwards or topics.
    pub outlets: u64,
    /// A hash of the store's checks. 0: the store has none.
    pub checks: u64,
}

impl MemberOptions {
    /// The options for the first store of a cluster with this many voters.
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
            checks: 0,
        }
    }
}
