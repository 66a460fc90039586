//! The state of a member's group, for display and for readiness checks.

use dhlrs_path::NodeName;

use crate::mutex::lock;
use crate::protocol::message::{FORMAT, MemberInfo};
use crate::protocol::raft_config::MemberId;
use crate::state::Shared;

/// The state of the group, as one member sees it now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Whether this member has founded or joined a group.
    pub has_group: bool,
    /// Whether the local replica has an incarnation.
    pub has_incarnation: bool,
    /// The number of linked processes that are or can become members of this group.
    pub linked: usize,
    /// The number of processes that may vote, among the linked processes and this one.
    pub able_to_vote: usize,
    /// The number of linked processes that have founded or joined a group.
    pub linked_with_group: usize,
    /// The desired number of voters, as configured at the leader. If no other member is known to be the leader, this
    /// member's own setting is used.
    pub size: usize,
    /// The number of voters in the newest membership. 0: this member knows no membership.
    pub voters: usize,
    /// The number of live voters: this member if it votes, and the linked voters that are
    /// reachable.
    pub voters_alive: usize,
    /// Whether this member is one of the voters.
    pub is_voter: bool,
    /// Whether this member's role is settled. No membership change (joint consensus) may be in progress. In addition,
    /// the member must be a voter, decline to vote, or be connected to a full set of voters.
    pub is_settled: bool,
    /// Whether the local replica keeps up with the commits of the leader.
    pub is_current: bool,
    /// Whether the member is copying the history that a snapshot has skipped.
    pub copies_history: bool,
    /// The index of the last entry that the local replica has applied.
    pub applied: u64,
    /// The index of the last entry that is known to be committed.
    pub committed: u64,
    /// The bytes received so far of a snapshot of the whole store. 0: no snapshot is being received.
    pub snapshot_bytes: u64,
    /// Whether this member is the leader.
    pub leads: bool,
    /// The leader, if that is another member. `None`: this member leads, or knows no leader.
    pub leader: Option<NodeName>,
    /// Why this member's log cannot be written. `None`: the log is writable.
    pub log_failure: Option<String>,
    /// Why the last attempt to write a checkpoint failed. `None`: there was no failure.
    pub checkpoint_failure: Option<String>,
    /// The linked processes that cannot be members of this group.
    pub strangers: Vec<(NodeName, Stranger)>,
}

/// Why a linked process cannot be a member of this group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stranger {
    /// The process belongs to another group of the same name.
    OtherGroup {
        /// Whether that group has begun to accept writes.
        has_incarnation: bool,
    },
    /// The process has a different number of shards.
    OtherShards(u8),
    /// The process uses a different message format.
    OtherFormat(u16),
}

/// `voters` are the voters of Raft's newest membership, which a restarted member knows before it has applied anything.
pub(crate) fn status(shared: &Shared, voters: &[MemberId]) -> MemberStatus {
    let (own, log_failure) = (shared.journal.member(), shared.journal.failure());
    let (applied, leader) = (shared.applied.borrow().clone(), *shared.leader.borrow());
    let is_current = shared.is_current();
    let committed = lock(&shared.catch_up).committed();
    let checkpoint_failure = lock(&shared.checkpoints.state).failure.clone();
    let stranger = |info: &MemberInfo| match (info.group, own.group) {
        _ if info.format != FORMAT => Some(Stranger::OtherFormat(info.format)),
        _ if info.shards != own.shards => Some(Stranger::OtherShards(info.shards)),
        (Some(theirs), Some(ours)) if theirs != ours => Some(Stranger::OtherGroup {
            has_incarnation: info.has_incarnation,
        }),
        _ => None,
    };
    let links = lock(&shared.links);
    let leader_link = leader
        .and_then(|leader| links.to(leader))
        .map(|(_, link)| link);
    let leader_info = leader_link.and_then(|link| link.info.as_ref());
    let is_away = |id| {
        leader_info
            .or(links.local.as_ref())
            .is_some_and(|info| info.away.contains(&id))
    };
    let size = leader_info.map_or(shared.options.size, |info| info.size);
    let is_linked = |id: &MemberId| {
        let info = links.to(*id).and_then(|(_, link)| link.info.as_ref());
        *id == own.id || info.is_some_and(|info| !info.is_closing)
    };
    let is_alive = |id: &&MemberId| is_linked(id) && (**id == own.id || !is_away(**id));
    let chunks = leader_link
        .and_then(|link| link.snapshot.as_ref())
        .into_iter()
        .flat_map(|(_, chunks)| chunks);
    let may_vote = |info: &MemberInfo| info.fits(&own) && !info.never_votes;
    let peers = || links.infos().filter(|(_, info)| stranger(info).is_none());
    let wants_no_vote = links.local.as_ref().is_some_and(MemberInfo::is_leaving);
    MemberStatus {
        is_current,
        copies_history: shared.history.is_lacking(),
        applied: applied.index.unwrap_or(0),
        committed,
        snapshot_bytes: chunks.map(|chunk| chunk.len() as u64).sum(),
        able_to_vote: links.infos().filter(|(_, info)| may_vote(info)).count()
            + usize::from(!shared.options.never_votes),
        has_group: own.group.is_some(),
        has_incarnation: applied.has_incarnation,
        linked: peers().count(),
        linked_with_group: peers().filter(|(_, info)| info.group.is_some()).count(),
        size,
        voters: voters.len(),
        voters_alive: voters.iter().filter(is_alive).count(),
        is_voter: voters.contains(&own.id),
        is_settled: match applied.membership.get_joint_config().as_slice() {
            // While voters are missing, a learner is about to be promoted to voter.
            [voters] => {
                wants_no_vote
                    || voters.contains(&own.id)
                    || voters.len() >= size && voters.iter().all(is_linked)
            }
            _ => false,
        },
        leads: leader == Some(own.id),
        leader: leader_link.map(|link| link.name.clone()),
        log_failure,
        checkpoint_failure,
        strangers: links
            .infos()
            .filter_map(|(name, info)| Some((name.clone(), stranger(info)?)))
            .collect(),
    }
}
