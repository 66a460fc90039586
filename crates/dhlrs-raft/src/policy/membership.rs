//! The leader's rules for adding, promoting, demoting and removing members.

use std::collections::{BTreeMap, BTreeSet};

use crate::protocol::raft_config::MemberId;

/// The maximum number of members in a group, including learners.
pub const MEMBERS_MAX: usize = 64;
/// The maximum configurable number of voters.
pub const VOTERS_MAX: usize = 7;

/// The group as its leader sees it.
#[derive(Debug, Default)]
pub(crate) struct View {
    /// The number of voters wanted.
    pub(crate) size: usize,
    pub(crate) is_joint: bool,
    pub(crate) voters: BTreeSet<MemberId>,
    pub(crate) learners: BTreeSet<MemberId>,
    /// The leader, and each connected process that belongs to this group or to no group. The value is true if the
    /// process is closing.
    pub(crate) linked: BTreeMap<MemberId, bool>,
    /// The members that are closing, or have not answered for 2 s.
    pub(crate) away: BTreeSet<MemberId>,
    /// The members that should not be voters, because they are closing, are draining or never vote. This may include
    /// the leader.
    pub(crate) leaving: BTreeSet<MemberId>,
    /// The other members that are in neither `away` nor `leaving`, and keep up with the log.
    pub(crate) current: BTreeSet<MemberId>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Change {
    FinishJoint,
    AddLearner(MemberId),
    /// Replaces the set of voters. Former voters become learners.
    Voters(BTreeSet<MemberId>),
    DropLearner(MemberId),
}

impl View {
    /// Returns the first applicable membership change, or `None` if no change is needed.
    pub(crate) fn next_change(&self) -> Option<Change> {
        if self.is_joint {
            return Some(Change::FinishJoint);
        }
        let voters = self.wanted_voters();
        if voters != self.voters {
            return Some(Change::Voters(voters));
        }
        let is_member = |id: &MemberId| self.voters.contains(id) || self.learners.contains(id);
        let mut linked = self.linked.iter();
        if let Some((new, _)) = linked.find(|(id, is_closing)| !is_member(id) && !**is_closing)
            && self.voters.len() + self.learners.len() < MEMBERS_MAX
        {
            return Some(Change::AddLearner(*new));
        }
        let mut learners = self.learners.iter().copied();
        learners
            .find(|id| !self.linked.contains_key(id))
            .map(Change::DropLearner)
    }

    /// Replaces all voters that can be replaced, in one change. Unresponsive voters are replaced first, because the
    /// other voters can still vote.
    fn wanted_voters(&self) -> BTreeSet<MemberId> {
        let mut voters = self.voters.clone();
        let mut candidates = self.learners.intersection(&self.current).copied();
        let outgoing = self.away.difference(&self.leaving).chain(&self.leaving);
        for id in outgoing.filter(|id| self.voters.contains(id)) {
            if voters.len() <= self.size {
                let Some(candidate) = candidates.next() else {
                    break;
                };
                voters.insert(candidate);
            }
            voters.remove(id);
        }
        voters.extend(candidates.take(self.size.saturating_sub(voters.len())));
        voters
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The change for a group that wants three voters. Each member is linked and current, unless it is unreachable.
    fn change(voters: &[u64], learners: &[u64], away: &[u64], strangers: &[u64]) -> Option<Change> {
        let present = || {
            voters
                .iter()
                .chain(learners)
                .filter(|id| !away.contains(id))
        };
        let view = View {
            size: 3,
            is_joint: false,
            voters: voters.iter().copied().collect(),
            learners: learners.iter().copied().collect(),
            linked: present().chain(strangers).map(|id| (*id, false)).collect(),
            away: away.iter().copied().collect(),
            leaving: BTreeSet::new(),
            current: present().copied().collect(),
        };
        view.next_change()
    }

    fn voters<const N: usize>(ids: [u64; N]) -> Option<Change> {
        Some(Change::Voters(ids.into()))
    }

    #[test]
    fn a_sole_voter_that_leaves_passes_its_vote_on() {
        let view = View {
            size: 1,
            voters: [1].into(),
            learners: [2].into(),
            leaving: [1].into(),
            current: [2].into(),
            ..View::default()
        };
        assert_eq!(view.wanted_voters(), [2].into());
    }

    #[test]
    fn a_new_process_becomes_a_learner_and_votes_while_voters_are_missing() {
        assert_eq!(change(&[1], &[], &[], &[2]), Some(Change::AddLearner(2)));
        assert_eq!(change(&[1], &[2], &[], &[]), voters([1, 2]));
        assert_eq!(change(&[1, 2, 3], &[4], &[], &[]), None);
    }

    #[test]
    fn a_voter_that_is_away_stays_until_a_learner_can_replace_it() {
        assert_eq!(change(&[1, 2, 3], &[], &[3], &[]), None);
        assert_eq!(change(&[1, 2, 3], &[4], &[3], &[]), voters([1, 2, 4]));
    }

    #[test]
    fn a_voter_beyond_the_size_is_demoted_only_when_it_is_away() {
        assert_eq!(change(&[1, 2, 3, 4], &[], &[], &[]), None);
        assert_eq!(change(&[1, 2, 3, 4], &[5], &[4], &[]), voters([1, 2, 3]));
    }

    #[test]
    fn a_learner_without_a_link_is_dropped_and_not_promoted() {
        assert_eq!(
            change(&[1, 2], &[3], &[3], &[]),
            Some(Change::DropLearner(3))
        );
    }
}
