//! Parses sizes such as `500KiB`, `20MiB` and `4GiB`. A bare number means bytes.

use crate::error::{Failure, FailureKind};

/// Parses a non-zero size in bytes.
///
/// # Errors
///
/// `Usage`, with a hint that lists the accepted formats.
pub fn parse_bytes(text: &str) -> Result<u64, Failure> {
    let digits = text
        .find(|c: char| !c.is_ascii_digit())
        .unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let unit_bytes = match unit {
        "" | "B" => 1,
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        "TiB" => 1 << 40,
        _ => 0,
    };
    number
        .parse::<u64>()
        .ok()
        .and_then(|number| number.checked_mul(unit_bytes))
        .filter(|&bytes| bytes > 0)
        .ok_or_else(|| {
            Failure::new(
                FailureKind::Usage,
                "expected a size between 1B and 16777215TiB",
            )
            .hint("write an integer with its unit: 500KiB, 20MiB, 4GiB")
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_count_in_powers_of_two() {
        for (text, bytes) in [("7", 7), ("2KiB", 2_048), ("16GiB", 16 << 30)] {
            assert_eq!(parse_bytes(text).ok(), Some(bytes), "{text}");
        }
        for text in ["", "0", "0GiB", "GiB", "1.5GiB", "-1", "7GB", "99999999TiB"] {
            assert!(parse_bytes(text).is_err(), "{text}");
        }
    }
}
