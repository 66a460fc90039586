//! Parses durations such as `500ms`, `5s`, `2m`, `1h` and `30d`. A bare number means seconds.

use std::time::Duration;

use crate::error::{Failure, FailureKind};

/// Parses a non-zero duration.
///
/// # Errors
///
/// `Usage`, with a hint that lists the accepted formats.
pub fn parse_duration(text: &str) -> Result<Duration, Failure> {
    dhlrs_json::duration(text).ok_or_else(|| {
        Failure::new(
            FailureKind::Usage,
            "expected a duration between 1ms and 100y",
        )
        .hint("write a number with its unit: 500ms, 5s, 2m, 1h, 30d")
    })
}

/// Formats a duration in the syntax that [`parse_duration`] accepts.
pub(crate) fn duration_text(duration: Duration) -> String {
    match duration.as_millis() {
        ms if ms % 1_000 == 0 => format!("{}s", ms / 1_000),
        ms => format!("{ms}ms"),
    }
}
