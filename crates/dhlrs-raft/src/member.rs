//! One running member of a Raft group.

use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use dhlrs_engine::{MemberInput, MemberOutput};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_store::StrongInput;
use dhlrs_wire::{ClusterReport, Problem};
use openraft::async_runtime::WatchReceiver;
use openraft::base::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

use crate::disk::files::blocking;
use crate::disk::journal::Journal;
use crate::disk::log::{Checkpoint, MemberLog};
use crate::disk::spans::entries_upto;
use crate::error::{RaftError, RaftErrorKind};
use crate::machine::{Machine, Raft};
use crate::mutex::lock;
use crate::network::Network;
use crate::options::MemberOptions;
use crate::protocol::message::{Answer, Call};
use crate::protocol::raft_config::{CommitGroup, MemberId, StoredMembership, random};
use crate::report::roster::Roster;
use crate::report::status::{MemberStatus, status};
use crate::state::Shared;
use crate::state::calls::CallError;
use crate::tasks::call_server::{IncomingCall, Serving};
use crate::tasks::departure::Departure;
use crate::tasks::history_copy::copy_history;
use crate::tasks::leadership::Leading;
use crate::tasks::read_barrier::{answer_store, confirm};
use crate::tasks::upkeep::Upkeep;
use crate::timers::Timers;

/// The maximum number of application calls queued for [`Member::take_incoming`]'s receiver.
const INCOMING_CALLS_MAX: usize = 4_096;
/// How long to wait for Raft's tasks to stop.
const SHUTDOWN_TIME_MAX: Duration = Duration::from_millis(300);

/// The pair of channels between a member and the node that hosts its strong store.
#[derive(Debug)]
pub struct Port {
    /// The name of the store.
    pub store: StoreName,
    /// Messages to the node.
    pub inputs: mpsc::Sender<(StoreName, MemberInput)>,
    /// Messages from the node.
    pub outputs: mpsc::Receiver<MemberOutput>,
}

/// A running member. Dropping this value stops the member without notifying the other members.
pub struct Member {
    shared: Arc<Shared>,
    raft: Raft,
    task: Mutex<Option<JoinHandle<()>>>,
    incoming: Mutex<Option<mpsc::Receiver<IncomingCall>>>,
    _stops: StopsOnDrop,
}

struct StopsOnDrop(Arc<Shared>);

impl Drop for StopsOnDrop {
    fn drop(&mut self) {
        self.0.stop(RaftError::closed());
    }
}

impl Member {
    /// Installs the log's checkpoint in the store, and starts Raft. It does not wait for other members. A process runs
    /// one member per store. `first` is the member for the cluster's first store, or `None` when starting that member
    /// itself.
    ///
    /// # Errors
    ///
    /// [`Unreadable`](RaftErrorKind::Unreadable) if the store refuses the checkpoint; [`Closed`](RaftErrorKind::Closed).
    pub async fn start(
        log: MemberLog,
        options: MemberOptions,
        port: Port,
        first: Option<&Self>,
    ) -> Result<Self, RaftError> {
        let journal = Journal::new(
            log.files,
            log.member,
            log.content,
            Timers(options.election_timeout),
        );
        let shared = Arc::new(Shared::new(
            journal,
            options,
            port.store,
            port.inputs,
            random()?,
        ));
        let stops = StopsOnDrop(shared.clone());
        let (to_program, incoming) = mpsc::channel(INCOMING_CALLS_MAX);
        let (started, has_started) = oneshot::channel();
        let tasks = Tasks {
            shared: shared.clone(),
            first: first.map(|first| first.shared.clone()),
            raft: Arc::default(),
            running: JoinSet::new(),
        };
        let task = tokio::spawn(tasks.run(port.outputs, to_program, log.checkpoint, started));
        let Ok(raft) = has_started.await else {
            return Err(shared.stopped().await);
        };
        Ok(Self {
            shared,
            raft,
            task: Mutex::new(Some(task)),
            incoming: Mutex::new(Some(incoming)),
            _stops: stops,
        })
    }

    /// The id of this member.
    #[must_use]
    pub fn id(&self) -> MemberId {
        self.shared.id
    }

    /// Signals that discovery has run, so this member may bootstrap a group if no other process has a group.
    pub fn allow_founding(&self) {
        self.shared.may_found.store(true, Ordering::Relaxed);
    }

    /// The state of the group, as this member sees it now.
    #[must_use]
    pub fn status(&self) -> MemberStatus {
        let membership = self.membership();
        // In a joint membership, the last set contains the future voters.
        let voters = membership.get_joint_config().last().into_iter().flatten();
        status(&self.shared, &voters.copied().collect::<Vec<_>>())
    }

    /// Sets the URL that member lists show for this member.
    pub fn set_address(&self, url: String) {
        *lock(&self.shared.address) = Some(url);
    }

    /// Returns the group's report for the status, and the problems of its members. `name` is this member's name.
    #[must_use]
    pub fn survey(&self, name: &NodeName, status: &MemberStatus) -> (ClusterReport, Vec<Problem>) {
        let shared = &self.shared;
        let server = self.raft.server_metrics().borrow_watched().clone();
        let is_draining = shared.is_draining.load(Ordering::Relaxed);
        let drain = is_draining.then(|| Departure::of(shared, &self.raft).drain_state());
        let size = status.voters.max(status.size);
        let running = match !status.has_incarnation && status.voters < size {
            true => size.min(status.able_to_vote),
            false => status.voters_alive,
        };
        let links = lock(&shared.links);
        let roster = Roster::new(shared, &links, server.membership_config.membership());
        let report = ClusterReport {
            leader: status
                .leader
                .as_ref()
                .or(status.leads.then_some(name))
                .cloned(),
            running: running as u64,
            size: size as u64,
            roster: roster.rows(name),
            lag: status.committed.saturating_sub(status.applied),
            elections: server.vote.leader_id.term,
            syncs: shared.journal.syncs().timing(),
            commits: lock(&shared.commits).timing(),
            drain,
        };
        (report, roster.problems())
    }

    /// Sets the line that `dhlrs status` shows as the state of the store.
    pub async fn describe(&self, line: String) {
        let _ = self.shared.to_store(StrongInput::State(line)).await;
    }

    /// Sets the phase and the problems that the status shows for the store.
    pub async fn report(&self, report: dhlrs_wire::MemberReport) {
        let _ = self
            .shared
            .to_store(StrongInput::Report(Box::new(report)))
            .await;
    }

    /// Waits until the local replica has applied every entry that is committed now. Without a quorum, the call waits
    /// indefinitely.
    pub async fn confirm(&self) {
        // Unboxed, the nested futures of openraft take a caller's crate over the compiler's recursion limit.
        let confirmed: BoxFuture<'_, ()> = Box::pin(confirm(&self.shared, &self.raft));
        confirmed.await;
    }

    /// Calls the program at another member, which receives the call from [`take_incoming`](Self::take_incoming).
    ///
    /// # Errors
    ///
    /// [`CallError`] indicates whether the call may have taken effect.
    pub async fn call(
        &self,
        to: MemberId,
        bytes: Bytes,
        time_max: Duration,
    ) -> Result<Bytes, CallError> {
        match self
            .shared
            .call(to, Call::Application(bytes), Some(time_max))
            .await?
        {
            Answer::Application(bytes) => Ok(bytes),
            _ => Err(CallError::Unanswered),
        }
    }

    /// The receiver for application calls from other members. `None`: it has already been taken.
    pub fn take_incoming(&self) -> Option<mpsc::Receiver<IncomingCall>> {
        lock(&self.incoming).take()
    }

    /// Waits until the member has stopped, and returns why.
    pub async fn stopped(&self) -> RaftError {
        self.shared.stopped().await
    }

    /// Notifies the other members that this member is closing. Returns once this member has given up leadership and,
    /// unless the group needs it as a voter, its vote. The handover may never finish, so the caller must set a timeout.
    pub async fn hand_over(&self) {
        const LOOK_TIME: Duration = Duration::from_millis(20);
        self.shared.is_closing.store(true, Ordering::Relaxed);
        loop {
            sleep(LOOK_TIME).await;
            if self.has_told_all() && !Departure::of(&self.shared, &self.raft).is_handing_over {
                return;
            }
        }
    }

    /// Returns a human-readable warning if stopping this member now would harm the group. `None`: stopping is safe.
    #[must_use]
    pub fn stop_warning(&self) -> Option<&'static str> {
        Departure::of(&self.shared, &self.raft).warning()
    }

    /// Stops the member, and waits until its tasks have ended.
    pub async fn stop(&self) {
        self.shared.stop(RaftError::closed());
        let task = lock(&self.task).take();
        if let Some(task) = task {
            let _ = task.await;
        }
    }

    /// Unlocks the directory of a stopped member, as soon as no write is in progress.
    pub async fn release_directory(&self) {
        let files = self.shared.journal.files.clone();
        let _ = tokio::task::spawn_blocking(move || files.release()).await;
    }

    /// Whether this member is a voter, and at least one other voter is not known to be closing.
    #[must_use]
    pub fn has_unclosed_partners(&self) -> bool {
        let membership = self.membership();
        let links = lock(&self.shared.links);
        let account = |id| {
            links
                .info_of(id)
                .or_else(|| Some(&links.departed.get(&id)?.1))
        };
        let is_unclosed = |id| account(id).is_none_or(|info| !info.is_closing);
        membership.voter_ids().any(|id| id == self.id()) && membership.voter_ids().any(is_unclosed)
    }

    fn membership(&self) -> Arc<StoredMembership> {
        let metrics = self.raft.server_metrics();
        metrics.borrow_watched().membership_config.clone()
    }

    fn has_told_all(&self) -> bool {
        let links = lock(&self.shared.links);
        let mut sent = links.by_number.values().map(|link| link.sent.as_ref());
        sent.all(|sent| sent.is_some_and(|info| info.is_closing))
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member")
            .field("id", &self.id())
            .finish_non_exhaustive()
    }
}

/// Owns all tasks of a member, and cancels the tasks when the member stops.
struct Tasks {
    shared: Arc<Shared>,
    first: Option<Arc<Shared>>,
    raft: Arc<OnceLock<Raft>>,
    running: JoinSet<Result<(), RaftError>>,
}

impl Tasks {
    async fn run(
        mut self,
        outputs: mpsc::Receiver<MemberOutput>,
        incoming: mpsc::Sender<IncomingCall>,
        checkpoint: Option<(Checkpoint, Vec<Vec<u8>>)>,
        started: oneshot::Sender<Raft>,
    ) {
        let shared = self.shared.clone();
        let run = async {
            let raft = self.start(outputs, incoming, checkpoint).await?;
            let _ = started.send(raft);
            let ended = self.running.join_next().await;
            ended.unwrap_or(Ok(Ok(()))).unwrap_or_else(|error| {
                let message = format!("the member has stopped, because its {error}");
                Err(RaftError::new(RaftErrorKind::Closed, message))
            })
        };
        let ended = shared.unless_stopped(run).await.flatten();
        shared.stop(ended.err().unwrap_or_else(RaftError::closed));
        self.running.shutdown().await;
        // Raft may be waiting for the log writer, which has already stopped.
        shared.journal.abandon();
        if let Some(raft) = self.raft.get() {
            let _ = timeout(SHUTDOWN_TIME_MAX, raft.shutdown()).await;
        }
        shared.journal.abandon();
    }

    async fn start(
        &mut self,
        outputs: mpsc::Receiver<MemberOutput>,
        incoming: mpsc::Sender<IncomingCall>,
        checkpoint: Option<(Checkpoint, Vec<Vec<u8>>)>,
    ) -> Result<Raft, RaftError> {
        let shared = self.shared.clone();
        let (to_machine, answers) = mpsc::channel(1);
        let (proposal, proposals) = watch::channel(CommitGroup::default());
        let (confirm, asked) = watch::channel(0);
        let serving = Serving {
            shared: shared.clone(),
            raft: self.raft.clone(),
            answers: to_machine,
            proposal,
            confirm,
            incoming,
            raft_calls: JoinSet::new(),
            application_calls: JoinSet::new(),
        };
        self.spawn(serving.run(outputs));
        self.spawn(shared.journal.clone().write());
        let spans = shared.history.spans.clone();
        let applied = checkpoint
            .as_ref()
            .and_then(|(own, _)| own.meta.last_log_id);
        if let Err(error) = blocking(move || spans.tidy(entries_upto(applied))).await {
            tracing::warn!(%error, "an interrupted copy of the history cannot be deleted");
        }
        shared
            .to_store(StrongInput::LogFiles(shared.history.clone()))
            .await?;
        let machine = Machine::start(shared.clone(), answers, checkpoint).await?;
        let (network, journal) = (Network(shared.clone()), shared.journal.clone());
        let config = shared.timers.raft_config().validate();
        let config =
            config.map_err(|error| RaftError::new(RaftErrorKind::Config, error.to_string()))?;
        let raft = Raft::new(shared.id, Arc::new(config), network, journal, machine).await;
        let raft = raft.map_err(|fatal| {
            RaftError::new(
                RaftErrorKind::Damaged,
                format!("Raft cannot start: {fatal}"),
            )
        })?;
        let raft = self.raft.get_or_init(|| raft).clone();
        self.spawn(copy_history(shared.clone()));
        self.spawn(answer_store(shared.clone(), raft.clone(), asked));
        self.running
            .spawn(Leading::new(shared.clone(), raft.clone(), proposals).run());
        self.running
            .spawn(Upkeep::new(shared, raft.clone(), self.first.take()).run());
        Ok(raft)
    }

    fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.running.spawn(async move {
            task.await;
            Ok(())
        });
    }
}
