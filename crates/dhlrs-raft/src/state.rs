//! The state that the tasks of one member share.

pub(crate) mod calls;
pub(crate) mod checkpoints;
pub(crate) mod history;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

use dhlrs_engine::MemberInput;
use dhlrs_path::StoreName;
use dhlrs_store::{MemoryState, StrongInput};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;

use crate::disk::journal::Journal;
use crate::error::RaftError;
use crate::mutex::lock;
use crate::options::MemberOptions;
use crate::policy::catch_up::CatchUp;
use crate::policy::rollbacks::Rollbacks;
use crate::protocol::raft_config::{MemberId, Membership};
use crate::state::calls::Links;
use crate::state::checkpoints::Checkpoints;
use crate::state::history::History;
use crate::timers::{Stopwatch, Timers};

pub(crate) struct Shared {
    pub(crate) id: MemberId,
    pub(crate) options: MemberOptions,
    pub(crate) timers: Timers,
    pub(crate) store: StoreName,
    pub(crate) inputs: mpsc::Sender<(StoreName, MemberInput)>,
    pub(crate) journal: Journal,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) history: Arc<History>,
    pub(crate) links: Mutex<Links>,
    pub(crate) applied: watch::Sender<Applied>,
    /// The leader whose append was accepted last, and when. `None`: no append has been accepted.
    pub(crate) heard: Mutex<Option<(MemberId, Instant)>>,
    /// Notified when a message from a new leader arrives, or a link changes.
    pub(crate) news: Notify,
    /// The leader as last reported to the store; this member while it leads. `None`: no leader is known.
    pub(crate) leader: watch::Sender<Option<MemberId>>,
    /// The last term in which the store has led. `None`: it has not led yet.
    pub(crate) lead: Mutex<Option<Lead>>,
    pub(crate) catch_up: Mutex<CatchUp>,
    pub(crate) rollbacks: Mutex<Rollbacks>,
    /// The latencies between this member's proposals and their commits.
    pub(crate) commits: Mutex<Stopwatch>,
    /// The URL at which the process listens. `None`: no URL has been reported.
    pub(crate) address: Mutex<Option<String>>,
    pub(crate) memory: Mutex<MemoryState>,
    pub(crate) is_draining: AtomicBool,
    pub(crate) is_closing: AtomicBool,
    pub(crate) may_found: AtomicBool,
    /// Why the member is stopping. `None`: the member is running.
    pub(crate) stop: watch::Sender<Option<RaftError>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Lead {
    /// The number by which the store knows this leadership.
    pub(crate) id: u64,
    /// The Raft term.
    pub(crate) term: u64,
    /// Whether the store has removed the bag nodes that expired before it began to lead.
    pub(crate) is_swept: bool,
}

/// The state after the last applied entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Applied {
    /// `None`: no entry is applied.
    pub(crate) index: Option<u64>,
    pub(crate) membership: Arc<Membership>,
    pub(crate) has_incarnation: bool,
}

impl Shared {
    pub(crate) fn new(
        journal: Journal,
        options: MemberOptions,
        store: StoreName,
        inputs: mpsc::Sender<(StoreName, MemberInput)>,
        first_call: u64,
    ) -> Self {
        Self {
            id: journal.member().id,
            may_found: AtomicBool::new(!options.awaits_discovery),
            timers: Timers(options.election_timeout),
            history: Arc::new(History::new(journal.clone(), store.clone())),
            options,
            store,
            inputs,
            journal,
            checkpoints: Checkpoints::default(),
            links: Mutex::new(Links::new(first_call)),
            applied: watch::Sender::default(),
            heard: Mutex::default(),
            news: Notify::new(),
            leader: watch::Sender::default(),
            lead: Mutex::default(),
            catch_up: Mutex::default(),
            rollbacks: Mutex::default(),
            commits: Mutex::default(),
            address: Mutex::default(),
            memory: Mutex::default(),
            is_draining: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            stop: watch::Sender::default(),
        }
    }

    pub(crate) fn note_commit(&self, index: u64) {
        lock(&self.catch_up).note_commit(Instant::now(), self.timers, index);
    }

    /// Whether the local replica keeps up with the commits.
    pub(crate) fn is_current(&self) -> bool {
        let applied = self.applied.borrow().index;
        if let Some(index) = applied.filter(|_| *self.leader.borrow() == Some(self.id)) {
            self.note_commit(index);
        }
        lock(&self.catch_up).is_current(Instant::now(), self.timers, applied)
    }

    pub(crate) async fn to_store(&self, input: StrongInput) -> Result<(), RaftError> {
        self.to_node(MemberInput::Store(input)).await
    }

    pub(crate) async fn to_node(&self, input: MemberInput) -> Result<(), RaftError> {
        let sent = self.inputs.send((self.store.clone(), input)).await;
        sent.map_err(|_| RaftError::closed())
    }

    /// Stops the member. Only the first reason is kept.
    pub(crate) fn stop(&self, why: RaftError) {
        self.stop.send_modify(|stop| _ = stop.get_or_insert(why));
    }

    pub(crate) async fn stopped(&self) -> RaftError {
        let mut stop = self.stop.subscribe();
        let why = stop.wait_for(Option::is_some).await.ok();
        why.and_then(|why| why.clone())
            .unwrap_or_else(RaftError::closed)
    }

    pub(crate) async fn unless_stopped<T>(
        &self,
        future: impl Future<Output = T>,
    ) -> Result<T, RaftError> {
        tokio::select! {
            biased;
            value = future => Ok(value),
            why = self.stopped() => Err(why),
        }
    }
}
