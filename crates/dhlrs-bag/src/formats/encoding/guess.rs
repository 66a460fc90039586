//! Guesses the encoding of bytes that are invalid in the expected encoding.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::Encoding;

// The number of bytes quoted on each side of the first invalid byte.
const SHOWN_BYTES_MAX: usize = 30;

/// Describes the invalid bytes at offset `at`. `told` is the specified encoding. If `told` is `None`, UTF-8 was
/// assumed, and the message suggests the likely encoding with a decoded sample.
pub(super) fn what_it_is(raw: &[u8], at: usize, told: Option<&'static Encoding>) -> String {
    if let Some(told) = told {
        let name = told.name();
        return format!(
            "found a byte that is not valid {name}, although that is the declared encoding"
        );
    }
    if raw.contains(&0) {
        return "not a text file in a known encoding: it contains zero bytes".to_owned();
    }
    let likely = likely(raw);
    let (before, behind) = raw.split_at(at.min(raw.len()));
    let is_end = |byte: &u8| matches!(byte, b'\r' | b'\n');
    let before = before.rsplit(is_end).next().unwrap_or_default();
    let behind = behind.split(is_end).next().unwrap_or_default();
    let from = before.len().saturating_sub(SHOWN_BYTES_MAX);
    let line = [
        &before[from..],
        &behind[..behind.len().min(SHOWN_BYTES_MAX)],
    ]
    .concat();
    let (shown, _) = likely.decode_without_bom_handling(&line);
    format!(
        "not UTF-8; decoded as {}, it reads `{}`",
        likely.name(),
        shown.trim()
    )
}

fn likely(raw: &[u8]) -> &'static Encoding {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(raw, false);
    let guess = detector.guess(None, Utf8Detection::Deny);
    // The detector relies on letters. Symbols outside words, as in `£5`, are assumed to be in the most common encoding.
    let is_in_word = |bytes: &[u8]| match bytes {
        [one, other] => {
            let is_letter = |byte: &u8| !byte.is_ascii() || byte.is_ascii_alphabetic();
            (!one.is_ascii() && is_letter(other)) || (!other.is_ascii() && is_letter(one))
        }
        _ => false,
    };
    match guess.is_single_byte() && !raw.windows(2).any(is_in_word) {
        true => encoding_rs::WINDOWS_1252,
        false => guess,
    }
}
