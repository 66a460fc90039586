//! Parses durations in command lines and URLs.

use std::time::Duration;

use dhlrs_wire::Ttl;
use jiff::{SignedDuration, Span, SpanRelativeTo};

/// 365.25 days, so that a number of years includes its leap days.
const YEAR_HOURS: i64 = 8766;

/// Parses `500ms`, `5s`, `5`, `1h30m`, `30d` or `7y`. `None`: the string is not a duration between 1 ms and 100 years.
#[must_use]
pub fn duration(text: &str) -> Option<Duration> {
    let duration = match text.parse() {
        Ok(seconds) => SignedDuration::from_secs(seconds),
        // The parser would read `1,000s` as one second.
        Err(_) if text.contains(',') => return None,
        Err(_) => {
            let span: Span = text.parse().ok()?;
            let years = SignedDuration::from_hours(i64::from(span.get_years()) * YEAR_HOURS);
            let days = SpanRelativeTo::days_are_24_hours();
            years + span.years(0).to_duration(days).ok()?
        }
    };
    let ms = u64::try_from(duration.as_millis()).ok()?;
    (1..=Ttl::MS_MAX)
        .contains(&ms)
        .then(|| Duration::from_millis(ms))
}
