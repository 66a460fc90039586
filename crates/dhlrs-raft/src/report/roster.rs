//! The members of a group and their problems, from the status reports that they send.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use dhlrs_path::NodeName;
use dhlrs_store::{GroupFacts, MemoryPressure};
use dhlrs_wire::{MemberRole, MemberState, Problem, ProblemKind, RosterRow};

use crate::protocol::message::MemberInfo;
use crate::protocol::raft_config::{MemberId, Membership};
use crate::state::Shared;
use crate::state::calls::Links;
use crate::timers::{HEARTBEAT_TIME, ms};

pub(crate) struct Roster<'a> {
    shared: &'a Shared,
    links: &'a Links,
    voters: BTreeSet<MemberId>,
    leader: Option<&'a MemberInfo>,
    /// The status report of each member. `None`: there is no link to the member.
    accounts: BTreeMap<MemberId, Option<&'a MemberInfo>>,
}

impl<'a> Roster<'a> {
    pub(crate) fn new(shared: &'a Shared, links: &'a Links, membership: &Membership) -> Self {
        let (member, leader) = (shared.journal.member(), *shared.leader.borrow());
        let linked = links
            .infos()
            .map(|(_, info)| info)
            .filter(|info| info.fits(&member));
        let linked = linked.chain(&links.local).map(|info| (info.id, Some(info)));
        let mut accounts: BTreeMap<_, _> = membership.nodes().map(|(id, _)| (*id, None)).collect();
        accounts.extend(linked);
        Self {
            shared,
            links,
            voters: membership.voter_ids().collect(),
            leader: leader.and_then(|id| links.info_of(id)),
            accounts,
        }
    }

    /// Returns the facts about the group that the store needs, such as whether the voters lack disk space.
    pub(crate) fn facts(&self) -> GroupFacts {
        let running = self.voters.iter().filter_map(|id| self.running(*id));
        let lacks_memory = running
            .clone()
            .any(|info| info.memory == MemoryPressure::Full);
        let (low, roomy): (Vec<_>, Vec<_>) = running.partition(|info| info.lacks_room);
        let agrees =
            |info: &MemberInfo| info.never_votes || info.outlets == self.shared.options.outlets;
        GroupFacts {
            lacks_room: !low.is_empty() && roomy.len() * 2 <= self.voters.len(),
            lacks_memory,
            has_equal_outlets: self.accounts.values().all(|info| info.is_some_and(agrees)),
            leaderless_ms_max: ms(self.shared.timers.scaled(Duration::from_millis(
                GroupFacts::default().leaderless_ms_max,
            ))),
        }
    }

    /// Returns a row for each member, sorted by name. `local` is this member's name.
    pub(crate) fn rows(&self, local: &NodeName) -> Vec<RosterRow> {
        let mut rows: Vec<RosterRow> = self
            .accounts
            .keys()
            .map(|id| self.row(*id, local))
            .collect();
        rows.sort_by(|one, other| one.name.cmp(&other.name));
        rows
    }

    pub(crate) fn problems(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        for info in self.accounts.values().flatten() {
            let name = self
                .links
                .to(info.id)
                .map_or("this member", |(_, link)| link.name.as_str());
            self.check_disk(info, name, &mut problems);
            self.check_options(info, name, &mut problems);
            // The node reports its own memory, with the figures.
            problems.extend(memory_problem(info, name).filter(|_| info.id != self.shared.id));
        }
        problems
    }

    /// The status report of a member. `None`: the member is unreachable.
    fn running(&self, id: MemberId) -> Option<&'a MemberInfo> {
        let is_silent = self.leader.is_some_and(|leader| leader.away.contains(&id));
        self.accounts
            .get(&id)?
            .filter(|info| info.is_closing || !is_silent)
    }

    fn row(&self, id: MemberId, local: &NodeName) -> RosterRow {
        let (name, info) = match (self.links.to(id), self.links.departed.get(&id)) {
            _ if id == self.shared.id => (Some(local), self.links.local.as_ref()),
            (Some((_, link)), _) => (Some(&link.name), link.info.as_ref()),
            (None, departed) => departed.map(|(name, info)| (name, info)).unzip(),
        };
        RosterRow {
            id: format!("{id:016x}"),
            name: name.cloned(),
            address: info.and_then(|info| info.address.clone()),
            role: match info {
                _ if self.leader.is_some_and(|leader| leader.id == id) => MemberRole::Leader,
                _ if self.voters.contains(&id) => MemberRole::Voter,
                Some(info) if info.never_votes => MemberRole::NeverVotes,
                _ => MemberRole::Learner,
            },
            state: match self.running(id) {
                None => MemberState::Away,
                Some(info) if info.is_closing || info.is_draining => MemberState::Draining,
                Some(info) if info.is_current => MemberState::Ready,
                Some(_) => MemberState::CatchingUp,
            },
            version: info.map(|info| info.version.clone()),
            lag: self.leader.and_then(|leader| leader.standing_of(id)?.lag),
        }
    }

    fn check_disk(&self, info: &MemberInfo, name: &str, problems: &mut Vec<Problem>) {
        let mut add = |kind, what: &str| {
            problems.push(Problem::new(kind, format!("the disk of {name} {what}")))
        };
        if self.leader.is_none() && info.lacks_acknowledged {
            add(
                ProblemKind::DiskRolledBack,
                "was rolled back, and lacks acknowledged writes: start the last leader, or else see `dhlrs cluster recover --help`",
            );
        }
        if self
            .leader
            .and_then(|leader| leader.standing_of(info.id)?.lost_upto)
            .is_some()
        {
            add(
                ProblemKind::DiskRolledBack,
                "was rolled back: the member had lost log entries that it had acknowledged",
            );
        }
        if info.lacks_room {
            add(ProblemKind::DiskLow, "is nearly full");
        }
        if let Some(seconds) = info.disk_needs_timeout_s.filter(|_| !info.never_votes) {
            add(
                ProblemKind::MemberSlow,
                &format!("syncs too slowly: use --election-timeout {seconds}s"),
            );
        }
    }

    fn check_options(&self, info: &MemberInfo, name: &str, problems: &mut Vec<Problem>) {
        let mut add =
            |kind, what: &str| problems.push(Problem::new(kind, format!("{name} {what}")));
        let options = &self.shared.options;
        let theirs = Duration::from_millis(info.election_timeout_ms);
        if ms(theirs) != ms(options.election_timeout) {
            add(
                ProblemKind::MemberOptions,
                &format!(
                    "has an election timeout of {theirs:?}, not {:?}",
                    options.election_timeout
                ),
            );
        }
        if info.never_votes && self.voters.contains(&info.id) {
            add(
                ProblemKind::MemberOptions,
                "still votes despite --never-vote; it will stop once another member can take over the vote",
            );
        }
        if info.never_votes || options.never_votes {
            return;
        }
        if info.checks != options.checks {
            add(
                ProblemKind::MemberOptions,
                "has different checks, and only those of the leader apply",
            );
        }
        if info.outlets != options.outlets {
            add(
                ProblemKind::MemberOptions,
                "has different forwards or topics, and only those of the leader run",
            );
        }
        let round_trip = self
            .links
            .to(info.id)
            .and_then(|(_, link)| link.round_trip());
        if let Some(round_trip) =
            round_trip.filter(|time| *time >= self.shared.timers.scaled(HEARTBEAT_TIME))
        {
            add(
                ProblemKind::MemberSlow,
                &format!(
                    "has too high a network latency: use --election-timeout {}s",
                    timeout_for_s(round_trip)
                ),
            );
        }
    }
}

fn memory_problem(info: &MemberInfo, name: &str) -> Option<Problem> {
    let (kind, state) = match info.memory {
        MemoryPressure::Normal => return None,
        MemoryPressure::Low => (ProblemKind::MemoryLow, "nearly full"),
        MemoryPressure::Full => (ProblemKind::MemoryFull, "full"),
    };
    Some(Problem::new(
        kind,
        format!("the memory of {name} is {state}"),
    ))
}

/// Returns an election timeout that suits this delay. The value is rounded coarsely, so that messages that quote it
/// rarely change.
pub(crate) fn timeout_for_s(delay: Duration) -> u64 {
    ms(delay * 5).div_ceil(1_000).next_power_of_two()
}
