//! Decides which process bootstraps a new group.

use std::time::Duration;

use tokio::time::Instant;

use crate::protocol::message::MemberInfo;
use crate::protocol::raft_config::MemberId;
use crate::timers::Timers;

/// The time for which all linked processes must agree on the founder.
const AGREEMENT_TIME_MIN: Duration = Duration::from_secs(1);

/// The bootstrap decision of a process that has no group yet.
#[derive(Debug, Default)]
pub(crate) struct Founding {
    /// The time since which this process may bootstrap a group. `None`: bootstrapping is not allowed now.
    agreed_since: Option<Instant>,
}

impl Founding {
    /// Returns the smallest member id among this process and the linked processes that may vote.
    pub(crate) fn choice(local: MemberId, linked: &[MemberInfo]) -> MemberId {
        voting(linked)
            .map(|info| info.id)
            .fold(local, MemberId::min)
    }

    /// Whether this process should bootstrap a group now.
    pub(crate) fn is_due(
        &mut self,
        now: Instant,
        own: &MemberInfo,
        timers: Timers,
        linked: &[MemberInfo],
    ) -> bool {
        let agrees = |info: &MemberInfo| {
            info.group.is_none() && info.founder == Some(own.id) && info.shards == own.shards
        };
        let is_agreed = voting(linked).count() + 1 >= own.size
            && agrees(own)
            && voting(linked).all(agrees)
            && linked.iter().all(|info| info.group.is_none());
        let since = self.agreed_since.unwrap_or(now);
        self.agreed_since = is_agreed.then_some(since);
        is_agreed && now - since >= timers.scaled(AGREEMENT_TIME_MIN)
    }
}

fn voting(linked: &[MemberInfo]) -> impl Iterator<Item = &MemberInfo> {
    linked.iter().filter(|info| !info.never_votes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(id: MemberId, group: Option<u64>, founder: Option<MemberId>) -> MemberInfo {
        MemberInfo {
            id,
            group,
            founder,
            shards: 1,
            size: 3,
            ..MemberInfo::default()
        }
    }

    /// Whether member 1 of a group of three bootstraps the group, if it has these links for two seconds.
    fn founds(linked: &[MemberInfo]) -> bool {
        let (mut founding, start) = (Founding::default(), Instant::now());
        let own = info(1, None, Some(Founding::choice(1, linked)));
        assert!(!founding.is_due(start, &own, Timers(crate::timers::ELECTION_TIMEOUT), linked));
        founding.is_due(
            start + Duration::from_secs(2),
            &own,
            Timers(crate::timers::ELECTION_TIMEOUT),
            linked,
        )
    }

    #[test]
    fn a_process_founds_a_group_only_with_enough_others_that_all_choose_it() {
        let chooses = |id, founder| info(id, None, Some(founder));
        assert!(founds(&[chooses(2, 1), chooses(3, 1)]));
        assert!(!founds(&[chooses(2, 1)]));
        assert!(!founds(&[chooses(2, 1), chooses(3, 0)]));
        assert!(!founds(&[chooses(0, 0), chooses(2, 1), chooses(3, 1)]));
        assert!(!founds(&[
            chooses(2, 1),
            chooses(3, 1),
            info(4, Some(9), None)
        ]));
    }
}
