//! STAMP on the command line: a time of day, or what `log` prints.

use dhlrs_bag::Timestamp;
use dhlrs_clock::Stamp;

use crate::error::{Failure, FailureKind};

/// Reads RFC 3339, which means all of that millisecond, or `WALL_MS.COUNTER`.
///
/// # Errors
///
/// `Usage`; the hint has the forms that are read.
pub fn parse_moment(text: &str) -> Result<Stamp, Failure> {
    dhlrs_json::moment(text).ok_or_else(|| {
        let (first, last) = (Timestamp::from_ns(0), Timestamp::MAX);
        let message = format!("not a time from {first} to {last}");
        Failure::new(FailureKind::Usage, message)
            .hint("write RFC 3339, as in 2026-01-31T12:00:00Z, or a stamp that `dhlrs log` prints")
    })
}
