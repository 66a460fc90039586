//! Parses durations in command lines and URLs.

use std::time::Duration;

use dhlrs_wire::Ttl;

/// Parses `500ms`, `5s`, `5`, `2m`, `1h`, `30d` or `7y`. `None`: the string is not a duration between 1 ms and 100 years.
#[must_use]
pub fn duration(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(
        text.find(|c: char| !c.is_ascii_digit())
            .unwrap_or(text.len()),
    );
    let unit_ms = match unit {
        "ms" => 1,
        "" | "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        // 365.25 days, so that a number of years includes its leap days.
        "y" => 31_557_600_000,
        _ => return None,
    };
    let ms = number.parse::<u64>().ok()?.checked_mul(unit_ms)?;
    (1..=Ttl::MS_MAX)
        .contains(&ms)
        .then(|| Duration::from_millis(ms))
}
