//! Parses sizes such as `500KiB`, `20MB` and `1.5GiB`. A bare number means bytes.

use bytesize::ByteSize;

use crate::error::{Failure, FailureKind};

/// Parses a non-zero size in bytes.
///
/// # Errors
///
/// `Usage`, with a hint that lists the accepted formats.
pub fn parse_bytes(text: &str) -> Result<u64, Failure> {
    let size = text.parse::<ByteSize>().ok();
    // The parser saturates.
    size.map(|size| size.as_u64())
        .filter(|bytes| (1..u64::MAX).contains(bytes))
        .ok_or_else(|| {
            Failure::new(
                FailureKind::Usage,
                "expected a size between 1B and 16777215TiB",
            )
            .hint("write a number with its unit: 500KiB, 20MB, 1.5GiB")
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_count_in_powers_of_two_or_of_ten() {
        for (text, bytes) in [
            ("7", 7),
            ("2KiB", 2_048),
            ("1.5GiB", 3 << 29),
            ("2GB", 2_000_000_000),
        ] {
            assert_eq!(parse_bytes(text).ok(), Some(bytes), "{text}");
        }
        for text in ["", "0", "0GiB", "GiB", "-1", "7XB", "99999999TiB"] {
            assert!(parse_bytes(text).is_err(), "{text}");
        }
    }
}
