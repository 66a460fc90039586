//! Caches the number of conflicts in each replica, because counting walks the whole tree.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_node_core::NodeHandle;
use dhlrs_path::StoreAddress;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// A count is cached for one second per this many bag nodes.
const NODES_PER_SECOND: u64 = 5_000;
const COUNT_TIME_MAX: Duration = Duration::from_secs(5);

/// The latest conflict count and the time of counting, keyed by store name.
#[derive(Debug, Default)]
pub(crate) struct ConflictCounts(Mutex<BTreeMap<String, (u64, Instant)>>);

impl ConflictCounts {
    /// Adds the field `conflicts` to each replica in a status.
    pub(crate) async fn add_to(&self, node: &NodeHandle, status: &mut serde_json::Value) {
        let stores = status["stores"].as_array_mut().into_iter().flatten();
        for store in stores.filter(|store| store["feeds"].is_object()) {
            let name = store["name"].as_str().unwrap_or_default();
            let nodes = store["nodes"].as_u64().unwrap_or(0);
            store["conflicts"] = self.of(node, name, nodes).await.into();
        }
    }

    /// Returns the number of conflicts in a store, or `None` if the store does not respond.
    async fn of(&self, node: &NodeHandle, store: &str, nodes: u64) -> Option<u64> {
        let mut known = self.0.lock().await;
        if let Some((count, at)) = known.get(store)
            && at.elapsed() < Duration::from_secs(nodes / NODES_PER_SECOND)
        {
            return Some(*count);
        }
        let handle = node.handle(&StoreAddress::new(node.name().clone(), store.parse().ok()?));
        let count = handle.conflict_count(COUNT_TIME_MAX).await.ok()?;
        known.insert(store.to_owned(), (count, Instant::now()));
        Some(count)
    }
}
