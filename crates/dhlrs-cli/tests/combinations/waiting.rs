//! Waiting for a condition, on a machine of any speed.

use dhlrs_process_testkit::{PATIENCE, poll_async};

use crate::Result;

/// Retries an attempt until it succeeds. After [`PATIENCE`], returns its last error.
pub(crate) async fn until<T>(mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let mut last_error = None;
    let probe = async || {
        attempt()
            .await
            .map_err(|error| last_error = Some(error))
            .ok()
    };
    let value = poll_async(PATIENCE, probe).await;
    value.ok_or_else(|| last_error.unwrap())
}

pub(crate) fn ensure(holds: bool, otherwise: &str) -> Result {
    holds.then_some(()).ok_or_else(|| otherwise.into())
}
