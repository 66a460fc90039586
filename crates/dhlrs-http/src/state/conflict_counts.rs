//! Caches the number of conflicts in each replica, because counting walks the whole tree.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_node::NodeHandle;
use dhlrs_path::{Path, StoreAddress};
use dhlrs_wire::views::CONFLICT_COUNT;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// A count is cached for one second per this many bag nodes.
const NODES_PER_SECOND: u64 = 5_000;

/// The latest conflict count and the time of counting, keyed by store name.
#[derive(Debug, Default)]
pub(crate) struct ConflictCounts(Mutex<BTreeMap<String, (i64, Instant)>>);

impl ConflictCounts {
    /// Returns the number of conflicts in a store, or `None` if the store does not respond.
    pub(crate) async fn of(&self, node: &NodeHandle, store: &str, nodes: u64) -> Option<i64> {
        let mut known = self.0.lock().await;
        if let Some((count, at)) = known.get(store)
            && at.elapsed() < Duration::from_secs(nodes / NODES_PER_SECOND)
        {
            return Some(*count);
        }
        let handle = node.handle(&StoreAddress::new(node.name().clone(), store.parse().ok()?));
        let rows = handle
            .read(Path::ROOT)
            .reduced_by(CONFLICT_COUNT)
            .await
            .ok()?;
        let count = rows.into_bag().await.ok()??.get("#0")?.as_int()?;
        known.insert(store.to_owned(), (count, Instant::now()));
        Some(count)
    }
}
