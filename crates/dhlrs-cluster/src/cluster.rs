//! A running member of a cluster, and the way to its primitives.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_node::{Node, PublicKey, StoreHandle};
use dhlrs_path::{NodeName, StoreAddress};
use futures_util::future::join_all;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use crate::actor::{Actor, ActorRef};
use crate::config::ClusterConfig;
use crate::error::ClusterError;
use crate::lock::{DLock, Place};
use crate::map::DHashMap;
use crate::map::sharded::ShardedMap;
use crate::process::{Process, lock};
use crate::queue::DQueue;
use crate::session::end_session;
use crate::start::{Prepared, become_ready};
use crate::status::Look;
use crate::topic::DPubSub;

/// The end of the drain timeout, in which Raft and the node stop.
const STOP_TIME: Duration = Duration::from_millis(800);
const NODE_END_TIME_MAX: Duration = Duration::from_millis(500);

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
    /// Asks the process to leave. `None`: it was asked before.
    close: Mutex<Option<oneshot::Sender<()>>>,
    /// Its sender is dropped when all tasks have ended.
    has_left: watch::Receiver<()>,
    /// The task that owns all others.
    _task: JoinSet<()>,
}

impl Cluster {
    /// Joins or founds the cluster with this name or [configuration](ClusterConfig). It waits until the cluster has a
    /// leader, and this process can do everything; at the first start, that takes [`size`](ClusterConfig::size) processes.
    /// Meanwhile it reports the reason of the wait on stderr, or to `tracing`.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) and [`Storage`](crate::ClusterErrorKind::Storage); the message names the
    /// remedy.
    pub async fn new(config: impl Into<ClusterConfig>) -> Result<Self, ClusterError> {
        let mut prepared = Prepared::open(config.into()).await?;
        let builder = prepared.node_builder();
        prepared.start(builder).await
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
        mut tasks: JoinSet<()>,
        failure: impl Future<Output = ClusterError> + Send + 'static,
    ) -> Self {
        let node = Arc::new(Mutex::new(Some(node)));
        let ((close, is_closed), (leaves, has_left)) = (oneshot::channel(), watch::channel(()));
        let (own, own_node, mut task) = (process.clone(), node.clone(), JoinSet::new());
        task.spawn(async move {
            let mut failing = Box::pin(failure);
            let failure = tokio::select! {
                failure = &mut failing => Some(failure),
                _ = is_closed => None,
            };
            tasks.shutdown().await;
            if failure.is_none() {
                // Discovery goes on, because the heir of this member may still have to connect.
                tokio::select! {
                    () = hand_over(&own) => {}
                    _ = &mut failing => {}
                }
            }
            drop(failing);
            // Before the first session, `new` returns the failure.
            if let Some(failure) = failure.as_ref().filter(|_| own.session.borrow().is_some()) {
                own.warn(&format!("stopped: {failure}"));
            }
            own.end(failure.unwrap_or_else(ClusterError::closed));
            own.session.send_replace(None);
            join_all(own.shards().map(|shard| shard.member.stop())).await;
            let node = lock(&own_node).take();
            if let Some(node) = node {
                let _ = timeout(NODE_END_TIME_MAX, node.shutdown()).await;
            }
            drop(leaves);
        });
        let running = Running {
            node,
            close: Mutex::new(Some(close)),
            has_left,
            _task: task,
        };
        let running = Arc::new(running);
        Self { process, running }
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

    /// The queue with this name. It is made if it is missing.
    ///
    /// # Errors
    ///
    /// Those of a write. The call can always be repeated.
    pub async fn dqueue<T>(&self, name: &str) -> Result<DQueue<T>, ClusterError> {
        DQueue::open(self.clone(), name).await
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

    /// Lets this process run actors of the type `A`. It returns when the other members can know that.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if it hosts another type of the same name;
    /// [`Closed`](crate::ClusterErrorKind::Closed).
    pub async fn host<A: Actor>(&self) -> Result<(), ClusterError> {
        crate::actor::host::offer::<A>(&self.process).await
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
        self.process.ended().await
    }

    /// Leaves the cluster within the [drain timeout](ClusterConfig::drain_timeout), by default 3 s.
    ///
    /// It gives up its locks and taken items, and hands over the lead and, if a learner can
    /// take it, its vote. All clones and primitives answer [`Closed`](crate::ClusterErrorKind::Closed) afterwards. The
    /// directory is free when the last of them is dropped.
    pub async fn close(&self) {
        if let Some(close) = lock(&self.running.close).take() {
            let _ = close.send(());
        }
        self.stopped().await;
    }
}

/// Ends the session, and waits until other members have the lead and the vote of this one.
async fn hand_over(process: &Process) {
    let deadline = Instant::now() + process.drain_timeout - STOP_TIME;
    let session_time = (process.drain_timeout / 4).min(process.session_timeout);
    // Without a majority, the write would only wait.
    let status = process.member().status();
    if status.leads || status.leader.is_some() || status.voters_alive * 2 > status.voters {
        let _ = timeout(session_time, end_session(process)).await;
    }
    process.session.send_replace(None);
    let _ = timeout_at(
        deadline,
        join_all(process.shards().map(|shard| shard.member.hand_over())),
    )
    .await;
    if let Some(warning) = process
        .shards()
        .find_map(|shard| shard.member.stop_warning())
    {
        process.warn(warning);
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
