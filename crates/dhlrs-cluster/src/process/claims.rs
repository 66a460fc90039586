//! Claims: the bag nodes by which a session holds a lock or an item of a queue.
//!
//! A claim has the label `S-n`, where S is the session. It has one owner in its process. When the owner is dropped, the claim
//! is released; if that fails, housekeeping finds it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Snapshot};
use dhlrs_path::Path;
use futures_util::StreamExt;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::locks::is_of_lock;
use crate::mutex::lock;
use crate::process::Process;
use crate::process::chore::{Chore, WRITES_IN_FLIGHT_MAX, do_all};
use crate::process::phase::Phase;
use crate::process::returning::{Return, returning};
use crate::process::session::Session;
use crate::process::shard::RETRY_TIME;

/// The most dropped claims that wait for their release. Housekeeping finds further ones.
const DROPPED_MAX: usize = 4_096;
/// The most acknowledgements in flight. The rest of the outbox stays free for other writes.
const ENDINGS_MAX: usize = 512;
/// A program that stops drops its jobs just before it closes. So their return waits this long, unless a `take` comes.
const GRACE_TIME: Duration = Duration::from_millis(50);

/// The claims of this process.
#[derive(Debug)]
pub(crate) struct Claims {
    state: Mutex<State>,
    has_dropped: Notify,
    /// The number of dropped jobs for whose return a caller has asked.
    awaited_jobs: watch::Sender<u64>,
    /// The number of dropped jobs whose return was attempted.
    returned_jobs: watch::Sender<u64>,
    pub(crate) endings: Semaphore,
}

#[derive(Debug, Default)]
struct State {
    last_number: u64,
    has_taken_jobs: bool,
    /// The claims that have an owner, by their labels.
    owned: BTreeMap<String, Owned>,
    dropped: Vec<Path<'static>>,
    /// The number of jobs that were ever dropped.
    dropped_jobs: u64,
    /// The [write-backs](Owned::write_back) that are due. Each stands for a call of the program, and none may be left out.
    write_backs: Vec<Vec<GuardedEdit>>,
    /// The labels of the newest dropped claims with a [`Claim::returns_as`].
    reasons: VecDeque<(String, Return)>,
}

#[derive(Debug, Default)]
struct Owned {
    /// When the try of the job counts as failed. `None`: never.
    deadline: Option<Instant>,
    /// The edits that bring back a job which is being removed before the program has it. `None`: it is not.
    write_back: Option<Vec<GuardedEdit>>,
}

impl Claims {
    pub(crate) fn new() -> Self {
        Self {
            state: Mutex::default(),
            has_dropped: Notify::new(),
            awaited_jobs: watch::Sender::default(),
            returned_jobs: watch::Sender::default(),
            endings: Semaphore::new(ENDINGS_MAX),
        }
    }

    pub(crate) fn is_owned(&self, label: &str) -> bool {
        lock(&self.state).owned.contains_key(label)
    }

    pub(crate) fn has_any(&self) -> bool {
        !lock(&self.state).owned.is_empty()
    }

    /// Whether a claim of this process is past its deadline, or has no owner and no release under way.
    pub(crate) fn is_abandoned(&self, claim: BagNode<'_>) -> bool {
        let state = lock(&self.state);
        match state.owned.get(claim.label().as_str()) {
            Some(owned) => owned.is_overdue(),
            None => !state.dropped.contains(&claim.path()),
        }
    }

    /// Takes their jobs from the calls of `pop` that are under way.
    pub(crate) fn cancel_pops(&self) {
        let state = &mut *lock(&self.state);
        for edits in state
            .owned
            .values_mut()
            .filter_map(|owned| owned.write_back.take())
        {
            state.write_backs.push(edits);
            state.dropped_jobs += 1;
        }
        self.has_dropped.notify_one();
    }

    /// Whether this process has ever tried to take a job.
    pub(crate) fn has_taken_jobs(&self) -> bool {
        lock(&self.state).has_taken_jobs
    }

    pub(crate) fn has_unreturned_jobs(&self) -> bool {
        lock(&self.state).dropped_jobs > *self.returned_jobs.borrow()
    }
}

impl Owned {
    fn is_overdue(&self) -> bool {
        self.deadline
            .is_some_and(|deadline| deadline <= Instant::now())
    }
}

/// The owner of a claim. It exists before the claim is written.
pub(crate) struct Claim {
    pub(crate) process: Arc<Process>,
    pub(crate) session: Session,
    pub(crate) label: String,
    pub(crate) path: Path<'static>,
    /// Whether the tree may have the claim.
    may_exist: bool,
    /// Why its job returns if the claim is dropped. `None`: the program has dropped the job, or the claim is for a lock.
    pub(crate) returns_as: Option<Return>,
}

impl Claim {
    /// A new claim in a bag. It waits while the process has no session.
    pub(crate) async fn new(
        process: &Arc<Process>,
        bag: &Path<'static>,
    ) -> Result<Self, ClusterError> {
        let session = Session::of(process).await?;
        process.refuse_from(Phase::Leaving).await?;
        let mut state = lock(&process.claims.state);
        state.last_number += 1;
        state.has_taken_jobs |= !is_of_lock(bag);
        let label = format!("{}-{}", session.label, state.last_number);
        let path = bag.child(&label)?;
        state.owned.insert(label.clone(), Owned::default());
        Ok(Self {
            process: process.clone(),
            session,
            label,
            path,
            may_exist: true,
            returns_as: None,
        })
    }

    pub(crate) fn set_deadline(&self, after: Option<Duration>) {
        self.change(|owned| {
            owned.deadline = after.and_then(|after| Instant::now().checked_add(after))
        });
    }

    /// Returns false if the process is leaving, and would no longer write the job back.
    pub(crate) fn set_write_back(&self, edits: Vec<GuardedEdit>) -> bool {
        self.change(|owned| {
            owned.write_back = (self.process.phase() < Phase::Leaving).then_some(edits);
            owned.write_back.is_some()
        })
    }

    /// Returns false if it is too late.
    pub(crate) fn cancel_write_back(&self) -> bool {
        self.change(|owned| owned.write_back.take().is_some())
    }

    fn change<T: Default>(&self, change: impl FnOnce(&mut Owned) -> T) -> T {
        lock(&self.process.claims.state)
            .owned
            .get_mut(&self.label)
            .map(change)
            .unwrap_or_default()
    }

    /// Notes that the tree does not have the claim, so that it needs no release.
    pub(crate) fn note_gone(&mut self) {
        self.may_exist = false;
    }

    /// Runs a future for as long as the claim's session lasts. `None`: the session is lost.
    pub(crate) async fn while_alive<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.session.lost(&self.process) => None,
            value = future => Some(value),
        }
    }

    /// Waits until the session is lost, or the claim is gone. The local copy must have had the claim.
    pub(crate) async fn lost(&self) {
        let is_gone = |tree: &Snapshot, _| tree.stored_node(&self.path).is_none().then_some(());
        self.while_alive(self.process.first.store.published_when(is_gone))
            .await;
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let claims = &self.process.claims;
        let mut state = lock(&claims.state);
        let write_back = state
            .owned
            .remove(&self.label)
            .and_then(|owned| owned.write_back);
        if !self.may_exist {
            return;
        }
        let panic =
            std::thread::panicking().then(|| Return::Failed("its worker has panicked".to_owned()));
        if let Some(reason) = self.returns_as.take().or(panic) {
            if state.reasons.len() == DROPPED_MAX {
                state.reasons.pop_front();
            }
            state.reasons.push_back((self.label.clone(), reason));
        }
        match write_back {
            Some(edits) => state.write_backs.push(edits),
            None if state.dropped.len() == DROPPED_MAX
                || self.process.phase() == Phase::Leaving =>
            {
                return;
            }
            None => state.dropped.push(self.path.clone()),
        }
        state.dropped_jobs += u64::from(!is_of_lock(&self.path));
        claims.has_dropped.notify_one();
    }
}

impl std::fmt::Debug for Claim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Claim({})", self.path)
    }
}

/// The write that releases a claim. `None`: it is that of a job, and this tree does not have it.
pub(crate) fn releasing(
    process: &Process,
    tree: &Snapshot,
    claim: &Path<'static>,
) -> Option<Chore> {
    if is_of_lock(claim) {
        return Some(vec![Edit::Remove { path: claim.clone() }.into()].into());
    }
    let job = tree.stored_node(claim)?;
    returning(job, &reason_of_return(process, job.label().as_str())).ok()
}

fn reason_of_return(process: &Process, label: &str) -> Return {
    let (is_local, state) = (process.has_made(label), lock(&process.claims.state));
    let failed = |error: &str| Return::Failed(error.to_owned());
    match state.reasons.iter().rfind(|(dropped, _)| dropped == label) {
        Some((_, reason)) => reason.clone(),
        None if !is_local => failed("its worker has died, or lost its session"),
        None if state.owned.get(label).is_some_and(Owned::is_overdue) => {
            failed("its worker has exceeded the deadline")
        }
        None if process.phase() == Phase::Serving => failed("its worker has dropped it"),
        None => Return::Interrupted,
    }
}

/// Waits until the return of each job that was dropped so far has been attempted.
pub(crate) async fn return_dropped_jobs(process: &Process) {
    let claims = &process.claims;
    if claims.has_unreturned_jobs() {
        let (dropped, mut returned) = (
            lock(&claims.state).dropped_jobs,
            claims.returned_jobs.subscribe(),
        );
        claims
            .awaited_jobs
            .send_modify(|awaited| *awaited = dropped.max(*awaited));
        tokio::select! {
            _ = returned.wait_for(|returned| *returned >= dropped) => {}
            _ = process.ended() => {}
        }
    }
}

/// Releases claims as their owners are dropped. Each release follows the write that made the claim, in the same outbox.
pub(crate) async fn release_dropped(process: Arc<Process>) {
    let (claims, mut returned) = (&process.claims, 0);
    loop {
        claims.has_dropped.notified().await;
        if claims.has_unreturned_jobs() {
            drop(
                timeout(
                    GRACE_TIME,
                    claims
                        .awaited_jobs
                        .subscribe()
                        .wait_for(|awaited| *awaited > returned),
                )
                .await,
            );
        }
        let (dropped, write_backs) = {
            let mut state = lock(&claims.state);
            returned = state.dropped_jobs;
            (
                std::mem::take(&mut state.dropped),
                std::mem::take(&mut state.write_backs),
            )
        };
        let Ok((tree, _)) = process.first.copy() else {
            return;
        };
        let chores = dropped
            .iter()
            .filter_map(|claim| releasing(&process, &tree, claim))
            .collect();
        drop(tree);
        futures_util::stream::iter(write_backs)
            .for_each_concurrent(WRITES_IN_FLIGHT_MAX, |edits| write_back(&process, edits))
            .await;
        do_all(&process, &process.first, chores).await;
        claims.returned_jobs.send_replace(returned);
    }
}

/// Housekeeping cannot find a job that is no longer in the tree, so this does not give up without a word.
async fn write_back(process: &Process, edits: Vec<GuardedEdit>) {
    while let Err(error) = Chore::from(edits.clone())
        .write(process, &process.first)
        .await
    {
        match error.kind() {
            _ if error.is_transient() => sleep(RETRY_TIME).await,
            // The outbox goes on with it.
            ClusterErrorKind::OutcomeUnknown => return,
            _ => {
                return process.warn(&format!(
                    "the job of a cancelled `pop` may be lost: {error}"
                ));
            }
        }
    }
}
