//! A running member of a cluster, and the entry point to its primitives.

pub(crate) mod actor_context;
mod default_map;
mod shutdown;
pub(crate) mod start;

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use dhlrs_node::{PublicKey, StoreHandle};
use dhlrs_path::{NodeName, StoreAddress};
use futures_util::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::actor::context::HostOptions;
use crate::actor::host::{Hosts, offer};
use crate::actor::{Actor, ActorRef, DELETE};
use crate::cluster::start::{Prepared, become_ready};
use crate::config::ClusterConfig;
use crate::error::ClusterError;
use crate::lock::DLock;
use crate::map::DHashMap;
use crate::map::layout_check::{check_plain, check_sharded};
use crate::map::sharded::ShardedMap;
use crate::member::MemberHandle;
use crate::member::threads::Threads;
use crate::queue::DQueue;
use crate::queue::options::QueueOptions;
use crate::tasks::readiness::Readiness;
use crate::tasks::status::Look;
use crate::topic::DPubSub;

/// This process as a member of a cluster. Cheap to clone; each primitive counts as a clone.
///
/// When the last clone is dropped, the process leaves as if it had crashed. [`close`](Self::close) lets the other members
/// take over sooner.
#[derive(Clone)]
pub struct Cluster {
    member: MemberHandle,
    hosts: Arc<Hosts>,
}

impl Cluster {
    /// Joins or bootstraps the cluster with this name or [configuration](ClusterConfig). The call waits until the
    /// cluster has a leader, and this process is ready. The first start requires [`size`](ClusterConfig::size)
    /// processes. Meanwhile the call reports the reason for the wait on stderr, or to `tracing`.
    ///
    /// The member runs on threads of its own, unless the clock of the current runtime is paused.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) and [`Storage`](crate::ClusterErrorKind::Storage); the message names the
    /// remedy.
    pub async fn new(config: impl Into<ClusterConfig>) -> Result<Self, ClusterError> {
        let config = config.into();
        let looks_like_test = config.looks_like_test();
        // Without the box, the futures of programs would exceed the compiler's recursion limit.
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
            cluster.member.keep_threads(threads);
            cluster
        };
        if looks_like_test && !cluster.is_leader() {
            cluster.member.process.warn(
                "this member has joined a running cluster, and shares its data. In a test, use \
                Cluster::for_test() to get an isolated cluster",
            );
        }
        Ok(cluster)
    }

    /// Starts an empty single-member cluster called `test`. It opens no port and no file, and ignores the environment.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if the system cannot provide threads or random numbers.
    pub async fn for_test() -> Result<Self, ClusterError> {
        Self::new(ClusterConfig::for_test("test")).await
    }

    /// Like [`new`](Self::new), but discovers the members through one DNS name, or on the LAN if the name is
    /// `LABEL.local`. The first DNS label is the name of the cluster.
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new).
    pub async fn discover(peer: &str) -> Result<Self, ClusterError> {
        let name = peer.split(['.', ':']).next().unwrap_or(peer);
        Self::new(ClusterConfig::new(name).peers([peer])).await
    }

    /// Like [`new`](Self::new), with [`ClusterConfig::from_file`].
    ///
    /// # Errors
    ///
    /// The errors of reading the file and of [`new`](Self::new).
    pub async fn from_config(path: impl AsRef<Path>) -> Result<Self, ClusterError> {
        Self::new(ClusterConfig::from_file(path)?).await
    }

    /// Waits until this member is ready: the cluster has a leader, and the local replica has caught up.
    ///
    /// # Errors
    ///
    /// The errors of [`new`](Self::new).
    #[doc(hidden)]
    pub async fn ready(&self) -> Result<(), ClusterError> {
        tokio::select! {
            () = become_ready(&self.member.process) => Ok(()),
            why = self.stopped() => Err(why),
        }
    }

    /// The name of the cluster.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.member.process.name
    }

    /// The strong store, with the same API as any other store. Its address is `NAME/any/NAME`.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// cluster.store().set("config.limit", 10).await?;
    /// assert_eq!(cluster.store().get_as("config.limit").await?, Some(10_i64));
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn store(&self) -> StoreHandle {
        self.member.store()
    }

    /// Returns a handle to another store: either a store added with [`ClusterConfig::node`], or a store of any
    /// reachable process.
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed).
    pub fn handle(&self, store: &StoreAddress) -> Result<StoreHandle, ClusterError> {
        self.member.with_node(|node| node.handle(store))
    }

    /// A handle to this process's node, for example to serve it over HTTP.
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed).
    pub fn node(&self) -> Result<dhlrs_node::NodeHandle, ClusterError> {
        self.member.with_node(|node| node.into())
    }

    /// The name of this process's node.
    #[must_use]
    pub fn node_name(&self) -> &NodeName {
        &self.member.process.node_name
    }

    /// Returns the public key that all members share.
    #[must_use]
    pub fn key(&self) -> PublicKey {
        self.member.process.key
    }

    /// The URL at which this process listens. `None`: the process has not found a free address yet.
    #[must_use]
    pub fn url(&self) -> Option<String> {
        self.member.process.address.borrow().clone()
    }

    /// The state of the cluster as this process sees it, such as `shop: ready, 3 of 3`.
    #[must_use]
    pub fn state(&self) -> String {
        Look::at(&self.member.process, &self.member.process.first).line
    }

    /// Whether this member can serve calls now, for example for a readiness probe.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// assert!(cluster.readiness().is_ready());
    /// cluster.close().await;
    /// assert_eq!(cluster.readiness(), dhlrs_cluster::Readiness::Closed);
    /// # Ok(()) }
    /// ```
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        if !self.member.is_serving() {
            return Readiness::Closed;
        }
        let mut shards = self
            .member
            .process
            .shards()
            .map(|shard| Readiness::of_process(&self.member.process, &shard.member.status()));
        shards
            .find(|readiness| !readiness.is_ready())
            .unwrap_or(Readiness::Ready)
    }

    /// Whether this process leads the Raft group now. To elect a process for work of your own, use a [lock](Self::dlock).
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.member.process.member().status().leads
    }

    /// Opens the map with this name.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// let visits = cluster.dhashmap::<String, u64>("visits").await?;
    /// visits.compute("home", |count| Some(count.unwrap_or(0) + 1)).await?;
    /// assert_eq!(visits.get("home").await?, Some(1));
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if a [sharded map](Self::sharded_map) of this name has keys in
    /// shards other than the first; [`Closed`](crate::ClusterErrorKind::Closed). Every string is a valid name.
    pub async fn dhashmap<K: Serialize + DeserializeOwned, V>(
        &self,
        name: &str,
    ) -> Result<DHashMap<K, V>, ClusterError> {
        self.member.process.check_open()?;
        check_plain(&self.member.process, name).await?;
        DHashMap::open(self.member.clone(), name)
    }

    /// Opens the map with this name as a sharded map, whose keys are spread over all [shards](ClusterConfig::shards). A
    /// map that has both plain and sharded keys can be opened as either kind, with a warning.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if opening the map as sharded would hide keys of a [plain
    /// map](Self::dhashmap) of this name; [`Closed`](crate::ClusterErrorKind::Closed).
    pub async fn sharded_map<K: Serialize + DeserializeOwned, V>(
        &self,
        name: &str,
    ) -> Result<ShardedMap<K, V>, ClusterError> {
        self.member.process.check_open()?;
        check_sharded(&self.member.process, name).await?;
        ShardedMap::new(&self.member, name)
    }

    /// Returns a handle to the lock with this name, without acquiring the lock.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// let guard = cluster.dlock("mail").await?.lock().await?;
    /// let sent = cluster.dhashmap::<String, bool>("sent").await?;
    /// sent.insert("invoice-17", true).fenced(&guard).await?;
    /// guard.unlock().await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed). Every string is a valid name.
    pub async fn dlock(&self, name: &str) -> Result<DLock, ClusterError> {
        self.member.process.check_open()?;
        DLock::new(self.member.clone(), name)
    }

    /// Opens the queue with this name, and creates it if it is missing. A failed job is retried with exponential backoff,
    /// while later jobs overtake it. It gets 25 attempts over about 14 hours.
    ///
    /// # Errors
    ///
    /// The errors of a write. The call can always be retried.
    pub async fn dqueue<T>(&self, name: &str) -> Result<DQueue<T>, ClusterError> {
        self.dqueue_with(name, QueueOptions::new()).await
    }

    /// Like [`dqueue`](Self::dqueue), with other options for the jobs that this handle takes.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// # use dhlrs_cluster::QueueOptions;
    /// let mails = cluster.dqueue_with::<String>("mails", QueueOptions::new().tries(10)).await?;
    /// mails.push("ada@example.org").await?;
    /// let job = mails.take().await?;
    /// if job.contains('@') { job.ack().await? } else { job.fail("not an address").await? }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The errors of [`dqueue`](Self::dqueue), and [`Config`](crate::ClusterErrorKind::Config) for invalid options.
    pub async fn dqueue_with<T>(
        &self,
        name: &str,
        options: QueueOptions,
    ) -> Result<DQueue<T>, ClusterError> {
        DQueue::open(self.member.clone(), self.hosts.clone(), name, options).await
    }

    /// Opens the topic with this name.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// let news = cluster.dpubsub::<String>("news").await?;
    /// let mut inbox = news.subscribe().await?;
    /// news.publish("the shop is open").await?;
    /// assert_eq!(inbox.recv().await?, "the shop is open");
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Closed`](crate::ClusterErrorKind::Closed). Every string is a valid name.
    pub async fn dpubsub<T: Serialize + DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<DPubSub<T>, ClusterError> {
        self.member.process.check_open()?;
        DPubSub::new(self.member.clone(), name)
    }

    /// Lets this process run actors of the type `A`, on the runtime that has called [`new`](Self::new). Returns once
    /// the other members can see that this process hosts the type.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::ClusterErrorKind::Config) if this process already hosts another type of the same name, or
    /// lacks the context value that a method requires; [`Closed`](crate::ClusterErrorKind::Closed).
    pub async fn host<A: Actor>(&self) -> Result<(), ClusterError> {
        offer::<A>(&self.member, &self.hosts, None).await
    }

    /// Like [`host`](Self::host), with a deadline or a context value for the methods. Actors that are already running
    /// keep their options.
    ///
    /// # Errors
    ///
    /// The errors of [`host`](Self::host).
    pub async fn host_with<A: Actor>(&self, options: HostOptions) -> Result<(), ClusterError> {
        offer::<A>(&self.member, &self.hosts, Some(options)).await
    }

    /// Returns a proxy for the actor with this name. The first call starts the actor at a process that
    /// [hosts](Self::host) the actor's type.
    #[must_use]
    pub fn actor<A: Actor>(&self, name: &str) -> A::Proxy {
        A::proxy(self.actor_ref::<A>(name))
    }

    /// Deletes the state of an actor, after its earlier calls. A later call begins with `Default`. A method can also
    /// [delete](crate::ActorContext::delete) its own actor.
    ///
    /// # Errors
    ///
    /// The errors of any call of the actor. A missing actor is no error.
    pub async fn delete_actor<A: Actor>(&self, name: &str) -> Result<(), ClusterError> {
        self.actor_ref::<A>(name)
            .call(DELETE, "null".to_owned())
            .await
    }

    fn actor_ref<A: Actor>(&self, name: &str) -> ActorRef {
        ActorRef::new(self.member.clone(), self.hosts.clone(), A::NAME, name)
    }

    /// Calls [`host`](Self::host), then [`actor`](Self::actor).
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// #[derive(Default, serde::Serialize, serde::Deserialize)]
    /// struct Counter(u64);
    ///
    /// # #[dhlrs_cluster::actor(crate = dhlrs_cluster)]
    /// # /*
    /// #[actor]
    /// # */
    /// impl Counter {
    ///     fn increment(&mut self) -> u64 {
    ///         self.0 += 1;
    ///         self.0
    ///     }
    /// }
    ///
    /// let counter = cluster.spawn_actor::<Counter>("visits").await?;
    /// assert_eq!(counter.increment().await?, 1);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The errors of [`host`](Self::host).
    pub async fn spawn_actor<A: Actor>(&self, name: &str) -> Result<A::Proxy, ClusterError> {
        self.host::<A>().await?;
        Ok(self.actor::<A>(name))
    }

    /// Waits until this process has left the cluster, and returns why: it was closed, or cannot continue.
    pub async fn stopped(&self) -> ClusterError {
        self.member.stopped().await
    }

    /// Leaves the cluster within the [drain timeout](ClusterConfig::drain_timeout), by default 3 s.
    ///
    /// Running actor calls and the handlers of [`work`](DQueue::work) get two fifths of that time, and queued calls go
    /// to the next host. Unfinished jobs are requeued, which does not count as an attempt. The member then
    /// gives up its locks and its leadership. If a
    /// learner can replace it, the member also stops voting. Afterwards the directory is unlocked, and all clones and
    /// primitives return [`Closed`](crate::ClusterErrorKind::Closed).
    pub async fn close(&self) {
        self.member.close().await;
    }

    /// Like [`close`](Self::close), for a short program that is started once for each voter. The member keeps voting
    /// until the other voters have finished too, for up to 30 s, so that the last voter still has a quorum.
    pub async fn finish(&self) {
        self.member.finish().await;
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cluster({})", self.member.process.node_name)
    }
}
