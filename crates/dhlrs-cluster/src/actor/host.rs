//! Runs the actors of this process.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use dhlrs_bag::{Content, Precondition, Snapshot};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::actor::{ACTOR_CALLS_MAX, Actor, ActorAnswer, ActorCall, lock_name};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{ACTORS, Key, SESSIONS, only_if, set, value_of};
use crate::lock::{Held, Place, fenced_error};
use crate::process::{Process, lock};
use crate::session::offers;

/// An actor without a call for this long is stopped.
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);
/// The most actors that run in one process.
const ACTORS_MAX: usize = 100_000;

type Run = fn(Arc<Process>, String, mpsc::Receiver<Job>) -> BoxFuture<'static, ()>;

/// The types of actors that this process may run, and the way to them.
pub(crate) struct Hosts {
    types: Mutex<BTreeMap<&'static str, (TypeId, Run)>>,
    own_calls: mpsc::Sender<Job>,
}

pub(crate) struct Job {
    call: ActorCall,
    caller: Caller,
}

enum Caller {
    Here(oneshot::Sender<ActorAnswer>),
    Member(oneshot::Sender<Bytes>),
}

impl Job {
    fn answer(self, answer: ActorAnswer) {
        match self.caller {
            Caller::Here(caller) => drop(caller.send(answer)),
            Caller::Member(caller) => {
                drop(serde_json::to_vec(&answer).map(|bytes| caller.send(bytes.into())))
            }
        }
    }

    fn fail(self, error: &ClusterError) {
        // The end of this process is not the end of the caller's.
        let kind = match error.kind() {
            ClusterErrorKind::Closed => ClusterErrorKind::NoHost,
            kind => kind,
        };
        self.answer(ActorAnswer::Failed(kind, error.message().to_owned()));
    }
}

impl Hosts {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Job>) {
        let (own_calls, calls) = mpsc::channel(ACTOR_CALLS_MAX);
        let types = Mutex::default();
        (Self { types, own_calls }, calls)
    }

    /// Calls an actor of this process. `None`: the process has stopped meanwhile.
    pub(super) async fn call(&self, call: ActorCall) -> Option<ActorAnswer> {
        let (caller, answer) = oneshot::channel();
        let caller = Caller::Here(caller);
        match self.own_calls.send(Job { call, caller }).await {
            Ok(()) => answer.await.ok(),
            Err(_) => Some(ActorAnswer::NotHere),
        }
    }
}

/// Lets this process run actors of a type, and waits until its session says so.
pub(crate) async fn offer<A: Actor>(process: &Process) -> Result<(), ClusterError> {
    let run: Run = |process, name, jobs| Box::pin(run::<A>(process, name, jobs));
    let (known, _) = *lock(&process.hosts.types)
        .entry(A::NAME)
        .or_insert((TypeId::of::<A>(), run));
    if known != TypeId::of::<A>() {
        let message = format!(
            "this process hosts another type of actor that is called {}: rename one",
            A::NAME
        );
        return Err(ClusterError::config(message));
    }
    process
        .offers
        .send_if_modified(|offers| offers.insert(A::NAME));
    let is_offered = |tree: &Snapshot, _| {
        let own = process.session.borrow().clone()?;
        offers(tree.root().child(SESSIONS)?.child(&own.label)?, A::NAME).then_some(())
    };
    Ok(process.first.store.published_when(is_offered).await?)
}

/// Hands each call to the task of its actor, which it starts if there is none.
pub(crate) async fn host_actors(process: Arc<Process>, mut own_calls: mpsc::Receiver<Job>) {
    let Some(mut incoming) = process.member().take_incoming() else {
        return;
    };
    let mut running: BTreeMap<(String, String), mpsc::Sender<Job>> = BTreeMap::new();
    let mut tasks = JoinSet::new();
    loop {
        let job = tokio::select! {
            Some(job) = own_calls.recv() => job,
            Some(incoming) = incoming.recv() => match serde_json::from_slice(&incoming.bytes) {
                Ok(call) => Job { call, caller: Caller::Member(incoming.answer) },
                Err(_) => continue,
            },
            Some(ended) = tasks.join_next() => {
                if let Ok(key) = ended && running.get(&key).is_some_and(mpsc::Sender::is_closed) {
                    running.remove(&key);
                }
                continue;
            }
            else => return,
        };
        let key = (job.call.actor.clone(), job.call.name.clone());
        if running.get(&key).is_none_or(mpsc::Sender::is_closed) {
            let run = lock(&process.hosts.types)
                .get(key.0.as_str())
                .map(|(_, run)| *run);
            let Some(run) = run else {
                job.answer(ActorAnswer::NotHere);
                continue;
            };
            if tasks.len() >= ACTORS_MAX {
                let message = format!("the host runs {ACTORS_MAX} actors already");
                job.answer(ActorAnswer::Failed(ClusterErrorKind::Overloaded, message));
                continue;
            }
            let (sender, jobs) = mpsc::channel(ACTOR_CALLS_MAX);
            let (actor, ended) = (run(process.clone(), key.1.clone(), jobs), key.clone());
            tasks.spawn(actor.map(|()| ended));
            running.insert(key.clone(), sender);
        }
        match running.get(&key).map(|actor| actor.try_send(job)) {
            Some(Err(TrySendError::Full(job))) => {
                let message = format!(
                    "{ACTOR_CALLS_MAX} calls wait for the actor {} {:?}",
                    key.0, key.1
                );
                job.answer(ActorAnswer::Failed(ClusterErrorKind::Overloaded, message));
            }
            Some(Err(TrySendError::Closed(job))) => job.answer(ActorAnswer::NotHere),
            _ => {}
        }
    }
}

/// Runs one actor for as long as this process holds its lock, and its calls succeed.
async fn run<A: Actor>(process: Arc<Process>, name: String, mut jobs: mpsc::Receiver<Job>) {
    let failure = serve::<A>(&process, &name, &mut jobs).await.err();
    jobs.close();
    while let Some(job) = jobs.recv().await {
        match &failure {
            Some(error) if error.kind() == ClusterErrorKind::BadValue => job.fail(error),
            _ => job.answer(ActorAnswer::NotHere),
        }
    }
}

async fn serve<A: Actor>(
    process: &Arc<Process>,
    name: &str,
    jobs: &mut mpsc::Receiver<Job>,
) -> Result<(), ClusterError> {
    let Some(held) = Place::new(process.clone(), &lock_name(A::NAME, name))?
        .try_lock()
        .await?
    else {
        return Ok(());
    };
    let key = Key::of_text(name);
    let path = Path::from_labels([ACTORS, A::NAME, &key.label])?;
    // The local copy has the claim, and thus each write of the holders before.
    let (tree, revision) = process.first.copy()?;
    let stored = tree.stored_node(&path).map(value_of).transpose()?;
    drop(tree);
    let mut stored_at = stored.as_ref().map(|_| revision);
    let mut state: A = stored.unwrap_or_default();
    // Only the session is watched: a look at the claim after each change of the store would cost each actor its share.
    while let Some(Ok(Some(job))) = held
        .claim
        .while_alive(timeout(IDLE_TIME_MAX, jobs.recv()))
        .await
    {
        match execute(&held, (&path, &key), (&mut state, stored_at), &job.call).await {
            Ok((result, revision)) => {
                stored_at = Some(revision);
                job.answer(ActorAnswer::Done(result));
            }
            Err(error) => {
                job.fail(&error);
                break;
            }
        }
    }
    Ok(())
}

/// Runs a method, and writes the state under the fence. After an error, the state is not the stored one.
///
/// `stored_at` is a revision at which the store had this state; `None` if it had none. The write fails if somebody else has
/// changed the state since.
async fn execute<A: Actor>(
    held: &Held,
    (path, key): (&Path<'static>, &Key),
    (state, stored_at): (&mut A, Option<Revision>),
    call: &ActorCall,
) -> Result<(String, Revision), ClusterError> {
    let refuse = |what: &str| {
        let message = format!(
            "the method {} of the actor {} {:?} {what}",
            call.method, call.actor, call.name
        );
        ClusterError::new(ClusterErrorKind::BadValue, message)
    };
    let method = state
        .dispatch(&call.method, &call.arguments)
        .ok_or_else(|| refuse("does not exist at its host"))?;
    let result = AssertUnwindSafe(method).catch_unwind().await;
    let result =
        result.map_err(|_| refuse("has panicked; the state is as it was before the call"))??;
    let write = set(
        path.clone(),
        Some(Content::from_type(&*state)?),
        Some(key.attributes()?),
    );
    let store = &held.claim.process.first.store;
    let write = match stored_at {
        Some(revision) => store
            .transaction(vec![held.fence(), write.into()])
            .guard(path, revision),
        None => store.transaction(vec![held.fence(), only_if(Precondition::Missing, write)]),
    };
    match write.await.map_err(|error| fenced_error(error, 1)) {
        // The method has run, and may have had effects beside its state. So the call must not simply be repeated.
        Err(error) if error.is_transient() || error.kind() == ClusterErrorKind::Closed => Err(
            ClusterError::caused_by(ClusterErrorKind::OutcomeUnknown, error),
        ),
        written => written.map(|written| (result, written.revision)),
    }
}
