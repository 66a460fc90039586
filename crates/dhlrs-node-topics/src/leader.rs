//! The topics of a strong store. Only its leader uses them.

use dhlrs_node_core::internal::Shared;
use dhlrs_path::StoreName;
use dhlrs_wire::PartPhase;
use tokio::time::{Duration, sleep};

use crate::task::{End, Ended, Progress, TopicTask};

/// The interval for polling this member's role.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
pub(crate) const STANDING_BY: &str = "standing by for the leader";

impl TopicTask {
    /// Runs whenever this member is the leader, starting each term from the committed cursor.
    pub(crate) async fn work_while_leading(&mut self) -> Result<(), End> {
        loop {
            self.lead = None;
            self.report(&mut Progress::default(), PartPhase::Running, STANDING_BY)
                .await?;
            let lead = next_lead(&self.shared, &self.store).await?;
            self.lead = Some(lead);
            // A session that is waiting for its broker would not notice the loss of leadership.
            let ended = tokio::select! {
                ended = self.work() => ended,
                Err(end) = watch_lead(&self.shared, &self.store, lead) => Err(end),
            };
            if !matches!(ended, Err(End::Deposed)) {
                return ended;
            }
        }
    }

    /// Fails with [`End::Deposed`] if the leadership term of this task has ended.
    pub(crate) async fn check_lead(&self) -> Result<(), End> {
        if self.lead.is_some() {
            self.with_store(|_| Some(())).await?;
        }
        Ok(())
    }
}

/// Waits until this member leads the store, and returns its term.
pub(crate) async fn next_lead(shared: &Shared, store: &StoreName) -> Result<u64, End> {
    loop {
        if let Some(lead) = poll_lead(shared, store).await? {
            return Ok(lead);
        }
    }
}

/// Fails with [`End::Deposed`] when a leadership term ends.
pub(crate) async fn watch_lead(shared: &Shared, store: &StoreName, lead: u64) -> Ended {
    while poll_lead(shared, store).await? == Some(lead) {}
    Err(End::Deposed)
}

async fn poll_lead(shared: &Shared, store: &StoreName) -> Result<Option<u64>, End> {
    sleep(POLL_INTERVAL).await;
    let store = store.clone();
    let lead = shared.with_engine(move |engine| engine.store(&store)?.lead());
    lead.await.map_err(|_| End::Node)
}
