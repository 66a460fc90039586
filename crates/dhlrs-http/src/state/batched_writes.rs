//! The writes of batches that are in flight. Each store has its own limit, so a stalled one delays no other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use dhlrs_node_core::NodeHandle;
use dhlrs_path::StoreName;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::mutex::lock;

/// Together with the single writes, these fit into the session with a strong store.
const BATCHED_WRITES_MAX: usize = 512;

#[derive(Debug, Default)]
pub(crate) struct BatchedWrites(Mutex<BTreeMap<StoreName, Arc<Semaphore>>>);

impl BatchedWrites {
    /// Waits until the store may get this many more writes.
    pub(crate) async fn turn(
        &self,
        node: &NodeHandle,
        store: &StoreName,
        writes: usize,
    ) -> Option<OwnedSemaphorePermit> {
        if writes == 0 || !node.has_store(store) {
            return None;
        }
        let permits = lock(&self.0)
            .entry(store.clone())
            .or_insert_with(|| Arc::new(Semaphore::new(BATCHED_WRITES_MAX)))
            .clone();
        permits
            .acquire_many_owned(writes.try_into().ok()?)
            .await
            .ok()
    }
}
