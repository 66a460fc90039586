//! The header `Range` (RFC 9110, section 14).

use std::ops::Range;

/// Returns the single range that a header requests. An unsatisfiable range is returned as empty. `None`: the header
/// must be ignored.
pub(crate) fn range_of(header: &str, size_bytes: u64) -> Option<Range<u64>> {
    let (unit, range) = header.split_once('=')?;
    let number = |text: &str| {
        (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()))
            .then(|| text.parse().unwrap_or(u64::MAX))
    };
    match range
        .trim()
        .split_once('-')
        .filter(|_| unit.eq_ignore_ascii_case("bytes") && size_bytes > 0)?
    {
        ("", length) => Some(size_bytes.saturating_sub(number(length)?)..size_bytes),
        (first, "") => Some(number(first)?..size_bytes),
        (first, last) => {
            let (first, last) = (number(first)?, number(last)?);
            (first <= last).then(|| first..last.saturating_add(1).min(size_bytes))
        }
    }
}
