//! The Raft group of a strong store, as one member sees it.

use dhlrs_path::NodeName;
use serde::{Deserialize, Serialize};

use crate::problem::Problem;
use crate::status::PartPhase;
use crate::text;

/// The state of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterReport {
    /// The current leader. `None`: the member knows of no leader.
    #[serde(with = "text::option")]
    pub leader: Option<NodeName>,
    /// The number of running voters. Before the group is formed, the number of processes waiting to form it.
    pub running: u64,
    /// The desired number of voters.
    pub size: u64,
    /// The members, and the processes that are about to become members.
    pub roster: Vec<RosterRow>,
    /// The number of committed log entries that this member has not applied yet.
    pub lag: u64,
    /// The Raft term, which increases with each election.
    pub elections: u64,
    /// The count and duration of the disk syncs of this member's log.
    pub syncs: Timing,
    /// The count and duration of the commits made while this member was the leader.
    pub commits: Timing,
    /// The progress of the drain. `None`: this member was not asked to drain.
    pub drain: Option<DrainState>,
}

/// One member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterRow {
    /// The member id, as 16 hex digits.
    pub id: String,
    /// The member's node name. `None`: the reporting process has never been connected to the member.
    #[serde(with = "text::option")]
    pub name: Option<NodeName>,
    /// The URL at which the member listens, if it has reported one.
    pub address: Option<String>,
    /// The member's role in consensus.
    pub role: MemberRole,
    /// The member's health state.
    pub state: MemberState,
    /// The member's dhlrs version, if it has reported one.
    pub version: Option<String>,
    /// The number of committed entries missing from the member's log, as measured by the leader within the last second.
    /// `None`: no leader has reported the lag.
    pub lag: Option<u64>,
}

/// The role of a member in consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberRole {
    /// The member orders the writes.
    Leader,
    /// The member counts towards the quorum.
    Voter,
    /// The member replicates the log, and becomes a voter when there is a vacancy.
    Learner,
    /// The member replicates the log, but never votes.
    NeverVotes,
}

/// The health state of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberState {
    /// The member has caught up with the store's data.
    Ready,
    /// The member is not yet known to have caught up with the store's data.
    CatchingUp,
    /// The member was asked to drain, or is stopping.
    Draining,
    /// The member has no link to the reporting member, or does not answer the leader.
    Away,
}

/// The progress of a member that was asked to drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DrainState {
    /// No leader has confirmed the drain.
    Unconfirmed,
    /// The member is transferring its vote or its leadership to another member.
    HandingOver,
    /// The member is still needed for a quorum, and no other member can replace it as a voter.
    Needed,
    /// The member can be stopped safely.
    Drained,
}

/// The count and total duration of one kind of operation since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The number of operations.
    pub count: u64,
    /// The total duration of the operations, in ms.
    pub total_ms: u64,
}

/// The report that a member of a cluster gives to its store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberReport {
    /// The phase of the member.
    pub phase: PartPhase,
    /// The member's view of the group.
    pub cluster: ClusterReport,
    /// The problems of the member and of the group.
    pub problems: Vec<Problem>,
}
