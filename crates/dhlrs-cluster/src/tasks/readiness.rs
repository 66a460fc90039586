//! Whether a member can serve calls.

use dhlrs_raft::MemberStatus;

use crate::process::Process;

/// The result of [`Cluster::readiness`](crate::Cluster::readiness).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Readiness {
    /// The cluster has a leader, and the local replica is current.
    Ready,
    /// The member is joining, or catching up with the data or the rights.
    Starting,
    /// The member knows no leader, so writes and linearizable reads fail.
    NoLeader,
    /// The member takes no part while its log cannot be written.
    LogFailing,
    /// The member is leaving the cluster, or has left it.
    Closed,
}

impl Readiness {
    /// Whether this is [`Ready`](Self::Ready).
    #[must_use]
    pub const fn is_ready(self) -> bool {
        matches!(self, Self::Ready)
    }

    /// The readiness of a process whose Raft member has this status.
    pub(crate) fn of_process(process: &Process, status: &MemberStatus) -> Self {
        match Self::of(status) {
            Self::Ready if process.awaits_rights() => Self::Starting,
            readiness => readiness,
        }
    }

    pub(crate) const fn of(status: &MemberStatus) -> Self {
        if status.log_failure.is_some() {
            Self::LogFailing
        } else if !status.leads && status.leader.is_none() {
            Self::NoLeader
        } else if status.has_incarnation
            && status.is_current
            && status.is_settled
            && !status.copies_history
        {
            Self::Ready
        } else {
            Self::Starting
        }
    }
}
