//! The periodic work of a member: status reports, bootstrap, membership and checkpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_store::{GroupFacts, StrongInput};
use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, EmptyNode, Precondition, RaftMetrics, ServerState};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::error::{RaftError, RaftErrorKind};
use crate::machine::Raft;
use crate::mutex::lock;
use crate::policy::bootstrap::Founding;
use crate::policy::membership::{Change, View};
use crate::protocol::message::{FORMAT, MemberInfo, Message, Standing};
use crate::protocol::raft_config::{LogId, MemberId, Types};
use crate::report::roster::{Roster, timeout_for_s};
use crate::state::{Shared, checkpoints};
use crate::timers::ms;

/// The pause between two rounds.
const ROUND_TIME: Duration = Duration::from_millis(50);
/// The time after which an unchanged status report is sent again. A full queue may have dropped the previous report.
const REPEAT_TIME: Duration = Duration::from_secs(5);
/// A member that has not answered the leader for this long is considered unreachable.
const SILENCE_TIME_MAX: Duration = Duration::from_secs(2);
/// A member that lags by more entries than this is not current.
const LAG_ENTRIES_MAX: u64 = 100;
/// The interval between lag measurements. Each measurement may change the leader's status report.
const LAG_TIME: Duration = Duration::from_secs(1);
/// The timeout of one membership change.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(2);
/// The time for which a voter must stay caught up before it gets leadership of the shard assigned to it.
const STEADY_TIME_MIN: Duration = Duration::from_secs(10);

pub(crate) struct Upkeep {
    shared: Arc<Shared>,
    raft: Raft,
    /// The member for the cluster's first store, whose group id this member shares. `None`: this member belongs to the
    /// first store.
    first: Option<Arc<Shared>>,
    founding: Founding,
    /// When the status report was last sent to all links.
    repeated: Instant,
    /// The term in which this member leads, and since when. `None`: this member is not the leader.
    leads: Option<(u64, Instant)>,
    /// The voter that should lead this shard, and the time since which that voter has been caught up.
    heir: Option<(MemberId, Instant)>,
    /// The last entry of the newest checkpoint that Raft knows.
    checkpointed: Option<LogId>,
    /// The number of committed entries that each member lacks, and when they were counted.
    lags: (BTreeMap<MemberId, u64>, Instant),
    /// The facts that were last reported to the store.
    facts: GroupFacts,
    /// The Raft call that may take a long time. At most one runs at a time.
    change: JoinSet<()>,
    /// The task that compresses old entries.
    compressing: JoinSet<()>,
}

impl Upkeep {
    pub(crate) fn new(shared: Arc<Shared>, raft: Raft, first: Option<Arc<Shared>>) -> Self {
        Self {
            shared,
            raft,
            first,
            founding: Founding::default(),
            repeated: Instant::now(),
            leads: None,
            heir: None,
            checkpointed: None,
            lags: (BTreeMap::new(), Instant::now()),
            facts: GroupFacts::default(),
            change: JoinSet::new(),
            compressing: JoinSet::new(),
        }
    }

    pub(crate) async fn run(mut self) -> Result<(), RaftError> {
        loop {
            let metrics = self.raft.metrics().borrow_watched().clone();
            if let Err(fatal) = &metrics.running_state {
                return Err(RaftError::new(
                    RaftErrorKind::Closed,
                    format!("Raft has stopped: {fatal}"),
                ));
            }
            let (names, linked): (Vec<_>, Vec<_>) = lock(&self.shared.links)
                .infos()
                .map(|(name, info)| (name.clone(), info.clone()))
                .unzip();
            self.forget_former_members(&metrics);
            self.count_lags(&metrics);
            let view = self.view(&metrics, &linked);
            let info = self.info(&linked, view.as_ref());
            self.send_info(&info).await;
            if let Some(twin) = linked.iter().position(|other| other.id == info.id) {
                // Two processes have the same member id, and either may be the clone. Wait, so that the other process
                // receives this member's status and stops too.
                sleep(ROUND_TIME * 4).await;
                return Err(RaftError::copied(&names[twin]));
            }
            self.tell_store(&metrics).await?;
            while self.change.try_join_next().is_some() {}
            if self.change.is_empty() {
                match view {
                    Some(view) => self.govern(&view, &metrics),
                    None => self.found(&info, &linked, &metrics),
                }
            }
            // While the log cannot be written, Raft may be blocked on the log and accept no commands.
            if self.shared.journal.failure().is_none() {
                self.compact(&metrics).await;
            }
            sleep(ROUND_TIME).await;
        }
    }

    fn forget_former_members(&self, metrics: &RaftMetrics<Types>) {
        let membership = metrics.membership_config.membership();
        let is_member = |id: &MemberId| membership.get_node(id).is_some();
        lock(&self.shared.rollbacks).retain(is_member);
        let mut links = lock(&self.shared.links);
        links.answered.retain(|id, _| is_member(id));
        links.departed.retain(|id, _| is_member(id));
    }

    fn count_lags(&mut self, metrics: &RaftMetrics<Types>) {
        let committed = metrics.cluster_committed.map_or(0, |id| id.index);
        let matched = metrics.replication.iter().flatten();
        let lags = matched
            .filter_map(|(id, last)| Some((*id, committed.saturating_sub(last.as_ref()?.index))));
        let (known, counted) = &self.lags;
        if counted.elapsed() >= LAG_TIME || lags.clone().count() != known.len() {
            self.lags = (lags.collect(), Instant::now());
        }
    }

    async fn tell_store(&mut self, metrics: &RaftMetrics<Types>) -> Result<(), RaftError> {
        let membership = metrics.membership_config.membership();
        let facts = Roster::new(&self.shared, &lock(&self.shared.links), membership).facts();
        if std::mem::replace(&mut self.facts, facts) != facts {
            self.shared.to_store(StrongInput::Group(facts)).await?;
        }
        Ok(())
    }

    fn info(&self, linked: &[MemberInfo], view: Option<&View>) -> MemberInfo {
        let member = self.shared.journal.member();
        let (shared, options) = (&self.shared, &self.shared.options);
        let standings = view.iter().flat_map(|view| {
            view.voters.union(&view.learners).map(|id| {
                let standing = Standing {
                    lag: self.lags.0.get(id).copied(),
                    is_leaving: view.leaving.contains(id),
                    lost_upto: lock(&shared.rollbacks).loss_of(*id).map(Into::into),
                };
                (*id, standing)
            })
        });
        let applied = shared.applied.borrow().clone();
        let pressure = lock(&shared.memory).pressure;
        let lacks_acknowledged = shared.journal.floor().is_above(applied.index);
        let has_led_long = self
            .leads
            .is_some_and(|(_, since)| since.elapsed() >= shared.timers.scaled(SILENCE_TIME_MAX));
        let leads_in_vain =
            has_led_long && applied.has_incarnation && shared.leader.borrow().is_none();
        MemberInfo {
            format: FORMAT,
            id: member.id,
            group: member.group,
            founder: (member.group.is_none() && !options.never_votes)
                .then(|| Founding::choice(member.id, linked)),
            has_incarnation: applied.has_incarnation,
            is_closing: shared.is_closing.load(Ordering::Relaxed),
            shards: member.shards,
            size: options.size,
            away: view.map(|view| view.away.clone()).unwrap_or_default(),
            lacks_acknowledged,
            leads_in_vain,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            address: lock(&shared.address).clone(),
            election_timeout_ms: ms(options.election_timeout),
            outlets: options.outlets,
            never_votes: options.never_votes,
            is_draining: shared.is_draining.load(Ordering::Relaxed),
            is_current: shared.is_current(),
            lacks_room: checkpoints::lacks_room(shared),
            disk_needs_timeout_s: shared.journal.slow_sync().map(timeout_for_s),
            standings: standings.collect(),
            memory: pressure,
            checks: options.checks,
        }
    }

    async fn send_info(&mut self, info: &MemberInfo) {
        let (mut outdated, repeats) = (Vec::new(), self.repeated.elapsed() >= REPEAT_TIME);
        if repeats {
            self.repeated = Instant::now();
        }
        {
            let mut links = lock(&self.shared.links);
            links.local = Some(info.clone());
            for (number, link) in &mut links.by_number {
                if repeats || link.sent.as_ref() != Some(info) {
                    link.sent = Some(info.clone());
                    outdated.push(*number);
                }
            }
        }
        for link in outdated {
            self.shared
                .send(link, &Message::Info(info.clone()), None, false)
                .await;
        }
    }

    /// Bootstraps the group if that is due, or resumes a bootstrap that a crash interrupted.
    fn found(&mut self, info: &MemberInfo, linked: &[MemberInfo], metrics: &RaftMetrics<Types>) {
        let (journal, id) = (self.shared.journal.clone(), self.shared.id);
        match (info.group, &self.first) {
            (None, None) if !self.shared.may_found.load(Ordering::Relaxed) => {}
            (None, None) => {
                if self.shared.options.is_alone
                    || self
                        .founding
                        .is_due(Instant::now(), info, self.shared.timers, linked)
                {
                    journal.join(id);
                }
            }
            (None, Some(first)) => {
                let first = first.journal.clone();
                if let Some(group) = first.member().group {
                    self.change.spawn(async move {
                        // Flush the first store's log before joining. Otherwise, after a crash, the first store and
                        // this store could join different groups.
                        if first.flush().await.is_ok() {
                            journal.join(group);
                        }
                    });
                }
            }
            (Some(group), _)
                if group == id
                    && metrics.last_log_index.is_none()
                    && metrics.last_applied.is_none() =>
            {
                let raft = self.raft.clone();
                self.change
                    .spawn(async move { drop(raft.initialize(BTreeSet::from([id])).await) });
            }
            (Some(_), _) => {}
        }
    }

    /// Returns the leader's view of the group, or `None` if this member is not the leader.
    fn view(&mut self, metrics: &RaftMetrics<Types>, linked: &[MemberInfo]) -> Option<View> {
        let (own, term, now) = (
            self.shared.journal.member(),
            metrics.current_term,
            Instant::now(),
        );
        let since = self.leads.take().filter(|(own, _)| *own == term);
        if metrics.state != ServerState::Leader {
            self.heir = None;
            return None;
        }
        let (_, since) = *self.leads.insert(since.unwrap_or((term, now)));
        let membership = metrics.membership_config.membership();
        let links = lock(&self.shared.links);
        let accounts = linked
            .iter()
            .filter(|info| info.fits(&own))
            .chain(&links.local);
        let accounts: BTreeMap<_, _> = accounts.map(|info| (info.id, info)).collect();
        let mut view = View {
            size: self.shared.options.size,
            is_joint: membership.get_joint_config().len() > 1,
            voters: membership.voter_ids().collect(),
            learners: membership.non_write_voter_ids().collect(),
            linked: accounts
                .iter()
                .map(|(id, info)| (*id, info.is_closing))
                .collect(),
            leaving: accounts
                .values()
                .filter(|info| info.is_leaving())
                .map(|info| info.id)
                .collect(),
            ..View::default()
        };
        for (id, _) in membership.nodes().filter(|(id, _)| **id != own.id) {
            let answered = links.answered.get(id).filter(|at| **at >= since);
            let matched = metrics.replication.as_ref().and_then(|all| *all.get(id)?);
            let lag = matched
                .zip(metrics.last_log_index)
                .map(|(matched, last)| last.saturating_sub(matched.index));
            if view.linked.get(id) == Some(&true)
                || now - *answered.unwrap_or(&since) >= self.shared.timers.scaled(SILENCE_TIME_MAX)
            {
                view.away.insert(*id);
            } else if accounts
                .get(id)
                .is_some_and(|info| info.is_current && !info.is_leaving())
                && lag.is_some_and(|lag| lag <= LAG_ENTRIES_MAX)
            {
                view.current.insert(*id);
            }
        }
        Some(view)
    }

    /// Makes the next change of the membership, or hands leadership to another voter.
    fn govern(&mut self, view: &View, metrics: &RaftMetrics<Types>) {
        let (raft, timers, change) = (self.raft.clone(), self.shared.timers, view.next_change());
        // Hand over votes before leadership: the remaining members can elect a new leader, but cannot restore a lost
        // quorum.
        let moves_votes = matches!(change, Some(Change::FinishJoint | Change::Voters(_)));
        if !moves_votes && let Some(heir) = self.heir(view) {
            self.change.spawn(async move {
                drop(raft.trigger().transfer_leader(heir).await);
                sleep(timers.scaled(ROUND_TIME * 10)).await;
            });
            return;
        }
        let change = match change {
            None => return,
            Some(Change::FinishJoint) => ChangeMembers::AddVoterIds(BTreeSet::new()),
            Some(Change::AddLearner(id)) => {
                ChangeMembers::AddNodes([(id, EmptyNode::new())].into())
            }
            Some(Change::Voters(voters)) => ChangeMembers::ReplaceAllVoters(voters),
            Some(Change::DropLearner(id)) => ChangeMembers::RemoveNodes([id].into()),
        };
        // Require that the membership is unchanged. The change was chosen for this membership, and may not suit
        // a later one.
        let unchanged = Precondition::LastMembershipLogId {
            last_membership_log_id: *metrics.membership_config.log_id(),
        };
        // A change that fails is retried in a later round, if it still applies.
        self.change.spawn(async move {
            drop(
                timeout(
                    timers.scaled(CHANGE_TIME_MAX),
                    raft.change_membership_if(change, true, [unchanged]),
                )
                .await,
            )
        });
    }

    /// Returns the voter that should take over leadership: any voter if this member is leaving, otherwise the voter
    /// assigned to this shard.
    fn heir(&mut self, view: &View) -> Option<MemberId> {
        if view.leaving.contains(&self.shared.id) || !view.voters.contains(&self.shared.id) {
            return view.voters.intersection(&view.current).next().copied();
        }
        let has_shards = self.shared.journal.member().shards > 1;
        let wanted = view
            .voters
            .iter()
            .cycle()
            .nth(self.shared.options.shard.into());
        let wanted = wanted.filter(|id| has_shards && !view.is_joint && view.current.contains(id));
        let steady = self.heir.filter(|(id, _)| Some(id) == wanted);
        self.heir = steady.or_else(|| wanted.map(|id| (*id, Instant::now())));
        let due = self
            .heir
            .take_if(|(_, since)| since.elapsed() >= STEADY_TIME_MIN);
        due.map(|(id, _)| id)
    }

    /// Starts a checkpoint if one is due. After each checkpoint, purges the entries that the
    /// previous checkpoint covers. If memory is short, purges all that it can.
    async fn compact(&mut self, metrics: &RaftMetrics<Types>) {
        let trigger = self.raft.trigger();
        if checkpoints::is_due(&self.shared) {
            drop(trigger.snapshot().await);
        }
        if metrics.snapshot > self.checkpointed
            && let Some(before) = std::mem::replace(&mut self.checkpointed, metrics.snapshot)
        {
            drop(trigger.purge_log(before.index).await);
        } else if let Some(newest) = metrics
            .snapshot
            .filter(|newest| metrics.purged < Some(*newest))
            && checkpoints::exceeded_log_bytes(&self.shared).is_some()
        {
            drop(trigger.purge_log(newest.index).await);
        }
        self.compressing.try_join_next();
        if self.compressing.is_empty()
            && let Some(applied) = metrics.last_applied
        {
            self.compressing
                .spawn(self.shared.journal.clone().compress(applied.index));
        }
    }
}
