//! The first step of a shutdown, in which accepted writes reach the connected peers.

use dhlrs_clock::RetryDelay;
use dhlrs_engine::{Engine, Undelivered};
use dhlrs_node_core::internal::{Clock, Shared};
use tokio::time::{Duration, sleep, timeout};

use crate::node::Node;

/// The longest time for which a shutdown waits for peers.
const DELIVERY_TIME_MAX: Duration = Duration::from_secs(3);
/// The first and the longest pause in ms between two looks at the engine.
const PAUSE_MS_MIN: u64 = 2;
const PAUSE_MS_MAX: u64 = 250;

/// Waits until the connected peers have all writes and files, and logs the rest.
pub(super) async fn deliver(node: &Node) {
    let shared = &*node.shared;
    let mut left = Vec::new();
    let delivery = async {
        // Many programs that stop at once would otherwise each verify the last writes of all others. A listener goes on,
        // because its peers may be stopping too.
        if shared.listen_urls.is_empty() {
            _ = shared.with_engine(Engine::stop_intake).await;
        }
        let mut pause = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
        loop {
            left = undelivered(shared).await;
            let is_dialling = !left.is_empty() && shared.neighbours.borrow().is_dialling();
            if !is_dialling && left.iter().all(|own| !own.is_reachable) {
                break;
            }
            sleep(pause.advance()).await;
        }
        #[cfg(feature = "replicated")]
        node.offers.round().await;
    };
    let all = async { tokio::join!(delivery, shared.releases.closed()) };
    let is_late = timeout(DELIVERY_TIME_MAX, all).await.is_err();
    for own in &left {
        if own.is_kept {
            tracing::info!("the next start delivers {}", own.description);
        } else {
            tracing::warn!("the node stops before it has delivered {}", own.description);
        }
    }
    if is_late && left.is_empty() {
        tracing::warn!("the node stops before it has delivered all files and released all locks");
    }
}

async fn undelivered(shared: &Shared) -> Vec<Undelivered> {
    let listed = shared.with_engine(|engine| engine.undelivered(Clock::new().now()));
    listed.await.unwrap_or_default()
}
