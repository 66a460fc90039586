//! Decides which of the processes without a group founds one.

use std::time::Duration;

use tokio::time::Instant;

use crate::message::MemberInfo;
use crate::raft_config::MemberId;

/// The time for which all linked processes must agree.
const AGREEMENT_TIME_MIN: Duration = Duration::from_secs(1);

/// The choice of a process without a group.
#[derive(Debug, Default)]
pub(crate) struct Founding {
    /// Since when this process may found a group. `None`: it may not.
    agreed_since: Option<Instant>,
}

impl Founding {
    /// The smallest member id among this process and the linked ones.
    pub(crate) fn choice(own: MemberId, linked: &[MemberInfo]) -> MemberId {
        linked.iter().map(|info| info.id).fold(own, MemberId::min)
    }

    /// Whether this process founds a group now.
    pub(crate) fn is_due(
        &mut self,
        now: Instant,
        own: &MemberInfo,
        size: usize,
        linked: &[MemberInfo],
    ) -> bool {
        let agrees = |info: &MemberInfo| {
            info.group.is_none() && info.founder == Some(own.id) && info.shards == own.shards
        };
        let is_agreed = linked.len() + 1 >= size && agrees(own) && linked.iter().all(agrees);
        let since = self.agreed_since.unwrap_or(now);
        self.agreed_since = is_agreed.then_some(since);
        is_agreed && now - since >= AGREEMENT_TIME_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(id: MemberId, group: Option<u64>, founder: Option<MemberId>) -> MemberInfo {
        MemberInfo {
            format: 1,
            id,
            group,
            founder,
            has_incarnation: false,
            is_closing: false,
            shards: 1,
            size: 3,
            away: [].into(),
        }
    }

    /// Whether member 1 of a group of three founds it, if it has these links for two seconds.
    fn founds(linked: &[MemberInfo]) -> bool {
        let (mut founding, start) = (Founding::default(), Instant::now());
        let own = info(1, None, Some(Founding::choice(1, linked)));
        assert!(!founding.is_due(start, &own, 3, linked));
        founding.is_due(start + Duration::from_secs(2), &own, 3, linked)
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
