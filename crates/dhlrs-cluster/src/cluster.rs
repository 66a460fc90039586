//! A running member of a cluster, and the way to its primitives.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use dhlrs_node::{Node, PublicKey, StoreHandle};
use dhlrs_path::{NodeName, StoreAddress};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use crate::actor::context::HostOptions;
use crate::actor::{Actor, ActorRef};
use crate::closing::{Phase, supervise};
use crate::config::ClusterConfig;
use crate::error::ClusterError;
use crate::lock::{DLock, Place};
use crate::map::DHashMap;
use crate::map::sharded::ShardedMap;
use crate::process::{Process, lock};
use crate::queue::DQueue;
use crate::queue::options::QueueOptions;
use crate::start::{Prepared, become_ready};
use crate::status::Look;
use crate::threads::Threads;
use crate::topic::DPubSub;

/// The time for which [`Cluster::finish`] stays for the other voters.
const STAY_TIME_MAX: Duration = Duration::from_secs(30);

/// This process as a member of a cluster. Cheap to clone; each primitive holds a clone.
///
/// When the last clone is dropped, the process leaves as if it had crashed. [`close`](Self::close) is quicker for the others.
#[derive(Clone)]
pub struct Cluster {
    pub(crate) process: Arc<Process>,
    running: Arc<Running>,
}

struct Running {
    /// `None`: the process has left.
    node: Arc<Mutex<Option<Node>>>,
    /// Asks the process to leave, and to stay so long for the other voters. `None`: it was asked before.
    close: Mutex<Option<oneshot::Sender<Duration>>>,
    /// Its sender is dropped when all tasks have ended.
    has_left: watch::Receiver<()>,
    /// The task that owns all others.
    _task: JoinSet<()>,
    /// The runtime of the member.
    runtime: Handle,
    /// Its threads, and the runtime of the program. Unset if the two runtimes are one.
    threads: OnceLock<(Threads, Handle)>,
}

/// A [`Cluster`] that does not keep the member running.
pub(crate) struct WeakCluster(Weak<Process>, Weak<Running>);

impl WeakCluster {
    pub(crate) fn upgrade(&self) -> Option<Cluster> {
        Some(Cluster {
            process: self.0.upgrade()?,
            running: self.1.upgrade()?,
        })
    }
}

impl Cluster {
    /// Joins or founds the cluster with this name or [configuration](ClusterConfig). It waits until the cluster has a
    /// leader, and this process can do everything; at the first start, that takes [`size`](ClusterConfig::size) processes.
    /// Meanwhile it reports the reason of the wait on stderr, or to `tracing`.
    ///
    /// The member runs on threads of its own, unless the clock of the present runtime is paused.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) and [`Storage`](crate::ClusterErrorKind::Storage); the message names the
    /// remedy.
    pub async fn new(config: impl Into<ClusterConfig>) -> Result<Self, ClusterError> {
        let config = config.into();
        let looks_like_test = config.looks_like_test();
        // Without the box, the futures of programs would exceed the depth that the compiler allows.
        let start: BoxFuture<'static, _> = Box::pin(async move {
            let mut prepared = Prepared::open(config).await?;
            let builder = prepared.node_builder();
            prepared.start(builder).await
        });
        let cluster = if crate::clock::is_paused() {
            start.await?
        } else {
            let threads = Threads::start().await?;
            let cluster = threads.run(start).await?;
            cluster
                .running
                .threads
                .get_or_init(|| (threads, Handle::current()));
            cluster
        };
        if looks_like_test && !cluster.is_leader() {
            cluster.process.warn("this member has joined a running cluster, and shares its data. A test needs Cluster::for_test()");
        }
        Ok(cluster)
    }

    /// An empty cluster of one, called `test`. It opens no port and no file, and ignores the environment.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if the system has no threads or no random numbers for it.
    pub async fn for_test() -> Result<Self, ClusterError> {
        Self::new(ClusterConfig::for_test("test")).await
    }

    /// Like [`new`](Self::new), for the members behind one DNS name, or `LABEL.local` for those on the LAN. The first label
    /// is the name of the cluster.
    ///
    /// # Errors
    ///
    /// Those of [`new`](Self::new).
    pub async fn discover(peer: &str) -> Result<Self, ClusterError> {
        let name = peer.split(['.', ':']).next().unwrap_or(peer);
        Self::new(ClusterConfig::new(name).peers([peer])).await
    }

    /// Like [`new`](Self::new), with [`ClusterConfig::from_file`].
    ///
    /// # Errors
    ///
    /// Those of both.
    pub async fn from_config(path: impl AsRef<Path>) -> Result<Self, ClusterError> {
        Self::new(ClusterConfig::from_file(path)?).await
    }

    /// Supervises the tasks of a member until it is closed, or `failure` ends.
    pub(crate) fn run(
        process: Arc<Process>,
        node: Node,
        tasks: JoinSet<()>,
        failure: impl Future<Output = ClusterError> + Send + 'static,
    ) -> Self {
        let node = Arc::new(Mutex::new(Some(node)));
        let ((close, is_closed), (leaves, has_left)) = (oneshot::channel(), watch::channel(()));
        let (life, mut task) = (
            supervise(process.clone(), node.clone(), tasks, failure, is_closed),
            JoinSet::new(),
        );
        task.spawn(async move {
            life.await;
            drop(leaves);
        });
        let running = Running {
            node,
            close: Mutex::new(Some(close)),
            has_left,
            _task: task,
            runtime: Handle::current(),
            threads: OnceLock::new(),
        };
        let running = Arc::new(running);
        Self { process, running }
    }

    pub(crate) fn program_runtime(&self) -> &Handle {
        self.running
            .threads
            .get()
            .map_or(&self.running.runtime, |(_, program)| program)
    }

    pub(crate) fn downgrade(&self) -> WeakCluster {
        WeakCluster(Arc::downgrade(&self.process), Arc::downgrade(&self.running))
    }

    /// Whether the member neither closes nor has stopped.
    pub(crate) fn is_serving(&self) -> bool {
        self.process.phase() == Phase::Serving && self.running.has_left.has_changed().is_ok()
    }

    /// Waits until this process can do everything.
    ///
    /// # Errors
    ///
    /// Those of [`new`](Self::new).
    #[doc(hidden)]
    pub async fn ready(&self) -> Result<(), ClusterError> {
        tokio::select! {
            () = become_ready(&self.process) => Ok(()),
            why = self.stopped() => Err(why),
        }
    }

    /// The name of the cluster.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.process.name
    }

    /// The strong store, with all calls of any store. Its address is `NAME/any/NAME`.
    #[must_use]
    pub fn store(&self) -> StoreHandle {
        self.process.first.store.clone()
    }

    /// Another store: one that [`ClusterConfig::node`] has added, or one of any process that this one reaches.
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed).
    pub fn handle(&self, store: &StoreAddress) -> Result<StoreHandle, ClusterError> {
        let node = lock(&self.running.node);
        node.as_ref()
            .map(|node| node.handle(store))
            .ok_or_else(ClusterError::closed)
    }

    /// A handle to this process's node, for example to serve it over HTTP.
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed).
    pub fn node(&self) -> Result<dhlrs_node::NodeHandle, ClusterError> {
        let node = lock(&self.running.node);
        node.as_ref()
            .map(Into::into)
            .ok_or_else(ClusterError::closed)
    }

    /// The name of this process's node.
    #[must_use]
    pub fn node_name(&self) -> &NodeName {
        &self.process.node_name
    }

    /// The key that all members have.
    #[must_use]
    pub fn key(&self) -> PublicKey {
        self.process.key
    }

    /// The URL at which this process listens. `None`: it has not found a free address yet.
    #[must_use]
    pub fn url(&self) -> Option<String> {
        self.process.address.borrow().clone()
    }

    /// The state of the cluster as this process sees it, such as `shop: ready, 3 of 3`.
    #[must_use]
    pub fn state(&self) -> String {
        Look::at(&self.process, &self.process.first).line
    }

    /// Whether this process leads the Raft group now. To elect a process for work of your own, use a [lock](Self::dlock).
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.process.member().status().leads
    }

    /// The map with this name.
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed). Every text is a valid name.
    pub async fn dhashmap<K, V>(&self, name: &str) -> Result<DHashMap<K, V>, ClusterError> {
        self.process.check_open()?;
        DHashMap::in_shard(self.clone(), 0, name)
    }

    /// The map with this name whose keys are spread over all [shards](ClusterConfig::shards).
    ///
    /// # Errors
    ///
    /// As [`dhashmap`](Self::dhashmap).
    pub async fn sharded_map<K, V>(&self, name: &str) -> Result<ShardedMap<K, V>, ClusterError> {
        self.process.check_open()?;
        ShardedMap::new(self, name)
    }

    /// The lock with this name.
    ///
    /// # Errors
    ///
    /// As [`dhashmap`](Self::dhashmap).
    pub async fn dlock(&self, name: &str) -> Result<DLock, ClusterError> {
        self.process.check_open()?;
        Ok(DLock::new(
            self.clone(),
            Place::new(self.process.clone(), name)?,
        ))
    }

    /// The queue with this name. It is made if it is missing. A failed job returns to the front at once, and has five tries.
    /// Jobs that are to outlast an outage need [`dqueue_with`](Self::dqueue_with).
    ///
    /// # Errors
    ///
    /// Those of a write. The call can always be repeated.
    pub async fn dqueue<T>(&self, name: &str) -> Result<DQueue<T>, ClusterError> {
        DQueue::open(self.clone(), name, None).await
    }

    /// Like [`dqueue`](Self::dqueue), but a failed job is tried again after a growing delay, and others pass it meanwhile.
    ///
    /// # Errors
    ///
    /// Those of [`dqueue`](Self::dqueue), and [`Config`](crate::ClusterErrorKind::Config) for options that cannot work.
    pub async fn dqueue_with<T>(
        &self,
        name: &str,
        options: QueueOptions,
    ) -> Result<DQueue<T>, ClusterError> {
        DQueue::open(self.clone(), name, Some(options)).await
    }

    /// The topic with this name.
    ///
    /// # Errors
    ///
    /// As [`dhashmap`](Self::dhashmap).
    pub async fn dpubsub<T: Serialize + DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<DPubSub<T>, ClusterError> {
        self.process.check_open()?;
        DPubSub::new(self.clone(), name)
    }

    /// Lets this process run actors of the type `A`, on the runtime that has called [`new`](Self::new). It returns when the other
    /// members can know that.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if it hosts another type of the same name, or lacks the value that a method takes;
    /// [`Closed`](crate::ClusterErrorKind::Closed).
    pub async fn host<A: Actor>(&self) -> Result<(), ClusterError> {
        crate::actor::host::offer::<A>(self, None).await
    }

    /// Like [`host`](Self::host), with a deadline or a value for the methods. Actors that run already keep their options.
    ///
    /// # Errors
    ///
    /// Those of [`host`](Self::host).
    pub async fn host_with<A: Actor>(&self, options: HostOptions) -> Result<(), ClusterError> {
        crate::actor::host::offer::<A>(self, Some(options)).await
    }

    /// The proxy of the actor with this name. Its first call starts the actor at a process that [hosts](Self::host) its type.
    #[must_use]
    pub fn actor<A: Actor>(&self, name: &str) -> A::Proxy {
        A::proxy(ActorRef::new(self.clone(), A::NAME, name))
    }

    /// [`host`](Self::host), then [`actor`](Self::actor).
    ///
    /// # Errors
    ///
    /// Those of [`host`](Self::host).
    pub async fn spawn_actor<A: Actor>(&self, name: &str) -> Result<A::Proxy, ClusterError> {
        self.host::<A>().await?;
        Ok(self.actor::<A>(name))
    }

    /// Waits until this process has left the cluster, and returns why: it was closed, or cannot go on.
    pub async fn stopped(&self) -> ClusterError {
        // Nothing is ever sent.
        let _ = self.running.has_left.clone().changed().await;
        // The end of a runtime leaves no reason.
        self.process.end(ClusterError::closed());
        self.process.ended().await
    }

    /// Leaves the cluster within the [drain timeout](ClusterConfig::drain_timeout), by default 3 s.
    ///
    /// Running calls of actors get two fifths of that time, and waiting ones go to the next host. Taken jobs return without
    /// using a try. The member then gives up its locks, the lead and, if a learner can take it, its vote. Afterwards the
    /// directory is free, and all clones and primitives answer [`Closed`](crate::ClusterErrorKind::Closed).
    pub async fn close(&self) {
        self.leave(Duration::ZERO).await;
    }

    /// Like [`close`](Self::close), for a short program that is started once for each voter. It keeps voting until the others
    /// have finished too, for up to 30 s, so that the last one still has a majority.
    pub async fn finish(&self) {
        self.leave(STAY_TIME_MAX).await;
    }

    async fn leave(&self, stay: Duration) {
        if let Some(close) = lock(&self.running.close).take() {
            self.process.phase.send_replace(Phase::Finishing);
            let _ = close.send(stay);
        }
        self.stopped().await;
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        drop(lock(&self.node).take());
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cluster({})", self.process.node_name)
    }
}
