//! The Raft group of a strong store, as one member sees it.

use dhlrs_path::NodeName;
use serde::{Deserialize, Serialize};

use crate::problem::Problem;
use crate::report::PartPhase;
use crate::text;

/// The state of a group. A released node tells only the first three fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterReport {
    /// `None`: the member knows no leader.
    #[serde(with = "text::option")]
    pub leader: Option<NodeName>,
    /// The voters that run. Before the group exists, the processes that wait for it.
    pub running: u64,
    /// The voters that the group should have.
    pub size: u64,
    /// The members, and the processes that are about to become members.
    pub roster: Vec<RosterRow>,
    /// The committed entries of the log that this member has not applied.
    pub lag: u64,
    /// The term of Raft, which each election raises.
    pub elections: u64,
    /// The syncs of this member's log.
    pub syncs: Timing,
    /// The commits that this member has led.
    pub commits: Timing,
    /// `None`: this member was not asked to drain.
    pub drain: Option<DrainState>,
}

/// One member of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterRow {
    /// Its member id, as 16 hex digits.
    pub id: String,
    /// `None`: the reporting process has never been linked with it.
    #[serde(with = "text::option")]
    pub name: Option<NodeName>,
    /// The URL at which it listens. `None`: it has not told one.
    pub address: Option<String>,
    /// Its part in decisions.
    pub role: MemberRole,
    /// Its condition.
    pub state: MemberState,
    /// Its version of dhlrs. `None`: it has not told one.
    pub version: Option<String>,
    /// The committed entries that its log lacks, as the leader has counted in the last second. `None`: no leader tells.
    pub lag: Option<u64>,
}

/// The part of a member in decisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberRole {
    /// It orders the writes.
    Leader,
    /// It counts for majorities.
    Voter,
    /// It copies, and takes a vote when one is free.
    Learner,
    /// It only copies.
    NeverVotes,
}

/// The condition of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberState {
    /// It has the data.
    Ready,
    /// It is not known to have the data.
    CatchingUp,
    /// It was asked to drain, or is stopping.
    Draining,
    /// It has no link to the reporting member, or does not answer the leader.
    Away,
}

/// The progress of a member that was asked to drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DrainState {
    /// No leader has confirmed the drain.
    Unconfirmed,
    /// Another member is to take its vote or its lead.
    HandingOver,
    /// The others have no majority without it, and none can take its vote.
    Needed,
    /// It can be stopped.
    Drained,
}

/// The operations of one kind since the start of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// Their number.
    pub count: u64,
    /// Their times together.
    pub total_ms: u64,
}

/// The report that a member of a cluster gives to its store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberReport {
    /// The phase of the member.
    pub phase: PartPhase,
    /// Its view of the group.
    pub cluster: ClusterReport,
    /// Its problems and those of the group.
    pub problems: Vec<Problem>,
}
