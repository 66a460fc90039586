//! `500ms`, `5s`, `2m`, `1h`, `30d`; a bare number is seconds.

use std::time::Duration;

use crate::error::{Failure, FailureKind};

/// Reads a time that is not zero.
///
/// # Errors
///
/// `Usage`; the hint has the forms that are read.
pub fn parse_duration(text: &str) -> Result<Duration, Failure> {
    dhlrs_json::duration(text).ok_or_else(|| {
        Failure::new(FailureKind::Usage, "not a duration between 1ms and 365d")
            .hint("write a whole number with its unit: 500ms, 5s, 2m, 1h, 30d")
    })
}

/// The time as it can be read again.
pub(crate) fn duration_text(duration: Duration) -> String {
    match duration.as_millis() {
        ms if ms % 1_000 == 0 => format!("{}s", ms / 1_000),
        ms => format!("{ms}ms"),
    }
}
