//! The types of actors that this process may run, and the process's calls in flight.

use std::any::TypeId;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use dhlrs_bag::Snapshot;
use dhlrs_raft::MemberId;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

use crate::actor::context::HostOptions;
use crate::actor::instance::Instance;
use crate::actor::mailbox::{Caller, Letter};
use crate::actor::{ACTOR_CALLS_MAX, Actor, ActorAnswer, ActorCall, Cancellation};
use crate::error::ClusterError;
use crate::layout::locks::session_bag;
use crate::member::{MemberHandle, WeakMember};
use crate::mutex::lock;
use crate::process::phase::Phase;
use crate::process::session::offers;

/// The capacity of the dispatcher's queue of local messages.
const MESSAGES_MAX: usize = 16 * ACTOR_CALLS_MAX;

pub(crate) struct Hosts {
    types: Mutex<BTreeMap<&'static str, Arc<Hosted>>>,
    to_dispatcher: mpsc::Sender<Local>,
    /// Tracks outstanding work: there is one receiver for each running method, and for each call that waits for its
    /// answer.
    work: watch::Sender<()>,
}

/// An actor type that this process hosts.
pub(crate) struct Hosted {
    id: TypeId,
    pub(super) run: fn(Instance) -> BoxFuture<'static, ()>,
    pub(crate) options: HostOptions,
    pub(crate) member: WeakMember,
    runtime: Handle,
}

impl Hosted {
    /// Returns the application's runtime, or the current runtime if the application's runtime has shut down.
    pub(super) fn runtime(&self) -> Handle {
        // A runtime that has ended cancels each new task at once.
        let probe = self.runtime.spawn(std::future::pending::<()>());
        let has_ended = probe.is_finished();
        probe.abort();
        if has_ended {
            Handle::current()
        } else {
            self.runtime.clone()
        }
    }
}

/// A message from this process to its dispatcher.
pub(crate) enum Local {
    Call(Letter),
    /// A cancellation to send to this host.
    Cancel(MemberId, Cancellation),
}

impl Hosts {
    pub(crate) fn new() -> (Arc<Self>, mpsc::Receiver<Local>) {
        let (to_dispatcher, messages) = mpsc::channel(MESSAGES_MAX);
        (
            Arc::new(Self {
                types: Mutex::default(),
                to_dispatcher,
                work: watch::Sender::default(),
            }),
            messages,
        )
    }

    pub(super) fn hosted(&self, actor: &str) -> Option<Arc<Hosted>> {
        lock(&self.types).get(actor).cloned()
    }

    /// Calls an actor of this process. `None`: the process has stopped meanwhile.
    pub(super) async fn call(&self, call: ActorCall) -> Option<ActorAnswer> {
        let (caller, answer) = oneshot::channel();
        match self
            .to_dispatcher
            .send(Local::Call(Letter::new(call, Caller::Here(caller))))
            .await
        {
            Ok(()) => answer.await.ok(),
            Err(_) => Some(ActorAnswer::NotHere),
        }
    }

    pub(super) fn cancel(&self, host: MemberId, cancellation: Cancellation) {
        drop(
            self.to_dispatcher
                .try_send(Local::Cancel(host, cancellation)),
        );
    }

    /// Closing waits until the returned guard is dropped. Check the phase only after calling this.
    pub(crate) fn begin_work(&self) -> watch::Receiver<()> {
        self.work.subscribe()
    }

    pub(crate) async fn at_rest(&self) {
        self.work.closed().await;
    }

    /// Drops the context values that the application supplied, because they may hold clones of the cluster.
    pub(crate) fn clear(&self) {
        let types = std::mem::take(&mut *lock(&self.types));
        drop(types);
    }
}

impl fmt::Debug for Hosts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hosts").finish_non_exhaustive()
    }
}

/// Lets this process host actors of a type, and waits until its session advertises the type. If no options are given,
/// the previous options remain.
pub(crate) async fn offer<A: Actor>(
    member: &MemberHandle,
    hosts: &Hosts,
    options: Option<HostOptions>,
) -> Result<(), ClusterError> {
    let process = &member.process;
    process.refuse_from(Phase::Leaving).await?;
    register::<A>(member, hosts, options)?;
    if process.phase() == Phase::Finishing {
        return Ok(());
    }
    process
        .offers
        .send_if_modified(|offers| offers.insert(A::NAME));
    let is_offered = |tree: &Snapshot, _| {
        let session = process.session.borrow().clone()?;
        offers(session_bag(tree)?.child(&session.label)?, A::NAME).then_some(())
    };
    Ok(process.first.store.published_when(is_offered).await?)
}

fn register<A: Actor>(
    member: &MemberHandle,
    hosts: &Hosts,
    options: Option<HostOptions>,
) -> Result<(), ClusterError> {
    let mut types = lock(&hosts.types);
    let options = match (types.get(A::NAME), options) {
        (Some(known), _) if known.id != TypeId::of::<A>() => {
            return Err(ClusterError::config(format!(
                "this process already hosts another type of actor that is called {}: rename one of the types",
                A::NAME
            )));
        }
        (Some(_), None) => return Ok(()),
        (_, options) => options.unwrap_or_default(),
    };
    A::check(&options)?;
    let hosted = Hosted {
        id: TypeId::of::<A>(),
        run: |instance| Box::pin(instance.run::<A>()),
        options,
        member: member.downgrade(),
        runtime: member.program_runtime().clone(),
    };
    types.insert(A::NAME, Arc::new(hosted));
    Ok(())
}
