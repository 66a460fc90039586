//! Decides when a member can stop without harm to the quorum.

use dhlrs_wire::DrainState;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;

use crate::machine::Raft;
use crate::mutex::lock;
use crate::protocol::message::MemberInfo;
use crate::state::Shared;

/// The state of a member that is closing or draining.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Departure {
    /// Whether leadership or the vote can still pass to another member.
    pub(crate) is_handing_over: bool,
    /// Whether the remaining voters need this member for a quorum.
    is_needed: bool,
    /// Whether any linked process remains in the cluster.
    has_survivors: bool,
    /// Whether the leader knows that this member is leaving. If two voters drain concurrently, this confirmation
    /// ensures that at least one of them sees that the other is leaving.
    is_confirmed: bool,
}

impl Departure {
    pub(crate) fn of(shared: &Shared, raft: &Raft) -> Self {
        let server = raft.server_metrics().borrow_watched().clone();
        let (newest, applied) = (
            server.membership_config.membership(),
            shared.applied.borrow().membership.clone(),
        );
        let (member, leader) = (shared.journal.member(), *shared.leader.borrow());
        let links = lock(&shared.links);
        let leader = leader.and_then(|id| links.info_of(id));
        let is_known_to_leave = |id| {
            leader.is_some_and(|leader| {
                leader.away.contains(&id)
                    || leader.standing_of(id).is_some_and(|row| row.is_leaving)
            })
        };
        let votes = |id| newest.voter_ids().any(|voter| voter == id);
        let others: Vec<&MemberInfo> = links
            .infos()
            .map(|(_, info)| info)
            .filter(|info| info.fits(&member))
            .collect();
        let staying = || {
            others
                .iter()
                .filter(|info| !info.is_leaving() && !is_known_to_leave(info.id))
        };
        let voters = newest.voter_ids().count();

        let is_voter = votes(member.id) || applied.voter_ids().any(|id| id == member.id);
        let is_changing = newest.get_joint_config() != applied.get_joint_config()
            || newest.get_joint_config().len() > 1;
        let is_surplus = voters > leader.map_or(shared.options.size, |leader| leader.size);
        let passes_vote =
            is_voter && (is_changing || is_surplus || staying().any(|info| !votes(info.id)));
        let passes_lead =
            server.state == ServerState::Leader && staying().any(|info| votes(info.id));
        let is_confirmed = is_known_to_leave(member.id);
        // Until the leader knows that this learner is leaving, it may promote the learner to voter.
        let may_be_promoted =
            !is_voter && newest.get_node(&member.id).is_some() && leader.is_some() && !is_confirmed;
        let linked_voters =
            others.iter().filter(|info| votes(info.id)).count() + usize::from(votes(member.id));
        // A new leader does not know yet which members are unreachable.
        let has_answered = |id| {
            leader
                .and_then(|leader| leader.standing_of(id))
                .is_none_or(|row| row.lag.is_some())
        };
        let ready_voters = staying()
            .filter(|info| votes(info.id) && info.is_current && has_answered(info.id))
            .count();
        Self {
            is_handing_over: linked_voters * 2 > voters
                && (passes_vote || passes_lead || may_be_promoted),
            is_needed: is_voter && ready_voters * 2 <= voters,
            has_survivors: others.iter().any(|info| !info.is_closing),
            is_confirmed,
        }
    }

    pub(crate) const fn drain_state(self) -> DrainState {
        if !self.is_confirmed {
            DrainState::Unconfirmed
        } else if self.is_handing_over {
            DrainState::HandingOver
        } else if self.is_needed {
            DrainState::Needed
        } else {
            DrainState::Drained
        }
    }

    /// Returns a warning if stopping now would harm the group. `None`: stopping is safe, or the whole cluster is
    /// stopping.
    pub(crate) const fn warning(self) -> Option<&'static str> {
        if !self.has_survivors {
            None
        } else if self.is_handing_over {
            Some(
                "stopping before this member has handed over its vote or leadership: keep its directory, and start it \
                 again if the other members have no quorum. To allow more time, raise --drain-timeout",
            )
        } else if self.is_needed {
            Some(
                "stopping although the other members need this member for a quorum: keep its directory",
            )
        } else {
            None
        }
    }
}
