//! Under a memory limit, large documents take turns: on its way to the store, a document needs many times its size.

use dhlrs_node_core::NodeHandle;
use tokio::sync::{OnceCell, Semaphore, SemaphorePermit};

/// A smaller body never waits.
pub(crate) const LARGE_BYTES_MIN: usize = 16 << 10;
/// The large bodies in progress may have 1/N of the memory limit. Many small fields need about half of N times their JSON.
const LIMIT_SHARE: u64 = 64;

/// One permit for each KiB, and the number of all permits. `None`: the node has no limit.
#[derive(Debug, Default)]
pub(crate) struct LargeBodies(OnceCell<Option<(Semaphore, u32)>>);

impl LargeBodies {
    /// Waits until a body of this size may be processed. One body always may.
    pub(crate) async fn turn(
        &self,
        node: &NodeHandle,
        bytes: usize,
    ) -> Option<SemaphorePermit<'_>> {
        if bytes < LARGE_BYTES_MIN {
            return None;
        }
        let (permits, all_kib) = Box::pin(self.0.get_or_init(|| permits(node)))
            .await
            .as_ref()?;
        permits
            .acquire_many(u32::try_from(bytes >> 10).ok()?.min(*all_kib))
            .await
            .ok()
    }
}

async fn permits(node: &NodeHandle) -> Option<(Semaphore, u32)> {
    let bytes = node.memory().await?.bytes_max?;
    let kib = (bytes / LIMIT_SHARE / 1024).clamp(1, 1 << 20) as u32;
    Some((Semaphore::new(kib as usize), kib))
}
