//! The time of arrival of a reading.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::UNIX_EPOCH;

use dhlrs_bag::{Edit, GuardedEdit, Timestamp, marks};
use dhlrs_path::Path;
use dhlrs_store::STAMP;

/// Stamps follow a clock that is set back by more than this many µs.
const AHEAD_US_MAX: i64 = 2_000_000;

/// The last stamp of this process, in µs since 1970.
static LAST_US: AtomicI64 = AtomicI64::new(0);

/// Returns the edit that gives a bag node a new stamp.
pub fn stamp(path: &Path<'_>) -> GuardedEdit {
    Edit::SetAttributes {
        path: path.without_query().into_owned(),
        attributes: marks::attribute(STAMP, next_stamp()),
    }
    .into()
}

/// Returns the current time, which differs from the previous result.
pub fn next_stamp() -> Timestamp {
    let now_us = i64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_micros()).unwrap_or(0);
    let next = |last_us: i64| {
        if (0..AHEAD_US_MAX).contains(&(last_us - now_us)) {
            last_us + 1
        } else {
            now_us
        }
    };
    let (Ok(last_us) | Err(last_us)) =
        LAST_US.try_update(Ordering::Relaxed, Ordering::Relaxed, |last_us| {
            Some(next(last_us))
        });
    Timestamp::from_ns(next(last_us).saturating_mul(1_000))
}
