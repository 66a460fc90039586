//! Follows the memory that the system allows the process, which changes when a container is resized.

use std::sync::Arc;
use std::time::Duration;

use crate::config::memory::MemoryLimit;
use crate::mailbox::shared::Shared;

const PAUSE: Duration = Duration::from_secs(5);

/// Runs until the node stops.
pub async fn follow_system_memory(shared: Arc<Shared>) {
    let mut known = None;
    loop {
        tokio::time::sleep(PAUSE).await;
        let Ok(read) = tokio::task::spawn_blocking(|| MemoryLimit::System.bytes()).await else {
            return;
        };
        if let Some(bytes) = read.filter(|_| read != known) {
            known = read;
            if shared
                .with_engine(move |engine| engine.limit_memory(bytes))
                .await
                .is_err()
            {
                return;
            }
        }
    }
}
