//! Retries the reads whose snapshot has expired.

use std::time::Duration;

use dhlrs_wire::RefusalKind;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::response::failure::Failure;

/// The maximum number of concurrent retries; see [`Rereads`].
const REREADS_MAX: usize = 4;
const REREAD_MS_MAX: u64 = 30_000;

/// A store keeps only a few multi-page reads open for each node, and expires the oldest. Expired reads queue here for a retry.
#[derive(Debug)]
pub(crate) struct Rereads(Semaphore);

impl Rereads {
    pub(crate) fn new() -> Self {
        Self(Semaphore::new(REREADS_MAX))
    }

    pub(crate) async fn run<T, F>(&self, read: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let mut turn = None;
        loop {
            let result = read().await;
            if !result
                .as_ref()
                .is_err_and(|failure| failure.is(RefusalKind::SnapshotExpired))
            {
                return result;
            }
            match &turn {
                None => turn = Some((self.0.acquire().await, Instant::now())),
                Some((_, since)) if since.elapsed() > Duration::from_millis(REREAD_MS_MAX) => {
                    return result;
                }
                Some(_) => {}
            }
        }
    }
}
