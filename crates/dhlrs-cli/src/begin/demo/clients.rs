//! Clients that connect to the demo's processes.

use dhlrs::{Error, Node, RefusalKind, StoreHandle, wire::FeedsStatus};
use tokio::time::{Duration, sleep, timeout};

use super::PATIENCE;
use super::camp::Role;
use crate::client::identity_file;
use crate::error::{Failure, FailureKind};

const GOODBYE_MS_MAX: u64 = 1_000;
/// The delay before retrying a request to an unreachable node.
const ASK_AGAIN_MS: u64 = 10;
/// The delay between comparisons of the replicas. It is longer than `ASK_AGAIN_MS` because each comparison scans all
/// events.
const COMPARE_AGAIN_MS: u64 = 100;

/// A connection to one process, with a handle to its replica.
#[derive(Debug)]
pub(super) struct Client {
    node: Node,
    pub(super) role: Role,
    pub(super) store: StoreHandle,
}

impl Client {
    /// Connects to the process at `url`, using `name` as the client's process name.
    pub(super) async fn connect(role: Role, url: &str, name: &str) -> Result<Self, Failure> {
        let name = dhlrs::NodeName::new("demo", name)
            .map_err(|cause| Failure::new(FailureKind::Bug, cause.to_string()).caused_by(cause))?;
        let mut builder = Node::builder(name).client(true).connect(url);
        // Where a node cannot read the owner of a socket, it knows its user by this key.
        if let Ok(user) = identity_file::of_user(None, true) {
            builder = builder.identity(dhlrs::Identity::from_seed(user.to_bytes()));
        }
        let node = builder.start().await?;
        node.connected(PATIENCE).await?;
        let store = node.remote(&role.store()?);
        awaited(|| store.get("")).await?;
        Ok(Self { node, role, store })
    }

    /// Returns how far the replica has received and applied each feed (per-writer event log).
    pub(super) async fn feeds(&self) -> Result<FeedsStatus, Failure> {
        awaited(|| self.store.feeds()).await
    }

    /// Closes the connection gracefully.
    pub(super) async fn close(self) {
        // Acknowledged writes are safe even if the shutdown fails.
        let _ = timeout(Duration::from_millis(GOODBYE_MS_MAX), self.node.shutdown()).await;
    }
}

/// Returns the replicas' shared status, or `None` if the replicas have not all applied the same events.
pub(super) async fn equal(clients: &[&Client]) -> Result<Option<FeedsStatus>, Failure> {
    let mut all = Vec::new();
    for client in clients {
        all.push(client.feeds().await?);
    }
    let first = all.first().map(|status| status.state_hash);
    let is_same = |status: &FeedsStatus| Some(status.state_hash) == first;
    Ok(all
        .pop()
        .filter(|last| is_same(last) && all.iter().all(is_same)))
}

/// Waits until all replicas have applied the same events, and returns their common status.
pub(super) async fn until_equal(clients: &[&Client]) -> Result<FeedsStatus, Failure> {
    loop {
        match equal(clients).await? {
            Some(status) => return Ok(status),
            None => sleep(Duration::from_millis(COMPARE_AGAIN_MS)).await,
        }
    }
}

/// Retries `ask` until a route to the target node exists. Routes take a moment to propagate between processes.
pub(super) async fn awaited<T, A>(ask: impl Fn() -> A) -> Result<T, Failure>
where
    A: IntoFuture<Output = Result<T, Error>>,
{
    loop {
        match ask().await {
            Err(cause) if no_way_yet(&cause) => sleep(Duration::from_millis(ASK_AGAIN_MS)).await,
            result => return Ok(result?),
        }
    }
}

fn no_way_yet(cause: &Error) -> bool {
    matches!(
        cause.refusal(),
        Some(RefusalKind::NoRoute | RefusalKind::Unavailable | RefusalKind::Timeout)
    )
}
