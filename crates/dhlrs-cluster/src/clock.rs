//! The time of day for expiries and delays. In a test that has paused the clock of tokio, it moves on with that clock.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dhlrs_bag::Timestamp;
use tokio::time::Instant;

/// The time after a duration, or the last time that a timestamp can hold.
pub(crate) fn timestamp_in(duration: Duration) -> Timestamp {
    let skipped = Instant::now()
        .into_std()
        .saturating_duration_since(std::time::Instant::now());
    let since_epoch = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        + skipped;
    Timestamp::from_ns(
        i64::try_from(since_epoch.saturating_add(duration).as_nanos()).unwrap_or(i64::MAX),
    )
}

pub(crate) fn time_since(earlier: Timestamp) -> Duration {
    let ns = timestamp_in(Duration::ZERO)
        .as_ns()
        .saturating_sub(earlier.as_ns());
    Duration::from_nanos(ns.try_into().unwrap_or(0))
}

/// Whether the clock of the present runtime is paused. tokio has no call that tells.
pub(crate) fn is_paused() -> bool {
    let (before, real) = (Instant::now(), std::time::Instant::now());
    while real.elapsed().is_zero() {
        std::hint::spin_loop();
    }
    Instant::now() == before
}
