//! The timers of a member. Each constant is the value for the default election timeout, and scales with the configured
//! timeout.

use std::time::Duration;

use dhlrs_wire::Timing;
use openraft::{Config, SnapshotPolicy};

/// The default of [`MemberOptions::election_timeout`](crate::MemberOptions::election_timeout).
pub const ELECTION_TIMEOUT: Duration = Duration::from_millis(600);
/// The heartbeat interval, which is also the timeout of a heartbeat.
pub(crate) const HEARTBEAT_TIME: Duration = Duration::from_millis(200);

/// The election timeout of a member.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timers(pub(crate) Duration);

impl Timers {
    pub(crate) fn scaled(self, usual: Duration) -> Duration {
        usual.mul_f64(self.0.div_duration_f64(ELECTION_TIMEOUT))
    }

    pub(crate) fn raft_config(self) -> Config {
        let scaled_ms = |usual| ms(self.scaled(usual));
        Config {
            heartbeat_interval: scaled_ms(HEARTBEAT_TIME),
            election_timeout_min: ms(self.0),
            // This is also the leader's lease. A failover takes the lease and one election timeout.
            election_timeout_max: ms(self.0 * 3 / 2),
            // A leader without a quorum stops sending heartbeats, so that its followers can vote.
            quorum_loss_probe_interval: Some(scaled_ms(Duration::from_secs(2))),
            enable_pre_vote: Some(true),
            broadcast_submitted_on_append: Some(true),
            // Without this option, a leader keeps counting the entries that a member has lost. The option alone is
            // unsafe, because that member could elect a candidate that lacks those entries. The modules `rollbacks` and
            // `floor` prevent that.
            allow_log_reversion: Some(true),
            // A restarted leader must be elected again, so that it applies its log before it validates writes.
            enable_leader_restore: Some(false),
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            ..Config::default()
        }
    }
}

/// Accumulates the durations of operations.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Stopwatch {
    count: u64,
    total: Duration,
}

impl Stopwatch {
    pub(crate) fn add(&mut self, took: Duration) {
        self.count += 1;
        self.total += took;
    }

    pub(crate) fn timing(self) -> Timing {
        Timing {
            count: self.count,
            total_ms: ms(self.total),
        }
    }
}

pub(crate) fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openraft_accepts_each_election_timeout() {
        for timeout_ms in [300, 600, 777, 60_000] {
            Timers(Duration::from_millis(timeout_ms))
                .raft_config()
                .validate()
                .unwrap();
        }
    }
}
