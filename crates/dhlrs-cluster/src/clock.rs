//! The wall clock for expiries and delays. In a test that has paused the clock of tokio, the wall clock advances with
//! tokio's clock.

use std::time::Duration;

use dhlrs_bag::Timestamp;
use dhlrs_node::wall_time;
use tokio::time::Instant;

/// Returns the current time plus `duration`, saturating at the maximum timestamp.
pub(crate) fn timestamp_in(duration: Duration) -> Timestamp {
    Timestamp::from_ns(
        i64::try_from(wall_time().saturating_add(duration).as_nanos()).unwrap_or(i64::MAX),
    )
}

pub(crate) fn time_since(earlier: Timestamp) -> Duration {
    let ns = timestamp_in(Duration::ZERO)
        .as_ns()
        .saturating_sub(earlier.as_ns());
    Duration::from_nanos(ns.try_into().unwrap_or(0))
}

/// Whether the clock of the current runtime is paused. tokio has no API for this.
pub(crate) fn is_paused() -> bool {
    let (before, real) = (Instant::now(), std::time::Instant::now());
    while real.elapsed().is_zero() {
        std::hint::spin_loop();
    }
    Instant::now() == before
}
