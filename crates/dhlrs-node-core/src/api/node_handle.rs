//! A handle to a node, for other tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_transport::Channel;
use dhlrs_wire::access::{AdminReply, AdminRequest, KeyRights, Permit};
use dhlrs_wire::{
    FeedsStatus, KnownName, LineReport, NAMES_MAX, Reply, Request, Status, TopicStatus,
};
use futures_util::future::join_all;

use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::clock::ms;
use crate::error::Error;
use crate::mailbox::command::Command;
use crate::mailbox::shared::Shared;

/// How long to wait for a peer to report its root key.
const ROOT_MS_MAX: u64 = 1_000;

/// A non-owning handle for requests to a `Node`. Cheap to clone. After the node has stopped, each request
/// fails as [`Closed`](crate::ErrorKind::Closed).
#[derive(Clone, Debug)]
pub struct NodeHandle {
    pub(crate) shared: Arc<Shared>,
}

impl StoreHandle {
    /// The node that sends the requests of this handle.
    #[doc(hidden)]
    #[must_use]
    pub fn node(&self) -> NodeHandle {
        NodeHandle {
            shared: self.shared.clone(),
        }
    }
}

impl NodeHandle {
    #[doc(hidden)]
    #[must_use]
    pub const fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// The supervisor, for the essential tasks of other crates.
    #[doc(hidden)]
    #[must_use]
    pub fn supervisor(&self) -> &crate::supervisor::Supervisor {
        &self.shared.supervisor
    }

    /// The name of the node.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.shared.node
    }

    /// The public key of the node.
    #[must_use]
    pub fn key(&self) -> PublicKey {
        self.shared.key
    }

    /// See `Node::handle`.
    #[must_use]
    pub fn handle(&self, store: &StoreAddress) -> StoreHandle {
        StoreHandle::new(self.shared.clone(), store.clone())
    }

    /// Returns a handle to a local store by its name, or to a store of any process by its address `machine/process/store`.
    ///
    /// # Errors
    ///
    /// `NoStore` if a local store does not exist. `BadPath` if `name` is neither a name nor an address.
    pub fn store(&self, name: &str) -> Result<StoreHandle, Error> {
        let name: StoreName = match name.strip_prefix("//") {
            Some(name) => name.parse()?,
            None if name.contains('/') => {
                let address: StoreAddress = name.parse()?;
                if *address.node() != self.shared.node {
                    return Ok(self.handle(&address));
                }
                address.store().clone()
            }
            None => name.parse()?,
        };
        if !self.may_have_store(&name) {
            return Err(self.shared.no_store(&name));
        }
        Ok(self.handle(&StoreAddress::new(self.shared.node.clone(), name)))
    }

    /// Returns the currently linked neighbours, each with the scheme of its transport, such as `tcp`.
    #[must_use]
    pub fn links(&self) -> BTreeMap<NodeName, String> {
        self.shared.neighbours.borrow().linked.clone()
    }

    /// See `Node::status_of`.
    ///
    /// # Errors
    ///
    /// `NoRoute`, `Timeout`, `Denied`.
    pub async fn status_of(&self, node: Option<&NodeName>) -> Result<Status, Error> {
        self.report_of(node, false).await
    }

    /// Like [`status_of`](Self::status_of). With `is_detailed`, the status has the problems, backlogs and indexes.
    ///
    /// # Errors
    ///
    /// As [`status_of`](Self::status_of).
    #[doc(hidden)]
    pub async fn report_of(
        &self,
        node: Option<&NodeName>,
        is_detailed: bool,
    ) -> Result<Status, Error> {
        match self.ask(node, Request::Status { is_detailed }).await? {
            Reply::Status(status) => Ok(*status),
            _ => Err(Error::unexpected()),
        }
    }

    /// Returns the link details of a node, keyed by neighbour. Empty if the node does not answer in time.
    #[doc(hidden)]
    pub async fn lines_of(
        &self,
        node: &NodeName,
        timeout: Duration,
    ) -> BTreeMap<NodeName, LineReport> {
        let (request, timeout_ms) = (
            Request::Status { is_detailed: false },
            timeout.as_millis() as u64,
        );
        let asking = async {
            self.shared
                .request(node.clone(), None, request, timeout_ms)
                .await?
                .answer()
                .await
        };
        match asking.await {
            Ok(Reply::Status(status)) => status
                .peers
                .into_iter()
                .map(|peer| (peer.node, peer.traffic))
                .collect(),
            _ => BTreeMap::new(),
        }
    }

    /// See `Node::topics_of`.
    ///
    /// # Errors
    ///
    /// As [`status_of`](Self::status_of).
    pub async fn topics_of(&self, node: Option<&NodeName>) -> Result<Vec<TopicStatus>, Error> {
        Ok(self.status_of(node).await?.topics)
    }

    /// Returns the peers whose store of this name has a different root key, each with that root key (`None` if the
    /// store has no root key). Peers that do not answer in time are omitted.
    #[cfg(feature = "replicated")]
    pub async fn other_roots(
        &self,
        store: &StoreName,
        status: &FeedsStatus,
    ) -> BTreeMap<NodeName, Option<PublicKey>> {
        let root_of = |status: &FeedsStatus| status.control.map(|control| control.root);
        let silent = status.peers.iter().filter(|peer| !peer.is_known);
        let asked = silent.map(|peer| async move {
            let feeds = self
                .handle(&StoreAddress::new(peer.node.clone(), store.clone()))
                .feeds();
            let root = root_of(
                &feeds
                    .timeout(Duration::from_millis(ROOT_MS_MAX))
                    .await
                    .ok()?,
            );
            (root != root_of(status)).then(|| (peer.node.clone(), root))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Returns the names that a node remembers for the first [`NAMES_MAX`] of these keys.
    ///
    /// # Errors
    ///
    /// `NoRoute`, `Timeout`.
    #[doc(hidden)]
    pub async fn names_at(
        &self,
        node: NodeName,
        mut keys: Vec<PublicKey>,
    ) -> Result<Vec<KnownName>, Error> {
        keys.truncate(NAMES_MAX);
        match self.ask(Some(&node), Request::Names { keys }).await? {
            Reply::Names(names) => Ok(names),
            _ => Err(Error::unexpected()),
        }
    }

    /// Sends the request of an admin to this node or to a neighbour.
    ///
    /// # Errors
    ///
    /// `Denied` if the caller is not an admin, and any refusal that is specific to the request.
    #[doc(hidden)]
    pub async fn administer(
        &self,
        node: &NodeName,
        request: AdminRequest,
        timeout: Duration,
    ) -> Result<AdminReply, Error> {
        let request = Request::Admin(Box::new(request));
        match self
            .shared
            .request(node.clone(), None, request, ms(timeout))
            .await?
            .answer()
            .await?
        {
            Reply::Admin(reply) => Ok(*reply),
            _ => Err(Error::unexpected()),
        }
    }

    /// Returns the rights in the access file of a neighbour.
    ///
    /// # Errors
    ///
    /// As [`administer`](Self::administer).
    #[doc(hidden)]
    pub async fn rights_at(&self, node: &NodeName, timeout: Duration) -> Result<KeyRights, Error> {
        let request = AdminRequest::Rights;
        match self.administer(node, request, timeout).await? {
            AdminReply::Rights(rights) => Ok(rights),
            _ => Err(Error::unexpected()),
        }
    }

    /// Whether the node is a member that has yet to catch up with the rights of its cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_rights(&self) -> bool {
        self.shared.awaits_rights.load(Ordering::Relaxed)
    }

    /// Makes the node reread its access file now, even if the last line has no line break.
    pub fn reload(&self) {
        self.shared.reloads.send_replace(());
    }

    #[doc(hidden)]
    #[must_use]
    pub fn has_store(&self, store: &StoreName) -> bool {
        self.shared.published.contains_key(store)
    }

    /// Returns the stores that these permits refer to at this node, but that do not exist.
    #[doc(hidden)]
    pub fn lacking_stores<'a>(
        &self,
        permits: impl IntoIterator<Item = &'a Permit>,
    ) -> BTreeSet<&'a StoreName> {
        let local = permits.into_iter().filter(|permit| !permit.reaches_nodes);
        let stores = local
            .flat_map(|permit| &permit.places)
            .filter_map(|scope| scope.store.name());
        stores.filter(|store| !self.may_have_store(store)).collect()
    }

    /// The longest time during the last minute for which the node could not answer any request.
    #[doc(hidden)]
    #[must_use]
    pub fn longest_turn(&self) -> Duration {
        self.shared.turn_times.longest()
    }

    /// Returns the status of a local replica without rows, and with zeros for the state hash. `None`: the store is not
    /// an open replica.
    #[cfg(feature = "replicated")]
    #[doc(hidden)]
    pub async fn replica_totals(&self, store: StoreName) -> Option<FeedsStatus> {
        let totals = self
            .shared
            .with_engine(move |engine| engine.store_mut(&store)?.replica_totals());
        totals.await.ok()?
    }

    /// Returns the number of callers of `lock` that wait at a store of this node. `None`: the node has no such store.
    #[doc(hidden)]
    pub async fn lock_waiters(&self, store: StoreName) -> Option<u64> {
        let waiters = self
            .shared
            .with_engine(move |engine| Some(engine.store(&store)?.lock_waiters()));
        waiters.await.ok()?
    }

    /// Estimates the memory of this node's stores. `None`: the node has stopped.
    #[doc(hidden)]
    pub async fn memory(&self) -> Option<dhlrs_engine::MemoryReport> {
        self.shared.with_engine(|engine| engine.memory()).await.ok()
    }

    /// Returns the bytes used by the data directory, and the free bytes of its disk if the system reports them. `None`:
    /// the node has no data directory.
    #[doc(hidden)]
    pub async fn disk_bytes(&self) -> Option<(u64, Option<u64>)> {
        let usage = self.shared.disk_usage.clone()?;
        let measure = move || (usage.used_bytes(), usage.free_bytes());
        tokio::task::spawn_blocking(measure).await.ok()
    }

    /// Reports an HTTP server's stream limit in the status, and allows that many additional
    /// watches. Does nothing if the node has stopped.
    #[doc(hidden)]
    pub async fn report_streams_max(&self, streams: u64) {
        let _ = self
            .shared
            .with_engine(move |engine| engine.report_streams_max(streams))
            .await;
    }

    /// Sets the problem of this kind in the status, and logs it if it is new. `None` clears the problem.
    #[doc(hidden)]
    pub async fn report_problem(&self, kind: dhlrs_wire::ProblemKind, message: Option<String>) {
        let subject = kind.name().to_owned();
        self.shared.report_problem(kind, subject, message).await;
    }

    /// Reports the program's Git commit in the status. Does nothing if the node has stopped.
    #[doc(hidden)]
    pub async fn report_commit(&self, commit: Option<&'static str>) {
        let _ = self
            .shared
            .with_engine(move |engine| engine.report_commit(commit))
            .await;
    }

    /// Opens a link over a channel that an HTTP server accepted, if the access file lists the peer's key. A stopped
    /// node drops the channel.
    #[doc(hidden)]
    pub async fn accept_listed(&self, channel: Box<dyn Channel>) {
        let _ = self.shared.commands.send(Command::Upgraded(channel)).await;
    }

    async fn ask(&self, node: Option<&NodeName>, request: Request) -> Result<Reply, Error> {
        let node = node.unwrap_or(&self.shared.node).clone();
        self.shared
            .request(node, None, request, DEFAULT_TIMEOUT_MS)
            .await?
            .answer()
            .await
    }
}
