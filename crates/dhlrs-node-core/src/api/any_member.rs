//! Requests to the members of a cluster. Reads and new watches fail over to another member when the current member
//! becomes unreachable.

use std::time::Duration;

use dhlrs_engine::ANY;
use dhlrs_wire::{RefusalKind, Request};
use tokio::time::{Instant, sleep};

use crate::api::store_handle::StoreHandle;
use crate::error::Error;

/// The pause before the next attempt.
const RETRY_TIME: Duration = Duration::from_millis(50);

impl StoreHandle {
    /// Whether this process is a member of the cluster that hosts the store.
    #[doc(hidden)]
    #[must_use]
    pub fn is_strong_here(&self) -> bool {
        self.acknowledged_revision().is_some()
    }

    /// Asks the member with this store to hand over its leadership and its vote, or cancels that request.
    ///
    /// # Errors
    ///
    /// `NoRoute`, `Timeout`.
    #[doc(hidden)]
    pub async fn drain(&self, is_wanted: bool, timeout: Duration) -> Result<(), Error> {
        self.ask(Request::Drain { is_wanted }, timeout)
            .await
            .map(drop)
    }

    /// Whether the handle addresses any reachable member of a cluster, instead of a specific member.
    pub(crate) fn is_of_any_member(&self) -> bool {
        self.address.node().process() == ANY && !self.is_local()
    }
}

/// Retries while no member is reachable, until the timeout expires. Each attempt uses the remaining time as its
/// timeout.
pub(crate) async fn at_any_member<T, F>(
    timeout: Duration,
    mut attempt: impl FnMut(Duration) -> F,
) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let began = Instant::now();
    loop {
        match attempt(timeout.saturating_sub(began.elapsed())).await {
            Err(error)
                if matches!(
                    error.refusal(),
                    Some(RefusalKind::NoRoute | RefusalKind::Unavailable)
                ) && began.elapsed() + RETRY_TIME < timeout =>
            {
                sleep(RETRY_TIME).await;
            }
            result => return result,
        }
    }
}
