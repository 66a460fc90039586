//! Parses STAMP arguments: a date and time, an age, or a timestamp printed by `log`.

use std::time::UNIX_EPOCH;

use dhlrs_bag::Timestamp;
use dhlrs_clock::Stamp;

use crate::error::{Failure, FailureKind};

/// Parses RFC 3339, `WALL_MS.COUNTER`, or an age such as `10m`. An RFC 3339 time includes all events in that millisecond.
///
/// # Errors
///
/// `Usage`, with a hint that lists the accepted formats.
pub fn parse_moment(text: &str) -> Result<Stamp, Failure> {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    dhlrs_json::moment_or_age(text, now).ok_or_else(|| {
        let (first, last) = (Timestamp::from_ns(0), Timestamp::MAX);
        let message = format!("expected a date with a time and a zone, from {first} to {last}");
        Failure::new(FailureKind::Usage, message)
            .hint("write RFC 3339, as in 2026-01-31T12:00:00Z, 10m for ten minutes ago, or a timestamp that `dhlrs log` prints")
    })
}

/// Like [`parse_moment`], but also accepts a revision.
pub(crate) fn parse_point(text: &str) -> Result<dhlrs_wire::PastPoint, Failure> {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    dhlrs_json::past_point(text, now).ok_or_else(|| {
        let (first, last) = (Timestamp::from_ns(0), Timestamp::MAX);
        let message = format!("expected a time or a revision; a time has a zone, and lies from {first} to {last}");
        Failure::new(FailureKind::Usage, message)
            .hint("write RFC 3339, as in 2026-01-31T12:00:00Z, 10m for ten minutes ago, a revision, or a stamp that `dhlrs log` prints")
    })
}

/// Like [`parse_moment`], but also accepts the position of a change.
pub(crate) fn parse_bound(text: &str) -> Result<dhlrs_wire::HistoryBound, Failure> {
    dhlrs_json::history_bound(text).map_or_else(|| parse_moment(text).map(Into::into), Ok)
}
