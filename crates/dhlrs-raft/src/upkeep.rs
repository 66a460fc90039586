//! The periodic work of a member: its account for the others, founding, membership, and checkpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, EmptyNode, RaftMetrics, ServerState};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::error::{RaftError, RaftErrorKind};
use crate::founding::Founding;
use crate::membership::{Change, View};
use crate::message::{FORMAT, MemberInfo, Message};
use crate::raft_config::{LogId, MemberId, Raft, Types};
use crate::shared::{Shared, lock};

/// The pause between two rounds.
const ROUND_TIME: Duration = Duration::from_millis(50);
/// The time after which an unchanged account is sent again. A full queue may have dropped it.
const REPEAT_TIME: Duration = Duration::from_secs(5);
/// A member that has not answered the leader for this long is away.
const SILENCE_TIME_MAX: Duration = Duration::from_secs(2);
/// A member that lacks more entries is not current.
const LAG_ENTRIES_MAX: u64 = 100;
/// The time for which one change of the membership is waited for.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(2);
/// The time for which a voter must be current before it gets the lead of its shard.
const STEADY_TIME_MIN: Duration = Duration::from_secs(10);

pub(crate) struct Upkeep {
    shared: Arc<Shared>,
    raft: Raft,
    /// The member of the cluster's first store, whose group this one has too. `None`: this is that member.
    first: Option<Arc<Shared>>,
    founding: Founding,
    /// When the account was last sent to all links.
    repeated: Instant,
    /// The term in which this member leads, and since when. `None`: it does not lead.
    leads: Option<(u64, Instant)>,
    /// The voter that is to lead this shard, and since when it has been current.
    heir: Option<(MemberId, Instant)>,
    /// The last entry of the newest checkpoint that Raft knows.
    checkpointed: Option<LogId>,
    /// The one call of Raft that may wait long.
    change: JoinSet<()>,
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
            change: JoinSet::new(),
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
            let view = self.view(&metrics, &linked);
            let info = self.info(&linked, view.as_ref());
            self.send_info(&info).await;
            if let Some(twin) = linked.iter().position(|other| other.id == info.id) {
                // Either one may be the copy, so the other must get this member's account, and stop too.
                sleep(ROUND_TIME * 4).await;
                return Err(RaftError::copied(&names[twin]));
            }
            while self.change.try_join_next().is_some() {}
            if self.change.is_empty() {
                match view {
                    Some(view) => self.govern(&view),
                    None => self.found(&info, &linked, &metrics),
                }
            }
            // While the log fails, Raft may wait for it and take no commands.
            if self.shared.journal.failure().is_none() {
                self.compact(&metrics).await;
            }
            sleep(ROUND_TIME).await;
        }
    }

    fn info(&self, linked: &[MemberInfo], view: Option<&View>) -> MemberInfo {
        let member = self.shared.journal.member();
        MemberInfo {
            format: FORMAT,
            id: member.id,
            group: member.group,
            founder: member
                .group
                .is_none()
                .then(|| Founding::choice(member.id, linked)),
            has_incarnation: self.shared.applied.borrow().has_incarnation,
            is_closing: self.shared.is_closing.load(Ordering::Relaxed),
            shards: member.shards,
            size: self.shared.options.size,
            away: view.map(|view| view.away.clone()).unwrap_or_default(),
        }
    }

    async fn send_info(&mut self, info: &MemberInfo) {
        let (mut outdated, repeats) = (Vec::new(), self.repeated.elapsed() >= REPEAT_TIME);
        if repeats {
            self.repeated = Instant::now();
        }
        {
            let mut links = lock(&self.shared.links);
            links.away.clone_from(&info.away);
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

    /// Founds the group if that is due, or goes on with a founding that a crash has interrupted.
    fn found(&mut self, info: &MemberInfo, linked: &[MemberInfo], metrics: &RaftMetrics<Types>) {
        let (journal, id) = (self.shared.journal.clone(), self.shared.id);
        match (info.group, &self.first) {
            (None, None) if !self.shared.may_found.load(Ordering::Relaxed) => {}
            (None, None) => {
                if self
                    .founding
                    .is_due(Instant::now(), info, self.shared.options.size, linked)
                {
                    journal.join(id);
                }
            }
            (None, Some(first)) => {
                let first = first.journal.clone();
                if let Some(group) = first.member().group {
                    self.change.spawn(async move {
                        // After a crash, the first store must not join another group than this one.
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

    /// `None`: this member does not lead.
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
        let fits = |info: &&MemberInfo| {
            (info.group.is_none() || info.group == own.group)
                && info.shards == own.shards
                && info.format == FORMAT
        };
        let linked: BTreeMap<_, _> = linked
            .iter()
            .filter(fits)
            .map(|info| (info.id, info.is_closing))
            .collect();
        let mut view = View {
            size: self.shared.options.size,
            is_joint: membership.get_joint_config().len() > 1,
            voters: membership.voter_ids().collect(),
            learners: membership.learner_ids().collect(),
            ..View::default()
        };
        let mut links = lock(&self.shared.links);
        links
            .answered
            .retain(|id, _| membership.get_node(id).is_some());
        for (id, _) in membership.nodes().filter(|(id, _)| **id != own.id) {
            let answered = links.answered.get(id).filter(|at| **at >= since);
            let matched = metrics.replication.as_ref().and_then(|all| *all.get(id)?);
            let lag = matched
                .zip(metrics.last_log_index)
                .map(|(matched, last)| last.saturating_sub(matched.index));
            if linked.get(id) == Some(&true)
                || now - *answered.unwrap_or(&since) >= SILENCE_TIME_MAX
            {
                view.away.insert(*id);
            } else if linked.contains_key(id) && lag.is_some_and(|lag| lag <= LAG_ENTRIES_MAX) {
                view.current.insert(*id);
            }
        }
        Some(View { linked, ..view })
    }

    /// Makes the next change of the membership, or hands the lead to another voter.
    fn govern(&mut self, view: &View) {
        let raft = self.raft.clone();
        if let Some(heir) = self.heir(view) {
            self.change.spawn(async move {
                drop(raft.trigger().transfer_leader(heir).await);
                sleep(ROUND_TIME * 10).await;
            });
            return;
        }
        let change = match view.next_change() {
            None => return,
            Some(Change::FinishJoint) => ChangeMembers::AddVoterIds(BTreeSet::new()),
            Some(Change::AddLearner(id)) => {
                ChangeMembers::AddNodes([(id, EmptyNode::new())].into())
            }
            Some(Change::Voters(voters)) => ChangeMembers::ReplaceAllVoters(voters),
            Some(Change::DropLearner(id)) => ChangeMembers::RemoveNodes([id].into()),
        };
        // A change that fails is made again in a later round, if it still applies.
        self.change.spawn(async move {
            drop(timeout(CHANGE_TIME_MAX, raft.change_membership(change, true)).await)
        });
    }

    /// The voter that is to lead in place of this member: any if this one is closing, or else the one for this shard.
    fn heir(&mut self, view: &View) -> Option<MemberId> {
        if self.shared.is_closing.load(Ordering::Relaxed) {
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

    /// Begins a checkpoint if one is due. After each one, it purges the entries up to the one before.
    async fn compact(&mut self, metrics: &RaftMetrics<Types>) {
        let (shared, trigger) = (&self.shared, self.raft.trigger());
        if shared
            .checkpoints
            .is_due(shared.options.checkpoint_bytes_min)
        {
            drop(trigger.snapshot().await);
        }
        if metrics.snapshot > self.checkpointed
            && let Some(before) = std::mem::replace(&mut self.checkpointed, metrics.snapshot)
        {
            drop(trigger.purge_log(before.index).await);
        }
    }
}
