//! Waiting for a condition, on a machine of any speed.

use std::time::{Duration, Instant};

use crate::Result;

/// The longest wait for one answer or condition.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);

/// Retries an attempt until it succeeds. After [`PATIENCE`], returns its last error.
pub(crate) async fn until<T>(mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        let result = attempt().await;
        if result.is_ok() || began.elapsed() > PATIENCE {
            return result;
        }
        tokio::time::sleep(Duration::from_millis(2) + began.elapsed() / 8).await;
    }
}

pub(crate) fn ensure(holds: bool, otherwise: &str) -> Result {
    holds.then_some(()).ok_or_else(|| otherwise.into())
}
