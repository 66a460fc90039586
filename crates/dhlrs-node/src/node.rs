//! One process of the mesh.

mod admission;
pub(crate) mod builder;
mod delivery;
#[cfg(feature = "replicated")]
pub(crate) mod joining;
mod start;

use std::sync::Arc;
use std::time::Duration;

use dhlrs_identity::PublicKey;
#[cfg(feature = "replicated")]
use dhlrs_node_core::internal::Offers;
use dhlrs_node_core::internal::{DriverTask, Shared, Tasks, random_bytes};
use dhlrs_node_core::{
    DEFAULT_TIMEOUT_MS, Error, ErrorKind, Linker, NodeError, NodeErrorKind, NodeHandle, StoreGroup,
    StoreHandle, StrongPort,
};
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_wire::access::StorePrefix;
use dhlrs_wire::{RefusalKind, Status, TopicStatus};

use crate::node::builder::NodeBuilder;

/// One running process: an identity, a name, transports and stores.
///
/// Dropping the node stops it without notifying its neighbours. Its tasks stop when they next yield. The threads of its
/// logs finish their current work, and then release the lock of the data directory. [`shutdown`](Self::shutdown)
/// notifies the neighbours, and waits for the tasks and threads. Remaining handles fail with
/// [`Closed`](crate::ErrorKind::Closed).
///
/// A node never runs in part: see [`stopped`](Self::stopped).
#[derive(Debug)]
pub struct Node {
    pub(crate) shared: Arc<Shared>,
    driver: DriverTask,
    // Listeners and dialers; they end with the node.
    outside: Tasks,
    linker: Linker,
    #[cfg(feature = "replicated")]
    offers: Offers,
    /// The ports of the strong stores, until they are taken.
    ports: Vec<StrongPort>,
}

impl Node {
    /// Returns a builder for a node with this name.
    pub fn builder(name: NodeName) -> NodeBuilder {
        NodeBuilder::new(name)
    }

    /// Returns a builder for a client of the node at `url`. Other nodes do not send requests to a client. Each client gets a
    /// random name, so any number of them can run at once.
    ///
    /// ```
    /// # use dhlrs_node as dhlrs;
    /// use dhlrs::Node;
    ///
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// let client = Node::client("ws://127.0.0.1:7420")?.start().await?;
    /// let orders = client.store("shop/main/orders").await?;
    /// let status: Option<String> = orders.get_as("o1.status").await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Entropy`](crate::NodeErrorKind::Entropy): the system gives no random bytes for the name.
    pub fn client(url: impl Into<String>) -> Result<NodeBuilder, NodeError> {
        let [a, b, c, d, e, f, g, h, ..] = random_bytes()?;
        let number = u64::from_be_bytes([a, b, c, d, e, f, g, h]);
        let name = NodeName::new("client", &format!("{number:016x}"));
        let name = name.map_err(|error| {
            let message = format!("cannot generate a name for the client: {error}");
            NodeError::caused_by(NodeErrorKind::Config, message, error)
        })?;
        Ok(Self::builder(name).client(true).connect(url))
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

    /// The URLs at which the node listens, with the ports that were actually bound, in the configured order.
    #[must_use]
    pub fn listen_urls(&self) -> Vec<String> {
        self.shared.listen_urls.clone()
    }

    /// Makes one attempt to link with the node at a URL. Returns why there is no link: at once if the attempt fails, or else
    /// when the link has ended. Dropping the future does not end the link.
    pub async fn dial(&self, url: &str) -> NodeError {
        self.linker.dial(url).await
    }

    /// Returns a handle with which other tasks can open links and listeners.
    #[doc(hidden)]
    #[must_use]
    pub fn linker(&self) -> Linker {
        self.linker.clone()
    }

    /// Returns the ports of the strong stores, in the order in which the stores were added. A second call returns an
    /// empty list.
    #[doc(hidden)]
    pub fn take_strong_ports(&mut self) -> Vec<StrongPort> {
        std::mem::take(&mut self.ports)
    }

    /// Waits until a neighbour has announced the names that it reaches. If the node has URLs to connect to, only a neighbour
    /// at one of them counts.
    ///
    /// # Errors
    ///
    /// The reason why no neighbour is connected. The call fails immediately if waiting cannot help: access is denied, the
    /// peer has another key, or it is not a dhlrs node. Otherwise it fails with
    /// [`Unreachable`](crate::NodeErrorKind::Unreachable) after the timeout.
    pub async fn connected(&self, timeout: Duration) -> Result<NodeName, NodeError> {
        let mut neighbours = self.shared.neighbours.clone();
        let found = async {
            loop {
                {
                    let now = neighbours.borrow_and_update();
                    if let Some(name) = now.first() {
                        return Ok(name.clone());
                    }
                    if let Some(error) = now.hopeless() {
                        return Err(error);
                    }
                }
                if neighbours.changed().await.is_err() {
                    return Err(self.stopped().await);
                }
            }
        };
        match tokio::time::timeout(timeout, found).await {
            Ok(found) => found,
            Err(_) => Err(self.shared.neighbours.borrow().reason()),
        }
    }

    /// Waits until the node has lost all neighbours that [`connected`](Self::connected) waits for, or was shut down. A
    /// running node keeps trying to reconnect.
    pub async fn disconnected(&self) {
        let mut neighbours = self.shared.neighbours.clone();
        // An error means that the node was shut down.
        let _ = neighbours.wait_for(|now| now.first().is_none()).await;
    }

    /// Returns a handle to a store. Use the plain name for a local store, and `machine/process/store` for a store of any
    /// process.
    ///
    /// At a node that has no stores and connects to a URL, such as a [client](Self::client), `//STORE` is a store of
    /// the [connected](Self::connected) node. The call waits up to 5 s for that link. At other nodes, `//STORE` is a
    /// local store.
    ///
    /// # Errors
    ///
    /// `NoStore` if a local store does not exist; the message lists the existing stores. `BadPath` if `name` is neither a
    /// name nor an address. `Denied` or `NoRoute` if `//STORE` gets no link. A missing remote store is detected only by the
    /// first request.
    pub async fn store(&self, name: &str) -> Result<StoreHandle, Error> {
        if name.ends_with('*') {
            let message = format!("{name} names several stores: query them with `Node::stores`");
            return Err(Error::new(ErrorKind::BadPath, message));
        }
        match name.strip_prefix("//") {
            Some(name) if self.shared.only_connects() => {
                self.store_of_neighbour(name.parse()?).await
            }
            _ => NodeHandle::from(self).store(name),
        }
    }

    /// Returns a handle to all stores of a node whose names have a prefix. It takes the forms of [`store`](Self::store):
    /// `tech-*`, `//tech-*` or `machine/process/tech-*`. No store has to exist.
    ///
    /// # Errors
    ///
    /// `BadPath` if `name` is not a prefix with a star. `Denied` or `NoRoute` if `//PREFIX*` gets no link.
    pub async fn stores(&self, name: &str) -> Result<StoreGroup, Error> {
        let (node, prefix) = name.rsplit_once('/').unwrap_or(("", name));
        let prefix: StorePrefix = prefix
            .parse()
            .map_err(|why: &str| Error::new(ErrorKind::BadPath, why))?;
        let node = match node {
            "/" if self.shared.only_connects() => {
                let store = self.store_of_neighbour(prefix.start().clone()).await?;
                store.address().node().clone()
            }
            "" | "/" => self.name().clone(),
            node => node.parse()?,
        };
        Ok(NodeHandle::from(self).group(node, prefix, None))
    }

    async fn store_of_neighbour(&self, name: StoreName) -> Result<StoreHandle, Error> {
        let connected = self
            .connected(Duration::from_millis(DEFAULT_TIMEOUT_MS))
            .await;
        let node = connected.map_err(|cause| {
            let kind = match cause.kind() {
                NodeErrorKind::Closed => ErrorKind::Closed,
                NodeErrorKind::Denied => ErrorKind::Refused(RefusalKind::Denied),
                _ => ErrorKind::Refused(RefusalKind::NoRoute),
            };
            Error::caused_by(kind, cause)
        })?;
        Ok(self.remote(&StoreAddress::new(node, name)))
    }

    /// A handle to a store of another process; [`store`](Self::store) takes its address as a string. Does no IO: an
    /// unreachable store is detected only by the first request.
    #[must_use]
    pub fn remote(&self, store: &StoreAddress) -> StoreHandle {
        NodeHandle::from(self).handle(store)
    }

    /// A handle to a local or remote store.
    #[must_use]
    pub fn handle(&self, store: &StoreAddress) -> StoreHandle {
        self.remote(store)
    }

    /// Returns the status of a process. Pass `None` for this process.
    ///
    /// # Errors
    ///
    /// `NoRoute`, `Timeout`, `Denied`.
    pub async fn status_of(&self, node: Option<&NodeName>) -> Result<Status, Error> {
        NodeHandle::from(self).status_of(node).await
    }

    /// Returns the broker topics that a process uses. Pass `None` for this process.
    ///
    /// # Errors
    ///
    /// As [`status_of`](Self::status_of).
    pub async fn topics_of(&self, node: Option<&NodeName>) -> Result<Vec<TopicStatus>, Error> {
        NodeHandle::from(self).topics_of(node).await
    }

    /// Waits until the node has stopped by itself, and returns why.
    ///
    /// A node stops when one of its essential tasks or threads ends or panics, such as a listener or the writer of a log.
    /// Its links close, and its calls fail with [`Closed`](crate::ErrorKind::Closed). A server should then exit, or drop
    /// the node and start a new one. A panic in a resolver, a function or a trigger does not stop the node.
    pub async fn stopped(&self) -> NodeError {
        self.shared.while_driven(std::future::pending::<()>()).await;
        NodeError::new(NodeErrorKind::Closed, self.shared.closed().to_string())
    }

    /// Stops the node. It first waits up to 3 s until its connected peers have the writes and files of its replicas, the
    /// writes of its forwards and triggers, and the releases of dropped locks. It logs the rest.
    ///
    /// It then ends its request sessions at remote stores, notifies its neighbours, sends the accepted messages,
    /// and finishes the disk writes in flight. A store with many new changes also writes a checkpoint, which shortens its
    /// next start. Returns when no part of the node runs any more.
    pub async fn shutdown(mut self) {
        delivery::deliver(&self).await;
        self.outside.shutdown().await;
        self.driver.shut_down(&self.shared).await;
    }
}

impl From<&Node> for NodeHandle {
    fn from(node: &Node) -> Self {
        Self::new(node.shared.clone())
    }
}
