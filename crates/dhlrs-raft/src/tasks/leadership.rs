//! Tells the store whether this member is the leader or a follower, and proposes the store's commit groups.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_path::NodeName;
use dhlrs_store::{StrongFault, StrongInput};
use openraft::async_runtime::WatchReceiver;
use openraft::impls::ProgressResponder;
use openraft::{Instant as _, ServerState};
use tokio::sync::watch;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval};

use crate::error::RaftError;
use crate::machine::Raft;
use crate::mutex::lock;
use crate::protocol::raft_config::{CommitGroup, MemberId, random};
use crate::state::{Lead, Shared};

/// The interval for polling Raft's state.
const LOOK_TIME: Duration = Duration::from_millis(25);
/// A leader that no quorum has acknowledged for this long stops accepting writes.
const QUORUM_AGE_MAX: Duration = Duration::from_millis(900);
/// A leader that has been silent for this long is no longer reported as the leader.
const HEARD_AGE_MAX: Duration = Duration::from_secs(1);

pub(crate) struct Leading {
    shared: Arc<Shared>,
    raft: Raft,
    proposals: watch::Receiver<CommitGroup>,
    look: Interval,
}

impl Leading {
    pub(crate) fn new(
        shared: Arc<Shared>,
        raft: Raft,
        proposals: watch::Receiver<CommitGroup>,
    ) -> Self {
        let mut look = interval(LOOK_TIME);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            shared,
            raft,
            proposals,
            look,
        }
    }

    pub(crate) async fn run(mut self) -> Result<(), RaftError> {
        loop {
            let term = self.follow().await?;
            // Once an entry of this term is applied, the outcome of all earlier entries is known.
            match StrongFault::NoEmptyEntry.is_planted()
                || self.propose(term, CommitGroup::default()).await
            {
                true => self.lead(term).await?,
                // While Raft hands over leadership, it refuses each proposal at once.
                false => _ = self.look.tick().await,
            }
        }
    }

    /// Notifies the store of each change of leader. Returns the Raft term once this member becomes the leader.
    async fn follow(&mut self) -> Result<u64, RaftError> {
        let mut told = None;
        loop {
            let heard = self.heard_leader();
            if told.as_ref() != Some(&heard) {
                let (id, leader) = heard.clone().unzip();
                self.shared
                    .to_store(StrongInput::Follows { leader })
                    .await?;
                self.shared.leader.send_replace(id);
                told = Some(heard);
            }
            if let Some(term) = self.term_as_leader().filter(|_| self.is_founded()) {
                return Ok(term);
            }
            tokio::select! {
                _ = self.look.tick() => {}
                () = self.shared.news.notified() => {}
            }
        }
    }

    /// Proposes the store's commit groups until a proposal fails, or leadership ends.
    async fn lead(&mut self, term: u64) -> Result<(), RaftError> {
        let lead = random()?;
        *lock(&self.shared.lead) = Some(Lead {
            id: lead,
            term,
            is_swept: false,
        });
        self.shared.to_store(StrongInput::Leads { lead }).await?;
        self.shared.leader.send_replace(Some(self.shared.id));
        loop {
            tokio::select! {
                changed = self.proposals.changed() => changed.map_err(|_| RaftError::closed())?,
                _ = self.look.tick() => match self.term_as_leader() == Some(term) {
                    true => continue,
                    false => return Ok(()),
                },
            }
            let commit_group = self.proposals.borrow_and_update().clone();
            if commit_group.lead != lead && !StrongFault::OldGroupProposed.is_planted() {
                continue;
            }
            let proposed = Instant::now();
            if !self.propose(term, commit_group).await {
                return Ok(());
            }
            lock(&self.shared.commits).add(proposed.elapsed());
        }
    }

    /// Proposes a commit group. Returns whether the group was applied before this member lost its quorum or its
    /// leadership of `term`.
    async fn propose(&mut self, term: u64, commit_group: CommitGroup) -> bool {
        let (responder, mut applied) = ProgressResponder::complete_only();
        let write = self
            .raft
            .write(commit_group)
            .with_leader(term)
            .responder(responder);
        if write.await.is_err() {
            return false;
        }
        loop {
            tokio::select! {
                biased;
                result = &mut applied => return matches!(result, Ok(Ok(_))),
                _ = self.look.tick() => if self.term_as_leader() != Some(term) {
                    return false;
                },
            }
        }
    }

    /// Returns the current leadership term. `None`: this member is not the Raft leader, or no quorum has acknowledged
    /// it recently.
    fn term_as_leader(&self) -> Option<u64> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let is_alone = metrics.membership_config.voter_ids().eq([self.shared.id]);
        let acknowledged = metrics.last_quorum_acked.as_ref();
        let has_quorum = is_alone
            || acknowledged
                .is_some_and(|at| at.elapsed() <= self.shared.timers.scaled(QUORUM_AGE_MAX));
        (metrics.state == ServerState::Leader && has_quorum).then_some(metrics.current_term)
    }

    /// Whether the store has already been initialised (has an incarnation), or the group has enough voters to
    /// initialise it.
    fn is_founded(&self) -> bool {
        let applied = self.shared.applied.borrow();
        let has_voters = matches!(
            applied.membership.get_joint_config().as_slice(),
            [voters] if voters.len() >= self.shared.options.size
        );
        applied.has_incarnation || has_voters
    }

    fn heard_leader(&self) -> Option<(MemberId, NodeName)> {
        let (leader, at) = (*lock(&self.shared.heard))?;
        let links = lock(&self.shared.links);
        let (_, link) = links
            .to(leader)
            .filter(|_| at.elapsed() <= self.shared.timers.scaled(HEARD_AGE_MAX))?;
        let is_in_vain = link.info.as_ref().is_some_and(|info| info.leads_in_vain);
        (!is_in_vain).then(|| (leader, link.name.clone()))
    }
}
